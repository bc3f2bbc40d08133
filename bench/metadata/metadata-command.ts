/** `pileus bench metadata`: its options and its tables. */
import { Command, Option } from 'commander';
import { judgeRatios, renderCell, type Verdict } from '../ratios.ts';
import { integerOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { conclude, placeOptions } from '../side-by-side.ts';
import { renderTable } from '../table.ts';
import type { MetadataOptions, MetadataRow } from './metadata-bench.ts';
import { parts, type Workload } from './workloads.ts';

const help = `
Parts:
  queue        list the first key of a bucket whose earlier keys were deleted
  lock         PUT a key and delete that version, after its earlier versions were deleted
  folders-70   list folders of 70 objects each, with a delimiter
  folders-700  the same with 700 objects each
  versions     DeleteObjects of versions, over many keys and within one

Filling the buckets takes most of the time; with --keep, only the first run fills them.
The exit status is 1 if a limit is missed. It needs curl, and MinIO, which gets one drive:
  micromamba create --yes --prefix ./peers -c conda-forge minio-server
  pileus bench metadata --programs ./peers/bin`;

export function metadataCommand(print: (text: string) => void, log: (line: string) => void) {
  const [names, many] = [Object.keys(parts), integerOption(1, 10_000_000)];
  const command = new Command('metadata')
    .description('start Pileus and MinIO, and compare their CPU time for folders and deletions')
    .addOption(new Option('--only <parts...>', 'parts to run').choices(names).default(names, 'all'))
    .option('--deletions <n>', 'earlier deletions of the queue and of the lock', many, 100_000)
    .option('--minio-deletions <n>', 'the most of those that MinIO gets', many, 2000)
    .option('--folders <n>', 'folders of a page', integerOption(1, 1000), 100)
    .option('--versions <n>', 'versions of a DeleteObjects request', integerOption(1, 1000), 250)
    .option('--replicas <n>', 'replicas of Pileus; 1 is as `pileus server`', integerOption(1, 3), 1)
    .option('--rounds <n>', 'number of measured rounds', integerOption(1, 100), 5)
    .option('--warm-up <n>', 'number of unmeasured rounds', integerOption(0, 100), 2)
    .option('--no-minio', 'measure only Pileus')
    .option('--keep <dir>', 'keep the stores in this folder, and reuse those that it has');
  return placeOptions(command)
    .addHelpText('after', help)
    .action(async (options: MetadataOptions) => {
      const { benchMetadata } = await import('./metadata-bench.ts');
      const rows = await interruptibly((signal) => benchMetadata(options, { signal, log }));
      print(conclude(options, rows, judgeMetadata(rows)));
      if (rows.some(({ name, store }) => store === 'MinIO' && name.endsWith('deletions'))) {
        const { deletions, minioDeletions } = options;
        print(`\nDeletions: Pileus ${deletions}, MinIO ${Math.min(deletions, minioDeletions)}`);
      }
    });
}

export function judgeMetadata(rows: readonly MetadataRow[]): Verdict {
  const costOf = (name: string, store: string) =>
    rows.find((row) => row.name === name && row.store === store)?.cpu_ms;
  const workloads: readonly Workload[] = Object.values(parts).flat();
  const { text, isMet } = judgeRatios(
    workloads.flatMap(({ name, against, limit }) => {
      if (limit === undefined) return [];
      const reference = against ? costOf(against, 'Pileus') : costOf(name, 'MinIO');
      const title = `${name}, against ${against ? 'a new bucket' : 'MinIO'}`;
      return { name: title, value: costOf(name, 'Pileus'), reference, limit };
    }),
  );
  const stores = [...new Set(rows.map(({ store }) => store))];
  const lines = [...new Set(rows.map(({ name }) => name))].map((name) => [
    name,
    ...stores.map((store) => renderCell(costOf(name, store))),
  ]);
  return { text: `${renderTable(['CPU ms, medians', ...stores], lines)}\n\n${text}`, isMet };
}
