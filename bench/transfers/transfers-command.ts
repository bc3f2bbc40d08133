/** `pileus bench transfers`: its options and its table. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { Command } from 'commander';
import { Failure } from '#common';
import { integerOption, numberOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { renderFigure, renderTable } from '../table.ts';
import { parseSize } from '../workload.ts';
import { scenariosOf, selectScenarios } from './scenarios.ts';
import type { TransferOptions, TransferRow } from './transfer-bench.ts';

interface Options extends TransferOptions {
  readonly size: string;
  readonly only?: string[];
  readonly json?: string;
}

const help = `
Scenarios at the default size:
${scenariosOf(512 * 1024 * 1024)
  .map(({ name }) => `  ${name}`)
  .join('\n')}

single      one replica, against MinIO on one drive
replicated  three synced replicas, against MinIO with 2 + 2 on four drives
erasure     2 + 2 on four drives in both stores; degraded: one drive is missing
cluster     three members with a replica each, against one MinIO process with 2 + 2

It needs about 25 times --size of free space, curl, openssl, OpenSSH, and these programs:
  micromamba create --yes --prefix ./peers -c conda-forge minio-server rclone s5cmd restic awscli
  pileus bench transfers --programs ./peers/bin --only 'rclone single'`;

export function transfersCommand(print: (text: string) => void, log: (line: string) => void) {
  return new Command('transfers')
    .description('start Pileus and MinIO, and compare their CPU time for real S3 and SFTP clients')
    .option('--only <words...>', 'run the scenarios whose names have all words of one argument')
    .option('--size <size>', 'size of the largest object; the others scale with it', '512MiB')
    .option('--rounds <n>', 'number of measured rounds', integerOption(1, 100), 5)
    .option('--settle <seconds>', 'shortest wait after each step', numberOption(0, 3600), 0.4)
    .option('--workers <n>', 'value of cloud.workers', integerOption(1, 64))
    .option('--programs <dir>', 'folder to search for MinIO and the clients before PATH')
    .option('--checkout <dir>', 'another checkout of Pileus to compare with')
    .option('--folder <dir>', 'folder for the temporary stores', tmpdir())
    .option('--port-base <n>', 'first port', integerOption(1024, 64_000), 18_000)
    .option('--json <file>', 'write the result to this file')
    .addHelpText('after', help)
    .action(async (options: Options) => {
      const scenarios = selectScenarios(scenariosOf(parseSize(options.size)), options.only ?? []);
      if (scenarios.length === 0)
        throw new Failure('invalid', 'bench-empty', 'No scenario matches. Change --only');
      const { benchTransfers } = await import('./transfer-bench.ts');
      const rows: TransferRow[] = [];
      await interruptibly(async (signal) => {
        for await (const row of benchTransfers(scenarios, options, { signal, log })) {
          rows.push(row);
          const times = Object.entries(row.stores).map(([at, of]) => `${at} ${of.rounds_cpu_s}`);
          log(`${row.name}: ${times.join('; ')}`);
          if (options.json !== undefined) fs.writeFileSync(options.json, JSON.stringify({ rows }));
        }
      });
      print(renderTransfers(rows));
    });
}

/** A ratio is the processor time of Pileus divided by that of the store to its left. */
export function renderTransfers(rows: readonly TransferRow[]): string {
  const others = Object.keys(rows[0]?.stores ?? {}).filter((name) => name !== 'Pileus');
  const heads = [
    ...['medians', 'Pileus CPU s', ...others.flatMap((name) => [`${name} CPU s`, 'ratio'])],
    ...['Pileus', ...others].map((name) => `${name} elapsed s`),
  ];
  const lines = rows.map(({ name, stores }) => {
    const cpuOf = (store: string) => stores[store]?.cpu_s ?? 0;
    const figures = [
      cpuOf('Pileus'),
      ...others.flatMap((store) => [cpuOf(store), cpuOf('Pileus') / cpuOf(store)]),
      ...['Pileus', ...others].map((store) => stores[store]?.elapsed_s ?? 0),
    ];
    return [name, ...figures.map(renderFigure)];
  });
  return renderTable(heads, lines);
}
