/**
 * Replaces a running guest's disk with QEMU's block mirror. A mirror job continues while this
 * process is down, and a repeated call finds it by its name.
 */

import { type Clock, Failure, pollUntil } from '#common';
import type { GuestDisk, TransferOptions } from '../driver.ts';
import { noMirror } from '../driver-failures.ts';
import { blockDevice, diskName, nodeOf, serialOf } from './arguments.ts';
import { ignoreMissingDevice, nodeNames } from './devices.ts';
import type { Monitor } from './monitor.ts';

interface Job {
  readonly id: string;
  readonly status: string;
  readonly 'current-progress': number;
  readonly 'total-progress': number;
  readonly error?: string;
}

const pollMs = 50;
const dropMs = 20_000;
const dropEveryMs = 10;
const tailOf = (id: string): string => id.replaceAll('-', '').slice(-15);
const jobOf = (diskId: string): string => `mirror-${diskId}`;
/** All nodes of a disk share a suffix. A mirror target is also named by its volume. */
const targetOf = (disk: GuestDisk): string => `m${tailOf(disk.serial)}${tailOf(disk.id)}`;

export async function mirrorDisk(
  monitor: Monitor,
  other: GuestDisk,
  { signal, progress, clock }: TransferOptions & { readonly clock: Clock },
): Promise<void> {
  if (await hasAlready(monitor, other)) return;
  const [from, to, job] = [await currentNode(monitor, other.id), targetOf(other), jobOf(other.id)];
  if ((await findJob(monitor, job)) === undefined) {
    if (!(await nodesOf(monitor, other.id)).includes(to))
      await monitor.run('blockdev-add', { ...blockDevice(other), 'node-name': to });
    await monitor.run('blockdev-mirror', {
      'job-id': job,
      device: from,
      target: to,
      sync: 'full',
      // A write completes only when both disks have it.
      'copy-mode': 'write-blocking',
      'auto-dismiss': false,
    });
  }
  await pollUntil({ clock, everyMs: pollMs, limitMs: Infinity }, async () => {
    signal.throwIfAborted();
    const now = await findJob(monitor, job);
    if (now === undefined || now.status === 'concluded') throw await failed(monitor, job, now);
    const [doneBytes, totalBytes] = [now['current-progress'], now['total-progress']];
    progress({ doneBytes, totalBytes, leftBytes: Math.max(0, totalBytes - doneBytes) });
    return now.status === 'ready';
  });
}

export async function pivotDisk(monitor: Monitor, other: GuestDisk, clock: Clock): Promise<void> {
  const job = jobOf(other.id);
  if (!(await hasAlready(monitor, other))) {
    const now = await findJob(monitor, job);
    if (now === undefined) throw noMirror();
    if (now.status === 'ready') await monitor.run('job-complete', { id: job });
    const end = await untilConcluded(monitor, job, clock);
    if (end?.error !== undefined) throw await failed(monitor, job, end);
  }
  await endJob(monitor, other.id, clock);
}

/** Whether the guest uses this volume. Mirroring a volume to itself would erase it. */
async function hasAlready(monitor: Monitor, disk: GuestDisk): Promise<boolean> {
  const node = await currentNode(monitor, disk.id);
  if (node !== nodeOf(disk.id)) return node === targetOf(disk);
  const device = { path: `/machine/peripheral/${diskName(disk.id)}`, property: 'serial' };
  return (await monitor.run('qom-get', device)) === serialOf(disk);
}

/** Also deletes the nodes that the guest no longer uses. */
async function endJob(monitor: Monitor, diskId: string, clock: Clock): Promise<void> {
  await untilConcluded(monitor, jobOf(diskId), clock);
  await ignoreMissingDevice(() => monitor.run('job-dismiss', { id: jobOf(diskId) }));
  await dropAllBut(await currentNode(monitor, diskId), { monitor, diskId, clock });
}

export async function unmirrorDisk(monitor: Monitor, diskId: string, clock: Clock): Promise<void> {
  const job = jobOf(diskId);
  await ignoreMissingDevice(() => monitor.run('block-job-cancel', { device: job, force: true }));
  await endJob(monitor, diskId, clock);
}

/** Deletes the disk's block nodes, after its device is gone. */
export async function dropNodes(
  monitor: Pick<Monitor, 'run'>,
  diskId: string,
  clock: Clock,
): Promise<void> {
  // A boot-time disk also has a drive, which only this command deletes. It may not exist.
  const command = `drive_del disk-${nodeOf(diskId)}`;
  await monitor.run('human-monitor-command', { 'command-line': command });
  await dropAllBut(undefined, { monitor, diskId, clock });
}

interface Nodes {
  readonly monitor: Pick<Monitor, 'run'>;
  readonly diskId: string;
  readonly clock: Clock;
}

/**
 * QEMU frees a device and its nodes some time after the guest releases it. No node may stay: its
 * NBD server is about to close, and QEMU's next flush (to pause, suspend or migrate) would block
 * the guest for an hour.
 */
async function dropAllBut(used: string | undefined, { monitor, diskId, clock }: Nodes) {
  const isDropped = await pollUntil({ clock, everyMs: dropEveryMs, limitMs: dropMs }, async () => {
    const unused = (await nodesOf(monitor, diskId)).filter((node) => node !== used);
    for (const node of unused) await dropNode(monitor, node);
    return unused.length === 0;
  });
  if (isDropped) return;
  const message = 'QEMU did not release the volume. Retry, or stop the server first';
  throw new Failure('busy', 'disk-in-use', message, { facts: { diskId } });
}

export async function currentNode(monitor: Monitor, diskId: string): Promise<string> {
  const devices = (await monitor.run('query-block')) as {
    readonly qdev?: string;
    readonly inserted?: { readonly 'node-name': string };
  }[];
  const path = `/machine/peripheral/${diskName(diskId)}/`;
  const node = devices.find(({ qdev }) => qdev?.startsWith(path))?.inserted?.['node-name'];
  if (node !== undefined) return node;
  throw new Failure(
    'missing',
    'no-such-disk',
    'The volume is not attached to the running guest. Hard reboot the server to reattach its volumes',
    { facts: { diskId } },
  );
}

async function nodesOf(monitor: Pick<Monitor, 'run'>, diskId: string): Promise<string[]> {
  return (await nodeNames(monitor)).filter((name) => name.endsWith(tailOf(diskId)));
}

const dropNode = (monitor: Pick<Monitor, 'run'>, node: string): Promise<void> =>
  ignoreMissingDevice(() => monitor.run('blockdev-del', { 'node-name': node }));

async function findJob(monitor: Monitor, id: string): Promise<Job | undefined> {
  return ((await monitor.run('query-jobs')) as Job[]).find((job) => job.id === id);
}

async function untilConcluded(monitor: Monitor, id: string, clock: Clock) {
  const last = await pollUntil({ clock, everyMs: pollMs, limitMs: Infinity }, async () => {
    const job = await findJob(monitor, id);
    return (job === undefined || job.status === 'concluded') && { job };
  });
  return last?.job;
}

/** The guest keeps its current disk, and a repeated call starts a new mirror. */
async function failed(monitor: Monitor, id: string, job: Job | undefined): Promise<Failure> {
  if (job !== undefined) await monitor.run('job-dismiss', { id });
  const why = job?.error ?? 'the copy was cancelled';
  return new Failure(
    'conflict',
    'mirror-failed',
    `The volume could not be copied: ${why}. Start the volume swap again`,
  );
}
