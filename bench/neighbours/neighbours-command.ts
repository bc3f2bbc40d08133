/** `pileus bench neighbours`: its options and its table. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { Command, Option } from 'commander';
import { Failure } from '#common';
import { integerOption, numberOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { renderFigure, renderTable } from '../table.ts';
import { loads } from './loads.ts';
import type { NeighbourOptions, NeighbourRow } from './neighbours-bench.ts';

interface Options extends NeighbourOptions {
  readonly only?: string[];
  readonly json?: string;
}

const stores = ['pileus', 'checkout', 'minio'];

const help = `
Loads of the busy project, with so many requests at a time:
${loads.map(({ name }) => `  ${name}`).join('\n')}

The quiet project sends a GET and a PUT of 4 KiB and a listing of 100 keys, each every 50 ms. The
table has their median latencies as multiples of those just before the load, and the load's rate as a
percentage of its rate without the quiet project. MinIO has one drive and one user.

It needs curl, and MinIO unless --stores leaves it out:
  micromamba create --yes --prefix ./peers -c conda-forge minio-server
  pileus bench neighbours --programs ./peers/bin`;

export function neighboursCommand(print: (text: string) => void, log: (line: string) => void) {
  return new Command('neighbours')
    .description("start Pileus and MinIO, and measure a quiet project's latency beside a busy one")
    .option('--only <text...>', 'run the loads whose names contain one of these')
    .option('--duration <seconds>', 'time of each load', numberOption(0.2, 600), 4)
    .option('--checkout <dir>', 'another checkout of Pileus to compare with')
    .addOption(
      new Option('--stores <name...>', 'stores to measure').choices(stores).default(stores),
    )
    .option('--programs <dir>', 'folder to search for MinIO before PATH')
    .option('--workers <n>', 'value of cloud.workers', integerOption(1, 64))
    .option('--port-base <n>', 'first port', integerOption(1024, 64_000), 18_000)
    .option('--folder <dir>', 'folder for the temporary stores', tmpdir())
    .option('--json <file>', 'write the result to this file')
    .addHelpText('after', help)
    .action(async (options: Options) => {
      const { only = [''], json } = options;
      const chosen = loads.filter(({ name }) => only.some((text) => name.includes(text)));
      if (chosen.length === 0)
        throw new Failure('invalid', 'bench-empty', 'No load matches. Change --only');
      if (options.checkout === undefined && options.stores.every((name) => name === 'checkout'))
        throw new Failure('invalid', 'bench-empty', 'No store is selected. Give --checkout');
      const { benchNeighbours } = await import('./neighbours-bench.ts');
      const rows: NeighbourRow[] = [];
      await interruptibly(async (signal) => {
        for await (const row of benchNeighbours(chosen, options, { signal, log })) {
          rows.push(row);
          log(cellsOf(row).slice(2).join('; '));
          if (json !== undefined) fs.writeFileSync(json, JSON.stringify({ rows }));
        }
      });
      print(renderNeighbours(rows));
    });
}

export function renderNeighbours(rows: readonly NeighbourRow[]): string {
  const heads = [
    'load',
    'store',
    'GET ×',
    'PUT ×',
    'listing ×',
    '503s',
    'alone ms',
    'busy rate',
    '% of alone',
    'busy 503s',
  ];
  return renderTable(heads, rows.map(cellsOf));
}

const cellsOf = (row: NeighbourRow): string[] => [
  row.load,
  row.store,
  ...row.beside_ms.map((ms, at) => renderFigure(ms / (row.alone_ms[at] ?? ms))),
  String(row.quiet_503s),
  row.alone_ms.map(renderFigure).join(' / '),
  `${renderFigure(row.busy_per_second)} ${row.busy_unit}/s`,
  String(Math.round((100 * row.busy_per_second) / row.busy_alone_per_second)),
  String(row.busy_503s),
];
