/** `pileus bench compression`: its options and its tables. */
import { Command } from 'commander';
import { judgeRatios, renderCell, type Verdict } from '../ratios.ts';
import { integerOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { conclude, placeOptions } from '../side-by-side.ts';
import { renderTable } from '../table.ts';
import {
  type CompressionOptions,
  type CompressionRow,
  randomSizesKib,
  rowNames,
} from './compression-options.ts';

const help = `
Each store keeps three replicas, and gets the data in objects of 1 MiB. "uncompressed" is Pileus
with proxy.compression off, or the --baseline. The exit status is 1 if a limit is missed.
  micromamba create --yes --prefix ./peers -c conda-forge garage
  pileus bench compression --programs ./peers/bin --files trips.parquet film.mp4`;

export function compressionCommand(print: (text: string) => void, log: (line: string) => void) {
  const command = new Command('compression')
    .description('start Pileus and Garage, and compare the space and CPU time of compression')
    .option(
      '--mib <n>',
      'size of the logs; source code and random data have a quarter',
      integerOption(1, 1024),
      256,
    )
    .option('--files <files...>', 'further data, each file as its own kind', [])
    .option('--rounds <n>', 'rounds of random uploads and of ranges', integerOption(1, 100), 15)
    .option('--baseline <dir>', 'a checkout of Pileus from before compression')
    .option('--no-garage', 'measure only Pileus');
  return placeOptions(command, 300)
    .addHelpText('after', help)
    .action(async (options: CompressionOptions) => {
      const { benchCompression } = await import('./compression-bench.ts');
      const rows = await interruptibly((signal) => benchCompression(options, { signal, log }));
      print(conclude(options, rows, judgeCompression(rows)));
    });
}

export function judgeCompression(rows: readonly CompressionRow[]): Verdict {
  const figureOf = (name: string, store: string) =>
    rows.find((row) => row.name === name && row.store === store)?.value;
  const limits: (readonly [string, number])[] = [
    [rowNames.space('logs'), 0.25],
    ...randomSizesKib.map((kib) => [rowNames.random(kib), 1.03] as const),
    [rowNames.range('read'), 2],
    [rowNames.range('cached'), 2],
  ];
  const { text, isMet } = judgeRatios(
    limits.map(([name, limit]) => {
      const [value, reference] = [figureOf(name, 'Pileus'), figureOf(name, 'uncompressed')];
      return { name: `${name}, against uncompressed`, value, reference, limit };
    }),
  );
  const stores = [...new Set(rows.map(({ store }) => store))];
  const lines = [...new Set(rows.map(({ name }) => name))].map((name) => [
    name,
    ...stores.map((store) => renderCell(figureOf(name, store))),
  ]);
  return { text: `${renderTable(['', ...stores], lines)}\n\n${text}`, isMet };
}
