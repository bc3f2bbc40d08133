/** The PID files of the two planes. They hold only the PID, so that `kill $(cat FILE)` works. */
import * as fs from 'node:fs';
import { systemClock as clock } from '#common/clock';
import {
  commandLineOf,
  findProcess,
  readPid,
  recordPid,
  startTimeOf,
  statFieldsOf,
  unlessExited,
} from '#common/system/processes';
import { pollUntil } from '#common/time/poll';
import { type DataFolder, findRunningPid } from '#membership/folder/data-folder';

const planes = ['data-plane', 'control-plane'] as const;
export type Plane = (typeof planes)[number];

const waitMsMax = 10_000;
const diskWaitMsMax = 3000;

export const pidFileOf = (folder: DataFolder, plane: Plane): string =>
  folder.path('run', `${plane}.pid`);

export const writePidFile = (folder: DataFolder, plane: Plane, pid: number): void =>
  recordPid(pidFileOf(folder, plane), pid, '\n');

export const findPlane = (folder: DataFolder, plane: Plane): number | undefined =>
  readPid(pidFileOf(folder, plane));

/** Names the command that waits for a start, from before the cloud has a PID file of its own. */
export const starterFileOf = (folder: DataFolder): string => folder.path('run', 'starter.pid');

/** For a cloud that has no control socket: whether the cloud is starting. */
export const isStarting = (folder: DataFolder): boolean =>
  (findRunningPid(folder) ?? findProcess(starterFileOf(folder))) !== undefined;

/** After `kill -9` of their parent the planes die too, but briefly keep their ports and locks. */
export async function waitForKilledPlanes(folder: DataFolder): Promise<void> {
  const isLeft = (plane: Plane) => {
    const pid = findPlane(folder, plane);
    if (pid === undefined || startTimeOf(pid) === undefined) return false;
    // The PID may have been reused. An exiting process has an empty command line.
    const commandLine = commandLineOf(pid);
    return commandLine === '' || commandLine.includes(folder.root);
  };
  const isClaimedByOther = () => ![undefined, process.ppid].includes(findRunningPid(folder));
  const polling = { clock, everyMs: 20, limitMs: waitMsMax };
  await pollUntil(polling, () => !planes.some(isLeft) || isClaimedByOther());
}

/** Whether an exiting process still has a thread in uninterruptible sleep after 3 s. */
export async function waitsForDisk(pid: number): Promise<boolean> {
  const isBlocked = (thread: string) => statFieldsOf(pid, Number(thread))[0] === 'D';
  const threads = () => unlessExited(() => fs.readdirSync(`/proc/${pid}/task`)) ?? [];
  const polling = { clock, everyMs: 50, limitMs: diskWaitMsMax };
  return (await pollUntil(polling, () => !threads().some(isBlocked))) === undefined;
}
