/** `pileus volume clone`. */
import type { Command } from 'commander';
import type { VolumeSummary } from '#core/control/calls/call-results';
import { runnable } from '../../hints.ts';
import {
  cloudCommand,
  integerArgument,
  type OutputOptions,
  print,
  sizeArgument,
} from '../options.ts';
import { renderTable } from '../table.ts';
import { printVolume } from './print-volume.ts';
import { ensureProject, volumeCall } from './volume-call.ts';

interface CloneOptions extends OutputOptions {
  readonly snapshot?: string;
  readonly size?: number;
  readonly project?: string;
  readonly count?: number;
  readonly export?: boolean;
}

export const cloneCommand = (): Command =>
  cloudCommand('clone', 'create copy-on-write clones of a volume')
    .argument('<volume>', 'id or name')
    .argument('<name>', 'name of the new volume')
    .option('--snapshot <snapshot>', 'clone this snapshot instead of the current content')
    .option('--size <size>', 'size of the clone, if larger than the source', sizeArgument)
    .option('--project <project>', "the clone's project, created if necessary (default: admin)")
    .option(
      '--count <n>',
      'create so many clones, named NAME-1, NAME-2 and so on',
      integerArgument(1, 1_000),
    )
    .option('--export', 'export each clone over NBD, and print its address')
    .action(cloneVolume);

async function cloneVolume(volume: string, name: string, options: CloneOptions): Promise<void> {
  const { data, json, count, export: isExported, ...rest } = options;
  const names =
    count === undefined ? [name] : Array.from({ length: count }, (_, at) => `${name}-${at + 1}`);
  await ensureProject(options, rest.project);
  const clones: VolumeSummary[] = [];
  const warnings = new Set<string>();
  try {
    for (const one of names) {
      const clone = await volumeCall({ data }, 'volume-clone', { volume, name: one, ...rest });
      clones.push(clone);
      if (isExported !== true) continue;
      const { uri, psk, warning } = await volumeCall({ data }, 'volume-export', {
        volume: clone.id,
      });
      const address = psk === undefined ? { nbd: uri } : { nbds: uri, psk };
      clones.splice(-1, 1, { ...clone, state: 'in-use', ...address });
      if (warning !== undefined) warnings.add(warning);
    }
  } finally {
    // After a failure, these are the clones that exist.
    for (const warning of warnings) process.stderr.write(`${runnable(warning)}\n`);
    if (count === undefined) for (const clone of clones) printVolume(clone, json);
    else if (clones.length > 0) print(json === true ? clones : renderClones(clones, isExported));
  }
}

function renderClones(clones: readonly VolumeSummary[], isExported = false): string {
  const hasKeys = isExported && clones.some(({ psk }) => psk !== undefined);
  const columns = ['name', 'id', 'address', 'psk'].slice(
    0,
    2 + Number(isExported) + Number(hasKeys),
  );
  const rows = clones.map(({ name, id, nbd = '-', nbds = nbd, psk = '-' }) =>
    [name, id, nbds, psk].slice(0, columns.length),
  );
  return renderTable(columns, rows);
}
