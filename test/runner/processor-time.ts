/** The processor time of this process and of the processes that it has started. */
import * as fs from 'node:fs';
import { systemCodeOf } from '#common/failure';
import { readProcessFile, statFieldsOf } from '#common/system/processes';

/** The unit of `/proc/PID/stat` on every architecture that Node.js supports. */
const ticksPerSecond = 100;
const markVariable = 'PILEUS_TEST_PROCESS';
const sampleEveryMs = 500;

const secondsAt = (fields: readonly string[], user: number): number =>
  (Number(fields[user] ?? 0) + Number(fields[user + 1] ?? 0)) / ticksPerSecond;

/** With the children that have exited. */
export function processorSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + secondsAt(statFieldsOf(process.pid), 13);
}

/**
 * A cloud outlives the command that started it, so the kernel does not count it as a child. Its
 * processes are recognized by a variable that they inherit, and sampled. The result gives their
 * sum.
 */
export function watchDetached(): () => number {
  process.env[markVariable] = String(process.pid);
  const mark = `${markVariable}=${process.pid}\0`;
  const isMarked = new Map<number, boolean>();
  const secondsOf = new Map<number, number>();
  const sample = () => {
    const marked = new Map<number, string[]>();
    for (const pid of fs.readdirSync('/proc').map(Number).filter(Number.isInteger)) {
      if (!isMarked.has(pid)) isMarked.set(pid, environmentOf(pid).includes(mark));
      if (isMarked.get(pid) === true) marked.set(pid, statFieldsOf(pid));
    }
    const descends = (pid: number): boolean =>
      pid === process.pid || (marked.has(pid) && descends(Number(marked.get(pid)?.[1])));
    for (const [pid, fields] of marked)
      if (fields.length > 0 && !descends(pid)) secondsOf.set(pid, secondsAt(fields, 11));
  };
  setInterval(sample, sampleEveryMs).unref();
  return () => [...secondsOf.values()].reduce((sum, seconds) => sum + seconds, 0);
}

/** Empty for the processes of other users, and for those that hide their memory. */
function environmentOf(pid: number): string {
  try {
    return readProcessFile(pid, 'environ');
  } catch (error) {
    if (systemCodeOf(error) === 'EACCES' || systemCodeOf(error) === 'EPERM') return '';
    throw error;
  }
}
