/** Shows a staged volume to a pod, by a bind mount of its file system or its device. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { ifThere } from '#common';
import { Failure } from '#common/failure';
import { waiting } from '#common/mounts/export-device';
import { runTool } from '#common/system/tools';
import { badRequest, isReaderOnly, type VolumeCapability } from '../protocol/requests.ts';
import { mountAt, mountsOf, unmount } from './mount-table.ts';
import { occupied, type Staged } from './staging.ts';

export interface Target {
  readonly path: string;
  readonly capability: VolumeCapability;
  readonly isReadOnly: boolean;
}

export async function bindTarget(staged: Staged, target: Target): Promise<void> {
  const { path, capability } = target;
  const isRaw = capability.block !== null;
  const isReadOnly = target.isReadOnly || isReaderOnly(capability);
  // A read-only mount of a device file does not protect the device.
  if (isRaw && isReadOnly)
    throw badRequest('A raw block volume cannot be read-only. Remove readOnly from the pod');
  await removeMountPoint(readOnlySourceOf(path));
  const device = usableDevice(staged, target);
  const present = mountAt(path);
  if (present !== undefined && (present.device !== device || present.isRaw !== isRaw))
    throw occupied(path);
  if (present !== undefined) {
    if (present.isReadOnly === (isReadOnly || mountAt(staged.path)?.isReadOnly === true)) return;
    const access = present.isReadOnly ? 'read-only' : 'writable';
    const message = `Volume ${staged.volumeId} is already mounted ${access} on ${path}. Delete its pod`;
    throw new Failure('conflict', 'already-exists', message);
  }
  fs.mkdirSync(isRaw ? dirname(path) : path, { recursive: true, mode: 0o750 });
  if (isRaw) fs.writeFileSync(path, '', { mode: 0o600 });
  if (isReadOnly) await bindReadOnly(staged, path);
  else await bind(isRaw ? device : staged.path, path);
}

/** With `_netdev`, systemd unmounts the bind mount before it stops the network. */
const bind = (source: string, path: string) =>
  runTool(['mount', '--bind', '-o', '_netdev', source, path], waiting);

/** The temporary mount point of `bindReadOnly`, which remains if the driver is killed. */
export const readOnlySourceOf = (path: string): string =>
  join(dirname(path), `.pileus-${hash('sha256', path)}`);

/**
 * `mount -o bind,ro` ends with a remount, which does not propagate from the driver's container to
 * the host. A bind mount of what is already read-only does.
 */
async function bindReadOnly(staged: Staged, path: string): Promise<void> {
  const source = readOnlySourceOf(path);
  fs.mkdirSync(source, { mode: 0o700 });
  try {
    await runTool(['mount', '--bind', staged.path, source], waiting);
    const options = ['remount', 'bind', 'ro', ...(mountAt(staged.path)?.flags ?? [])];
    await runTool(['mount', '-o', options.join(), source], waiting);
    await bind(source, path);
  } finally {
    await removeMountPoint(source);
  }
}

function usableDevice({ volumeId, device, path }: Staged, target: Target): string {
  const refusal = (why: string) =>
    new Failure('conflict', 'not-staged', `Volume ${volumeId} ${why}`);
  const { block, accessMode } = target.capability;
  if (device.path === undefined || (block === null && mountAt(path)?.device !== device.path))
    throw refusal(`is not staged on ${path}. Stage it first`);
  if (device.isDead)
    throw refusal(`is cut off (${device.problem}). Delete all pods that use it on this node`);
  // Once a pod has the volume, the kubelet adds mounts of its own, as for a subPath.
  const other = mountsOf(device.path).find((one) => one.path !== path);
  if (other && !mountAt(target.path) && accessMode?.mode === 'SINGLE_NODE_SINGLE_WRITER')
    throw refusal(`allows one pod, and is mounted on ${other.path}. Delete that pod`);
  return device.path;
}

export async function removeTarget(path: string): Promise<void> {
  await removeMountPoint(readOnlySourceOf(path));
  await removeMountPoint(path);
}

/** Invariant: nothing is removed recursively, so no mistake here can delete a volume's files. */
async function removeMountPoint(path: string): Promise<void> {
  await unmount(path);
  ifThere(() => (fs.lstatSync(path).isDirectory() ? fs.rmdirSync(path) : fs.unlinkSync(path)));
}
