/** `run/data-plane.pid` and `run/control-plane.pid`: the process id, and nothing else, so that `kill $(cat FILE)` works. */
import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ifThere } from '#common/if-there';
import { readProcessFile } from '#common/system/processes';
import { type DataFolder, findRunning, startTimeOf } from '#membership/folder/data-folder';

const planes = ['data-plane', 'control-plane'] as const;
export type Plane = (typeof planes)[number];

const waitMsMax = 10_000;
const diskWaitMsMax = 3000;

export const pidFileOf = (folder: DataFolder, plane: Plane): string =>
  folder.path('run', `${plane}.pid`);

export function writePidFile(folder: DataFolder, plane: Plane, pid: number): void {
  const path = pidFileOf(folder, plane);
  fs.writeFileSync(`${path}.new`, `${pid}\n`, { mode: 0o600 });
  fs.renameSync(`${path}.new`, path);
}

/** After `kill -9` of their parent the planes die too, but hold their ports and locks a moment longer. */
export async function waitForKilledPlanes(folder: DataFolder): Promise<void> {
  const isLeft = (plane: Plane) => {
    const path = pidFileOf(folder, plane);
    const pid = Number(ifThere(() => fs.readFileSync(path, 'utf8')));
    if (!(pid > 0) || startTimeOf(pid) === undefined) return false;
    // The number may belong to another program by now. A process that is ending has no command line.
    const line = ifThere(() => fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
    return line === '' || line?.includes(folder.root) === true;
  };
  const isOthers = () => ![undefined, process.ppid].includes(findRunning(folder));
  const endMs = performance.now() + waitMsMax;
  while (planes.some(isLeft) && !isOthers() && performance.now() < endMs) await sleep(20);
}

export function findPlane(folder: DataFolder, plane: Plane): number | undefined {
  return Number(ifThere(() => fs.readFileSync(pidFileOf(folder, plane), 'utf8'))) || undefined;
}

/** For a process that is ending: whether it still has a thread in uninterruptible sleep after 3 s. */
export async function waitsForDisk(pid: number): Promise<boolean> {
  const isAsleep = (thread: string) => /\) D /.test(readProcessFile(pid, `task/${thread}/stat`));
  const endMs = performance.now() + diskWaitMsMax;
  while (ifThere(() => fs.readdirSync(`/proc/${pid}/task`))?.some(isAsleep) === true) {
    if (performance.now() > endMs) return true;
    await sleep(50);
  }
  return false;
}
