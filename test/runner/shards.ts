/** Divides the long tests into shards of equal duration. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Shard } from '../../cli/commands/test.ts';
import type { TestFile } from './test-files.ts';

/** As in `.github/workflows/nightly.yml`. */
export const nightlyShards = 8;

/** By the path of a test file. `pileus test --long --record` writes them. */
export type Durations = Readonly<Record<string, number>>;

const durationsFile = join(import.meta.dirname, 'long-seconds.json');
const unrecordedSeconds = 120;

export const readDurations = (): Durations => JSON.parse(fs.readFileSync(durationsFile, 'utf8'));

export function writeDurations(durations: Durations): void {
  const sorted = Object.fromEntries(Object.entries(durations).sort());
  fs.writeFileSync(durationsFile, `${JSON.stringify(sorted, undefined, 2)}\n`);
}

export const longestFirst = (files: readonly TestFile[], durations: Durations): string[] =>
  [...new Set(files.map(({ path }) => path))]
    .sort()
    .sort((a, b) => (durations[b] ?? unrecordedSeconds) - (durations[a] ?? unrecordedSeconds));

/** The shard of each long test, from 1. The longest goes first, each to the shortest shard. */
export function planShards(
  files: readonly TestFile[],
  count: Shard['count'],
  durations = readDurations(),
): Map<string, number> {
  const totals = Array.from({ length: count }, () => 0);
  const long = files.filter(({ tier }) => tier === 'on-request');
  const shards = new Map<string, number>();
  for (const path of longestFirst(long, durations)) {
    const least = Math.min(...totals);
    const at = totals.indexOf(least);
    totals[at] = least + (durations[path] ?? unrecordedSeconds);
    shards.set(path, at + 1);
  }
  return shards;
}

/** A line for each file, with the occasion and the command that run it. */
export function renderTriggers(files: readonly TestFile[]): string {
  const shards = planShards(files, nightlyShards);
  const triggerOf = ({ path, tier }: TestFile) =>
    ({
      first: 'pull request  ./pileus test',
      second: 'pull request  ./pileus test --rest',
      'on-request': `nightly       ./pileus test --long --shard ${shards.get(path)}/${nightlyShards}`,
    })[tier];
  const nameOf = ({ path, onPostgresql }: TestFile) =>
    onPostgresql ? `${path} (PostgreSQL)` : path;
  return files.map((file) => `${triggerOf(file).padEnd(48)}${nameOf(file)}`).join('\n');
}
