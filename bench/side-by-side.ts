/** The options and the ending that the benchmarks with limits share. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import type { Command } from 'commander';
import type { Verdict } from './ratios.ts';
import type { Row } from './result.ts';
import { integerOption } from './scale/number-options.ts';
import { renderRows } from './table.ts';

export interface PlaceOptions {
  readonly folder: string;
  readonly portBase: number;
  readonly programs?: string;
  readonly checkout?: string;
  readonly json?: string;
}

export const placeOptions = (command: Command, ports = 100): Command =>
  command
    .option('--programs <dir>', 'folder to search for other programs before PATH')
    .option('--checkout <dir>', 'measure this checkout of Pileus instead')
    .option('--folder <dir>', 'folder for the temporary stores', tmpdir())
    .option('--port-base <n>', `first of ${ports} ports`, integerOption(1024, 64_000), 18_000)
    .option('--json <file>', 'write the result to this file');

/** Saves the rows, sets the exit status, and returns the text to print. */
export function conclude(options: PlaceOptions, rows: readonly object[], verdict: Verdict): string {
  if (options.json !== undefined) fs.writeFileSync(options.json, JSON.stringify({ options, rows }));
  if (!verdict.isMet) process.exitCode = 1;
  return verdict.text.trimEnd();
}

/** The same for rows that `measure` has saved. A failed request fails the benchmark. */
export function concludeRows(rows: readonly Row[], verdict: Verdict): string {
  const hasFailures = rows.some(({ total, corrupt }) => total.errors + corrupt > 0);
  if (hasFailures || !verdict.isMet) process.exitCode = 1;
  return `${renderRows(rows)}\n\n${verdict.text}`.trimEnd();
}
