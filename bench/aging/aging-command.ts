/** The options and help of `pileus bench aging`. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { Command } from 'commander';
import { Failure } from '#common';
import { integerOption, numberOption } from '../scale/number-options.ts';
import { interruptibly } from '../scale/stores/interruption.ts';
import { parseSize } from '../workload.ts';
import type { AgingOptions } from './aging-bench.ts';
import { workloads } from './workloads.ts';

interface Options extends Omit<AgingOptions, 'scaleBytes'> {
  readonly only?: string[];
  readonly size: string;
  readonly json?: string;
}

const help = `
Workloads: ${workloads.map(({ name }) => name).join(', ')}.

Each gets a new store with default settings on a loop device, whose counters give the I/O.
A run takes about twice --settle. It needs root, 70 times --size of free space, and minio, restic and curl in PATH.
The limits apply to the default --size and --settle. The exit status is 1 if one is missed.`;

export function agingCommand(print: (text: string) => void, log: (line: string) => void): Command {
  return new Command('aging')
    .description(
      'start Pileus and MinIO, and compare their space and disk I/O under churn and at rest',
    )
    .option('--only <names...>', 'run the workloads whose names begin with one of these')
    .option('--replicas <n>', 'replicas of Pileus; MinIO keeps one copy', integerOption(1, 3), 1)
    .option('--size <size>', 'data of a churn; the copied object is five times as large', '1GiB')
    .option(
      '--settle <seconds>',
      'wait before space is measured, and idle time',
      numberOption(1, 86_400),
      600,
    )
    .option('--no-minio', 'measure only Pileus')
    .option('--folder <dir>', 'folder for the disk images', tmpdir())
    .option('--port-base <n>', 'first of 400 ports', integerOption(1024, 64_000), 18_000)
    .option('--json <file>', 'write the result to this file')
    .addHelpText('after', help)
    .action(async ({ only = [''], size, json, ...options }: Options) => {
      const selected = workloads.filter(({ name }) => only.some((one) => name.startsWith(one)));
      if (selected.length === 0)
        throw new Failure('invalid', 'bench-empty', 'No workload matches. Change --only');
      const { benchAging, judge } = await import('./aging-bench.ts');
      const outcomes = await interruptibly((signal) =>
        benchAging(selected, { ...options, scaleBytes: parseSize(size) }, { signal, log }),
      );
      if (json !== undefined) fs.writeFileSync(json, `${JSON.stringify({ outcomes }, null, 2)}\n`);
      const { text, isMet } = judge(outcomes, options.replicas);
      print(text);
      if (!isMet) process.exitCode = 1;
    });
}
