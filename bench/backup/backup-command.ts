/** `pileus bench backup`: its options and its table. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { Command, Option } from 'commander';
import { integerOption, numberOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { renderFigure, renderTable } from '../table.ts';
import type { BackupBenchOptions, BackupRow } from './backup-bench.ts';

interface Options extends Omit<BackupBenchOptions, 'sample'> {
  readonly scale: number;
  readonly json?: string;
}

const mib = 2 ** 20;
const help = `
At --scale 1 the data is 100,000 objects of 4 KiB and a volume of 1 GiB; restic gets it as files.
The target is a MinIO behind a relay that delays and limits the traffic.

It needs about 12 GiB of free space at that scale, curl, nbdcopy, GNU time, and these programs:
  micromamba create --yes --prefix ./peers -c conda-forge minio-server restic
  pileus bench backup --programs ./peers/bin --scale 0.1`;

export function backupBenchCommand(print: (text: string) => void, log: (line: string) => void) {
  return new Command('backup')
    .description('back up, verify and restore over a slow line, and compare with restic')
    .option('--scale <factor>', 'amount of data', numberOption(0.001, 100), 1)
    .addOption(new Option('--only <program>', 'run one program').choices(['pileus', 'restic']))
    .option('--round-trip <ms>', 'delay of the line', numberOption(0, 10_000), 50)
    .option('--mbit <n>', 'speed of the line in Mbit/s', numberOption(1, 100_000), 100)
    .option('--programs <dir>', 'folder to search for MinIO and restic before PATH')
    .option('--folder <dir>', 'folder for the temporary data', tmpdir())
    .option('--port-base <n>', 'first port', integerOption(1024, 64_000), 18_000)
    .option('--json <file>', 'write the result to this file')
    .addHelpText('after', help)
    .action(async (options: Options) => {
      const { benchBackups } = await import('./backup-bench.ts');
      const sample = {
        objects: Math.round(100_000 * options.scale),
        volumeBytes: Math.round(1_024 * options.scale) * mib,
      };
      const rows: BackupRow[] = [];
      await interruptibly(async (signal) => {
        for await (const row of benchBackups({ ...options, sample }, signal)) {
          rows.push(row);
          const [elapsed, cpu] = [row.elapsed_s, row.cpu_s].map(renderFigure);
          log(
            `${row.program}, ${row.step}: ${elapsed} s, ${cpu} s of CPU, ${row.requests} requests`,
          );
          if (options.json !== undefined) fs.writeFileSync(options.json, JSON.stringify({ rows }));
        }
      });
      print(renderBackups(rows));
    });
}

function renderBackups(rows: readonly BackupRow[]): string {
  const heads = [
    '',
    'elapsed s',
    '% of the line',
    'requests',
    'MiB on the line',
    'CPU s',
    'peak MiB',
  ];
  const lines = rows.map((row) => [
    `${row.program}, ${row.step}`,
    ...[row.elapsed_s, row.line_pct].map(renderFigure),
    String(row.requests),
    ...[row.line_bytes / mib, row.cpu_s, row.peak_bytes / mib].map(renderFigure),
  ]);
  return renderTable(heads, lines);
}
