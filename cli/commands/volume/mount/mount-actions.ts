/**
 * What `pileus volume mount` and `unmount` do. A mount:
 *   1. For a volume's name, creates an export of its own, and takes the volume.
 *   2. Connects, formats a volume without data, and mounts.
 *   3. Orders the mount for shutdown, and installs the unit for boot.
 * A failure or a signal undoes the steps, apart from a completed formatting.
 */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { Failure, ifThere, isFailure, renderAddress, retry, systemClock } from '#common';
import { isAddress, isSameExport, parseAddress, volumeIdOf } from '#common/mounts/export-address';
import { waiting } from '#common/mounts/export-device';
import { ensurePackages, packagesFor } from '#common/system/packages';
import { runTool } from '#common/system/tools';
import { findCluster } from '#membership/folder/cluster-file';
import { dataFolder, findRunningPid } from '#membership/folder/data-folder';
import { addressOf, isWildcard } from '#membership/ports';
import { type DataOptions, folderOf, print } from '../../options.ts';
import { isRemote, volumeCall } from '../volume-call.ts';
import { BootUnit } from './boot-unit.ts';
import { type MountOptions, MountPoint, type MountRecord, type OwnExport } from './mount-point.ts';
import { ShutdownOrder } from './shutdown-order.ts';
import { isShuttingDown } from './systemd.ts';

export interface MountRequest extends MountOptions, DataOptions {
  readonly snapshot?: string;
  readonly boot?: boolean;
  readonly force?: boolean;
}

/** Less than the 90 s after which systemd kills a unit's command. */
const usersMs = 60_000;
const lookMs = 1_000;
const everySecond = { clock: systemClock, firstMs: 1_000, maxMs: 1_000, attemptsMax: Infinity };

export async function mountVolume(source: string, folder: string, how: MountRequest) {
  const isNamed = source !== '-' && !isAddress(source);
  if (isNamed ? how.readOnly === true && how.snapshot === undefined : how.snapshot !== undefined) {
    const message = isNamed
      ? 'A volume can change under a read-only mount. Mount a snapshot, with --snapshot'
      : '--snapshot needs the name of a volume. On another host, export the snapshot, and mount that address with --read-only';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  if (how.force === true && (!isNamed || how.snapshot !== undefined)) {
    const message = "--force takes a volume for writing. Give the volume's name, and no snapshot";
    throw new Failure('invalid', 'bad-arguments', message);
  }
  if (
    how.readOnly !== true &&
    how.snapshot === undefined &&
    /(^|,)ro(,|$)/.test(how.options ?? '')
  ) {
    const message =
      'With --options ro the file system may still write to the volume. Use --snapshot, or --read-only for an address';
    throw new Failure('invalid', 'bad-arguments', message);
  }
  const input = source === '-' ? await text(process.stdin) : source;
  const address = isNamed ? undefined : parseAddress(input);
  const point = mountPointOf(folder);
  ensurePackages(packagesFor.mounts, 'mounting volumes');
  const unit = new BootUnit(point);
  const order = new ShutdownOrder(point, unit);
  const readOnly = how.readOnly === true || how.snapshot !== undefined;
  await workOn(point, () =>
    withUndo(point, async (undo, signal) => {
      const known = point.record ?? unit.record;
      if (point.mountedDevice !== undefined && !point.isMounted)
        throw occupied(point, 'Unmount that first');
      const found = address ?? (await exportOf(source, { ...how, point, undo, known }));
      const record = withOwnGateway({ own: known?.own, ...found, folder: point.folder, readOnly });
      if (known !== undefined && (!isSameExport(known, record) || known.readOnly !== readOnly))
        throw occupied(point, `Release it with: pileus volume unmount ${point.folder}`);
      if (point.isMounted) await point.confirm(record);
      else await mountNew(point, { record, how, undo, signal, isPatient: unit.isInput(input) });
      await order.install(record.own && findRunningPid(dataFolder(record.own.data)));
      if (how.boot !== true) return unit.readdress(record);
      if (unit.record === undefined) undo.push(() => unit.remove());
      await unit.install(record, how);
    }),
  );
  if (how.boot === true) await unit.start();
  const atBoot = how.boot === true ? `, and at boot by ${unit.name}` : '';
  print(`Mounted ${point.isReadOnly ? 'read-only ' : ''}on ${point.folder}${atBoot}.`);
}

export async function unmountVolume(folder: string, how: { force?: boolean; keep?: boolean }) {
  const point = mountPointOf(folder);
  const unit = new BootUnit(point);
  const record = point.record ?? unit.record;
  if (record === undefined) {
    const message = `No volume is mounted on ${point.folder}. Check the path with findmnt`;
    throw new Failure('missing', 'not-mounted', message);
  }
  if (how.force === true) point.disconnect();
  const release = () => workOn(point, () => point.release(how));
  await ((await isShuttingDown()) ? outlastUsers(point, release) : release());
  if (how.keep === true) return;
  await unit.remove();
  await new ShutdownOrder(point, unit).remove();
  if (record.own !== undefined) await revoke(record.own);
}

/**
 * Holds the mount point's lock, and says why the work waits. The tools that the work runs cannot
 * tell why.
 */
async function workOn(point: MountPoint, work: () => Promise<void>): Promise<void> {
  let said: string | undefined;
  const look = () => {
    const why = point.whyWaiting;
    if (why !== undefined && why !== said) print(`Waiting, because ${why}. Check pileus status.`);
    said = why ?? said;
    timer = systemClock.after(lookMs, look);
  };
  let timer = systemClock.after(lookMs, look);
  await point.locked(work).finally(() => timer.cancel());
}

/**
 * At shutdown the folder's users are being stopped too. A process that stays finds its data synced.
 */
async function outlastUsers(point: MountPoint, release: () => Promise<void>): Promise<void> {
  const endMs = systemClock.monotonicMs() + usersMs;
  const isRetryable = (error: unknown) =>
    isFailure(error) && error.kind !== 'bug' && systemClock.monotonicMs() < endMs;
  await retry({ ...everySecond, isRetryable }, () =>
    release().catch(async (error: unknown) => {
      // A container may still have the file system, under a path of its own.
      await runTool(['sync', ...(point.isMounted ? ['-f', point.folder] : [])], waiting);
      throw error;
    }),
  );
}

/** A mount on a machine of the cloud then depends on no other machine. */
function withOwnGateway(record: MountRecord): MountRecord {
  const folder = record.own && dataFolder(record.own.data);
  // At boot, the folder's disk may not be there yet.
  const cloud = folder && fs.existsSync(folder.path('pileus.json')) && findCluster(folder);
  if (!cloud) return record;
  const { host, port } = addressOf(cloud, 'nbd');
  const own = renderAddress({ host: isWildcard(host) ? '127.0.0.1' : host, port });
  return { ...record, addresses: [...new Set([own, ...(record.addresses ?? [])])] };
}

type UndoSteps = (() => unknown)[];

type UndoableWork = (undo: UndoSteps, signal: AbortSignal) => Promise<void>;

async function withUndo(point: MountPoint, work: UndoableWork) {
  const undo: UndoSteps = [];
  const wasMounted = point.isMounted;
  const stopped = new AbortController();
  const stop = () => {
    stopped.abort();
    if (!wasMounted) point.disconnect();
  };
  process.once('SIGINT', stop).once('SIGTERM', stop);
  try {
    await work(undo, stopped.signal);
    if (stopped.signal.aborted)
      throw new Failure('closed', 'interrupted', 'The mount was interrupted');
  } catch (error) {
    for (const step of undo.reverse()) await step();
    throw error;
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop);
  }
}

interface NewMount {
  readonly record: MountRecord;
  readonly how: MountOptions;
  readonly undo: UndoSteps;
  readonly signal: AbortSignal;
  /**
   * The mount waits for the cloud, because systemd never starts what required a unit that failed.
   */
  readonly isPatient: boolean;
}

async function mountNew(point: MountPoint, { record, how, undo, signal, isPatient }: NewMount) {
  // What a killed command or a plain `umount` has left.
  await point.release();
  if (!fs.existsSync(point.folder)) {
    const parent = dirname(point.folder);
    if (!fs.existsSync(parent))
      throw new Failure('missing', 'not-mounted', `There is no folder ${parent}. Create it`);
    fs.mkdirSync(point.folder);
    undo.push(() => fs.rmdirSync(point.folder));
  }
  undo.push(() => point.release());
  const isRetryable = (error: unknown, attempt: number) => {
    if (!isPatient || !isFailure(error) || error.code !== 'export-unreachable') return false;
    if (attempt === 1) print(`Waiting for the cloud. ${error.sentence}.`);
    return true;
  };
  const isNew = await retry(
    { ...everySecond, maxMs: 5_000, isRetryable, signal },
    async (attempt) => {
      if (attempt > 1) await point.release();
      return await point.mount(withOwnGateway(record), how);
    },
  );
  if (isNew) print('The volume was empty, and is now formatted as ext4.');
}

type ExportParts = MountRequest & {
  point: MountPoint;
  undo: UndoSteps;
  known: MountRecord | undefined;
};

/** Hosts may share the beginning of their names, or the whole name. */
function hostLabel(): string {
  const machine = ifThere(() => fs.readFileSync('/etc/machine-id', 'utf8')) ?? '';
  const digest = hash('sha256', `${hostname()} ${machine}`).slice(0, 8);
  return `${hostname().replace(/\W/g, '-').slice(0, 18)}-${digest}`;
}

/**
 * The export's name is the same after a reboot, so a mount that was never released is found again.
 */
async function exportOf(name: string, { data, snapshot, force, point, undo, known }: ExportParts) {
  const cloud = { data: folderOf({ data }).root, wasRemote: isRemote({ data }) };
  const attachments = await volumeCall(cloud, 'volume-attachments', { volume: name });
  const attachment = `mount-${hostLabel()}-${point.name}${snapshot === undefined ? '' : '-ro'}`;
  if (!attachments.some(({ id }) => id === attachment))
    undo.push(() => revoke({ ...cloud, volume: name, attachment }));
  // A take would end the secret that this folder is using.
  const take = known === undefined && { take: { host: hostname(), force: force === true } };
  const request = {
    volume: name,
    id: attachment,
    ...(snapshot === undefined ? take : { snapshot }),
  };
  const exported = await volumeCall(cloud, 'volume-export', request);
  const address = { uri: exported.uri, psk: exported.psk, addresses: exported.addresses };
  return { ...address, own: { ...cloud, volume: volumeIdOf(address), attachment } };
}

async function revoke({ data, wasRemote = false, volume, attachment }: OwnExport): Promise<void> {
  try {
    await volumeCall({ data, wasRemote }, 'volume-detach', { volume, attachment });
  } catch (cause) {
    if (!isFailure(cause) || cause.kind === 'bug') throw cause;
    if (cause.code === 'no-such-volume') return;
    const message = `The volume is not mounted, but its export remains (${cause.sentence}). Later, run: pileus volume detach ${volume} ${attachment}`;
    throw new Failure(cause.kind, cause.code, message, { cause });
  }
}

function mountPointOf(folder: string): MountPoint {
  if (process.getuid?.() !== 0)
    throw new Failure('denied', 'needs-root', 'Mounting needs root privileges. Use sudo');
  const path = resolve(folder);
  const parent = ifThere(() => fs.realpathSync(dirname(path))) ?? dirname(path);
  // Resolving a mounted folder would wait for the cloud, and a mount point is not a symbolic link.
  const point = new MountPoint(join(parent, basename(path)));
  return point.mountedDevice !== undefined || !fs.existsSync(path)
    ? point
    : new MountPoint(fs.realpathSync(path));
}

const occupied = ({ folder }: MountPoint, remedy: string) =>
  new Failure('conflict', 'mount-busy', `${folder} is in use for another file system. ${remedy}`);
