/**
 * `pileus test --long`: each file has its own vitest, keeper and log. Many of them often wait, so
 * another file starts whenever the machine has been idle enough.
 */
import * as fs from 'node:fs';
import { availableParallelism, cpus, freemem } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { sumOf } from '#common';
import { print } from '../../cli/commands/options.ts';
import { failedOf, type Outcome, withRunFailure } from './outcome.ts';
import { type RunOptions, runVitest } from './run-vitest.ts';
import { longestFirst, readDurations, writeDurations } from './shards.ts';
import { root, type TestFile } from './test-files.ts';

export interface LongOptions extends RunOptions {
  readonly jobs: number | undefined;
  readonly record: boolean;
}

const watchMs = 8_000;
const busyShareMax = 0.6;
const freeBytesMin = 4 * 2 ** 30;

const resultFile = (path: string, ending: 'log' | 'passed'): string =>
  join(root, '.cache/long-tests', path.replace(/test\.ts$/, ending));

/** In its last run with `--long`. */
export const hasPassed = ({ path }: TestFile): boolean => fs.existsSync(resultFile(path, 'passed'));

export async function runLong(files: readonly TestFile[], options: LongOptions) {
  const jobs = options.jobs ?? (options.thorough ? 1 : availableParallelism() + 2);
  const byPath = Map.groupBy(files, ({ path }) => path);
  const isAlone = (path: string) => byPath.get(path)?.[0]?.isAlone === true;
  const paths = longestFirst(files, readDurations()).sort((a, b) => +isAlone(a) - +isAlone(b));
  for (const path of paths) fs.rmSync(resultFile(path, 'passed'), { force: true });
  const outcomes: Outcome[] = [];
  const running = new Set<Promise<unknown>>();
  for (const [at, path] of paths.entries()) {
    while (running.size >= (isAlone(path) ? 1 : jobs)) await Promise.race(running);
    while (running.size > 0 && !(await staysIdle(running)));
    if (performance.now() >= options.endMs) {
      const none = { files: [], failedOutside: 0, problems: [] };
      outcomes.push(withRunFailure(none, `the time ended before ${paths.length - at} files began`));
      break;
    }
    const run = runFile(path, byPath.get(path) ?? [], options).then(({ outcome, line }) => {
      running.delete(run);
      print(`${`${outcomes.push(outcome)}/${paths.length}`.padStart(7)}  ${line}`);
    });
    running.add(run);
  }
  await Promise.all(running);
  return outcomes;
}

async function staysIdle(running: ReadonlySet<Promise<unknown>>): Promise<boolean> {
  const idleMs = () => sumOf(cpus().map(({ times }) => times.idle));
  const before = idleMs();
  await Promise.race([sleep(watchMs, undefined, { ref: false }), Promise.all(running)]);
  const busyShare = 1 - (idleMs() - before) / watchMs / cpus().length;
  return busyShare < busyShareMax && freemem() > freeBytesMin;
}

async function runFile(path: string, files: readonly TestFile[], options: LongOptions) {
  const logFile = resultFile(path, 'log');
  fs.mkdirSync(dirname(logFile), { recursive: true });
  await using log = await fs.promises.open(logFile, 'w');
  const startedMs = performance.now();
  const outcome = await runVitest(files, options, log.fd);
  const seconds = Math.ceil((performance.now() - startedMs) / 1000);
  const processorSeconds = sumOf(outcome.files.map((file) => file.processorSeconds)).toFixed(0);
  const figures = `${String(seconds).padStart(5)} s  ${processorSeconds.padStart(4)} CPU s  ${path}`;
  if (failedOf(outcome) > 0)
    return { outcome, line: `FAILED ${figures}  see ${relative(root, logFile)}` };
  fs.writeFileSync(resultFile(path, 'passed'), '');
  if (options.record) {
    const present = Object.entries(readDurations()).filter(([one]) =>
      fs.existsSync(join(root, one)),
    );
    writeDurations({ ...Object.fromEntries(present), [path]: seconds });
  }
  return { outcome, line: `passed ${figures}` };
}
