/** `pileus ring …`: builds and shows placement rings, as files. */
import { Command } from 'commander';
import { groupCommand, print } from '../options.ts';
import { ringChangeCommands } from './ring-change.ts';

const load = () => import('../../ring-files.ts');

export function ringCommand(): Command {
  const build = new Command('build')
    .description(
      'build a ring file from a specification; with an old ring, move as little as possible',
    )
    .argument(
      '<spec>',
      'JSON: {"part_power", "replicas", "overload", "devices": [{"id", "region", "zone", "ip", "port", "device", "weight"}]}',
    )
    .argument('<out>', 'the ring file to write (.ring.gz)')
    .argument('[old]', 'the current ring file')
    .action(async (specPath: string, outPath: string, oldPath?: string) => {
      const { buildRingFile } = await load();
      print(await buildRingFile(specPath, outPath, oldPath));
    });
  const show = new Command('show')
    .description('print a summary of a ring file as JSON')
    .argument('<file>', 'a .ring.gz file')
    .action(async (path: string) => print((await load()).summaryOfRingFile(path)));
  return groupCommand('ring', 'rebalance data between devices; build and inspect ring files', [
    ...ringChangeCommands(),
    build,
    show,
  ]);
}
