/**
 * What `pileus volume mount` and `unmount` do. A mount:
 *   1. For a volume's name, creates an export of its own.
 *   2. Connects, formats a volume without data, and mounts.
 *   3. Installs the unit for boot.
 * A failure or a signal undoes the steps, apart from a completed formatting.
 */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { Failure, ifThere, isFailure } from '#common';
import { ensurePackages, packagesFor } from '#common/system/packages';
import { call } from '#server/operator/client';
import { type DataOptions, folderOf, print } from '../../options.ts';
import { BootUnit } from './boot-unit.ts';
import { isAddress, parseAddress, volumeIdOf } from './export-address.ts';
import { type MountOptions, MountPoint, type MountRecord, type OwnExport } from './mount-point.ts';

export interface MountRequest extends MountOptions, DataOptions {
  readonly snapshot?: string;
  readonly boot?: boolean;
}

export async function mountVolume(source: string, folder: string, how: MountRequest) {
  const isNamed = source !== '-' && !isAddress(source);
  if (isNamed ? how.readOnly === true && how.snapshot === undefined : how.snapshot !== undefined) {
    const message = isNamed
      ? 'A volume can change under a read-only mount. Mount a snapshot, with --snapshot'
      : '--snapshot needs the name of a volume. On another host, export the snapshot, and mount that address with --read-only';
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
  const address = isNamed
    ? undefined
    : parseAddress(source === '-' ? await text(process.stdin) : source);
  const point = mountPointOf(folder);
  ensurePackages(packagesFor.mounts, 'mounting volumes');
  const unit = new BootUnit(point);
  const readOnly = how.readOnly === true || how.snapshot !== undefined;
  await point.locked(() =>
    withUndo(point, async (undo) => {
      const known = point.record ?? unit.record;
      if (point.mountedDevice !== undefined && !point.isMounted)
        throw occupied(point, 'Unmount that first');
      const found = address ?? (await exportOf(source, { ...how, point, undo }));
      const record = { own: known?.own, ...found, folder: point.folder, readOnly };
      if (known !== undefined && (known.uri !== record.uri || known.readOnly !== readOnly))
        throw occupied(point, `Release it with: pileus volume unmount ${point.folder}`);
      if (point.isMounted) point.requireConnected();
      else await mountNew(point, { record, how, undo });
      if (how.boot !== true) return;
      if (unit.record === undefined) undo.push(() => unit.remove());
      await unit.install(record, how);
    }),
  );
  if (how.boot === true) await unit.start();
  const atBoot = how.boot === true ? `, and at boot by ${unit.name}` : '';
  print(`Mounted ${readOnly ? 'read-only ' : ''}on ${point.folder}${atBoot}.`);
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
  await point.locked(() => point.release(how));
  if (how.keep === true) return;
  await unit.remove();
  if (record.own !== undefined) await revoke(record.own);
}

type UndoSteps = (() => unknown)[];

async function withUndo(point: MountPoint, work: (undo: UndoSteps) => Promise<void>) {
  const undo: UndoSteps = [];
  const wasMounted = point.isMounted;
  let isStopped = false;
  const stop = () => {
    isStopped = true;
    if (!wasMounted) point.disconnect();
  };
  process.once('SIGINT', stop).once('SIGTERM', stop);
  try {
    await work(undo);
    if (isStopped) throw new Failure('closed', 'interrupted', 'The mount was interrupted');
  } catch (error) {
    for (const step of undo.reverse()) await step();
    throw error;
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop);
  }
}

async function mountNew(
  point: MountPoint,
  { record, how, undo }: { record: MountRecord; how: MountOptions; undo: UndoSteps },
): Promise<void> {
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
  if (await point.mount(record, how)) print('The volume was empty, and is now formatted as ext4.');
}

type ExportParts = MountRequest & { point: MountPoint; undo: UndoSteps };

/** An export with this prefix reserves its volume for one host. */
const mountPrefix = 'mount-';

/** Hosts may share the beginning of their names, or the whole name. */
function hostLabel(): string {
  const machine = ifThere(() => fs.readFileSync('/etc/machine-id', 'utf8')) ?? '';
  const digest = hash('sha256', `${hostname()} ${machine}`).slice(0, 8);
  return `${hostname().replace(/\W/g, '-').slice(0, 18)}-${digest}`;
}

/** Its name is the same after a reboot, so a mount that was never released is found again. */
async function exportOf(name: string, { data, snapshot, point, undo }: ExportParts) {
  const cloud = folderOf({ data });
  const attachments = await call(cloud, 'volume-attachments', { volume: name });
  const attachment = `${mountPrefix}${hostLabel()}-${point.name}${snapshot === undefined ? '' : '-ro'}`;
  const request = { volume: name, id: attachment, ...(snapshot !== undefined && { snapshot }) };
  const exported = await call(cloud, 'volume-export', request);
  const address = parseAddress(`${exported.uri} ${exported.psk ?? ''}`);
  const own = { data: cloud.root, volume: volumeIdOf(address), attachment };
  if (!attachments.some(({ id }) => id === attachment)) undo.push(() => revoke(own));
  return { ...address, own };
}

async function revoke({ data, volume, attachment }: OwnExport): Promise<void> {
  try {
    await call(folderOf({ data }), 'volume-detach', { volume, attachment });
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
  // Resolving a mounted folder would wait for the cloud, and it is no symbolic link.
  const point = new MountPoint(join(parent, basename(path)));
  return point.mountedDevice !== undefined || !fs.existsSync(path)
    ? point
    : new MountPoint(fs.realpathSync(path));
}

const occupied = ({ folder }: MountPoint, remedy: string) =>
  new Failure('conflict', 'mount-busy', `${folder} is in use for another file system. ${remedy}`);
