/** `pileus bench features`: its options. */
import { Command, InvalidArgumentError, Option } from 'commander';
import { Failure } from '#common';
import { integerOption, patternOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { conclude, placeOptions } from '../side-by-side.ts';
import { parseSize } from '../workload.ts';
import { planRows } from './features.ts';
import { type FeatureRow, renderFeatures } from './report.ts';
import type { FeatureOptions } from './stages.ts';
import { mib } from './trial.ts';

const help = `
A cell is the CPU time of a store for one request, and the ratio is that of Pileus to the
cheapest peer. On one machine, Pileus and each peer keep one copy.
The exit status is 1 if a row fails on Pileus.

It needs curl and openssl, fio for NBD, qemu-img with its iSCSI driver for iSCSI, and root
for three machines and for tgt. The peers are optional: qemu-nbd, tgt, and
  micromamba create --yes --prefix ./peers -c conda-forge minio-server minio-client seaweedfs garage
  pileus bench features --programs ./peers/bin --clients 4`;

function sizeOption(text: string): number {
  const bytes = parseSize(text);
  if (bytes < 1 || bytes > 256 * mib)
    throw new InvalidArgumentError('Expected a size from 1 to 256MiB.');
  return bytes;
}

/** Several numbers, which replace the default ones. */
function listOption(flags: string, about: string, parse: (text: string) => number, usual: string) {
  const defaults = usual.split(' ').map(parse);
  return new Option(flags, about)
    .argParser((text, before: number[]) => [
      ...(before === defaults ? [] : before),
      ...text.split(',').map(parse),
    ])
    .default(defaults, usual);
}

export function featuresCommand(print: (text: string) => void, log: (line: string) => void) {
  const stores = new Option('--stores <names...>', 'stores to run (default: those installed)');
  const command = new Command('features')
    .description('start Pileus and other stores, and compare their CPU time for every feature')
    .option('--only <pattern>', 'run only the rows that match this expression', patternOption)
    .option('--list', 'print the rows, and measure nothing')
    .addOption(
      listOption('--clients <n...>', 'concurrent clients', integerOption(1, 1000), '1 4 32'),
    )
    .addOption(
      listOption('--sizes <sizes...>', 'sizes of objects and requests', sizeOption, '16KiB 1MiB'),
    )
    .addOption(
      listOption(
        '--counts <n...>',
        'keys and buckets; OpenStack resources get a quarter',
        integerOption(1, 1000),
        '20 200',
      ),
    )
    .addOption(new Option('--machines <n>', 'nodes of each store').choices(['1', '3']).default('1'))
    .addOption(stores.choices(['pileus', 'minio', 'seaweedfs', 'garage', 'qemu-nbd', 'tgt']))
    .option('--rounds <n>', 'number of measured rounds', integerOption(1, 100), 3)
    .option(
      '--warm-up <n>',
      'objects, and API requests, that Pileus gets first',
      integerOption(0, 1_000_000),
      2000,
    )
    .option('--baseline <dir>', 'another checkout of Pileus, which takes turns as a further store');
  return placeOptions(command, 700)
    .addHelpText('after', help)
    .action(async (options: FeatureOptions) => {
      const plan = planRows(options);
      if (plan.length === 0)
        throw new Failure('invalid', 'bench-empty', 'No row matches. Change --only; see --list');
      if (options.list) return print([...new Set(plan.map(({ name }) => name))].join('\n'));
      const { benchFeatures } = await import('./features-bench.ts');
      const rows: FeatureRow[] = [];
      try {
        await interruptibly(async (signal) => {
          for await (const row of benchFeatures(plan, options, { signal, log })) rows.push(row);
        });
      } finally {
        // An interrupted run keeps the rows that it has measured.
        const isMet = rows.every((row) => row.stores.Pileus !== 'failed');
        const saved = { ...options, only: options.only?.source };
        if (rows.length > 0) print(conclude(saved, rows, { text: renderFeatures(rows), isMet }));
      }
    });
}
