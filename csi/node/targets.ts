/** Shows a staged volume to a pod, by a bind mount of its file system or its device. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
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
  const device = usableDevice(staged, target);
  const present = mountAt(path);
  if (present !== undefined && (present.device !== device || present.isRaw !== isRaw))
    throw occupied(path);
  if (present?.isReadOnly && !isReadOnly && !mountAt(staged.path)?.isReadOnly) throw occupied(path);
  if (present === undefined) {
    fs.mkdirSync(isRaw ? dirname(path) : path, { recursive: true, mode: 0o750 });
    if (isRaw) fs.writeFileSync(path, '', { mode: 0o600 });
    // `ro` replaces the flags of the staged file system, and a remount would not reach the host.
    const options = ['bind', ...(isReadOnly ? ['ro', ...(mountAt(staged.path)?.flags ?? [])] : [])];
    await runTool(['mount', '-o', options.join(), isRaw ? device : staged.path, path], waiting);
  }
  // Older versions of `mount` take two steps, and may have been killed in between.
  if (isReadOnly && !mountAt(path)?.isReadOnly)
    await runTool(['mount', '-o', 'remount,bind,ro', path], waiting);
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

/** Invariant: nothing is removed recursively, so no mistake here can delete a volume's files. */
export async function removeTarget(path: string): Promise<void> {
  await unmount(path);
  ifThere(() => (fs.lstatSync(path).isDirectory() ? fs.rmdirSync(path) : fs.unlinkSync(path)));
}
