/** The actions of `pileus testbed storm` and `pileus testbed check`. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { print } from '../../cli/commands/options.ts';
import { ClusterFaults } from '../../cli/testbed/cluster-faults.ts';
import type { StormOptions } from '../../cli/testbed/fault-commands.ts';
import { faultKinds } from '../../cli/testbed/fault-kinds.ts';
import { readHistory } from './history.ts';
import { runStorm } from './run-storm.ts';
import { judge } from './verdict.ts';
import { renderVerdict } from './verdict-text.ts';

export async function storm(folder: string, options: StormOptions): Promise<void> {
  const { minutes, seed, faults: kinds = faultKinds } = options;
  const faults = ClusterFaults.open(folder);
  const { cluster } = faults;
  cluster.isQuiet = true;
  const name = new Date().toISOString().replaceAll(/[:-]|\.\d+/g, '');
  const results = join(cluster.folder, 'storms', name);
  const historyFile = join(results, 'history.jsonl');
  fs.mkdirSync(results, { recursive: true });
  const stop = new AbortController();
  // A second signal ends the process, and leaves the faults to `pileus testbed heal`.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stop.abort());
  stop.signal.addEventListener('abort', () => report('Healing the faults, then checking'));
  let hasPassed = false;
  try {
    await runStorm({ faults, minutes, seed, kinds, historyFile, signal: stop.signal, report });
    hasPassed = await check(historyFile, options);
  } finally {
    if (!hasPassed) {
      for (const { machine, data } of cluster.members)
        fs.cpSync(join(data, 'log'), join(results, 'logs', machine.name), { recursive: true });
      report(`The members' logs are in ${join(results, 'logs')}`);
    }
  }
}

export async function check(file: string, options: Pick<StormOptions, 'json'>): Promise<boolean> {
  const verdict = judge(await readHistory(file));
  if (options.json === true) print({ ...verdict, history: file });
  else print(`\n${renderVerdict(verdict)}\nThe history is ${file}`);
  if (!verdict.passed) process.exitCode = 1;
  return verdict.passed;
}

function report(line: string): void {
  process.stderr.write(`${new Date().toISOString().slice(11, 19)}  ${line}\n`);
}
