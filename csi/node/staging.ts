/**
 * Connects a node to a volume.
 *   1. Takes the volume and attaches it, unless the node has a device with the present secret. That
 *      cuts off any other machine that has staged the volume under this node's name.
 *   2. Formats a volume that was never used and holds no data, unless it is a raw device.
 *   3. Records that the volume was used.
 *   4. Checks and mounts its file system, and grows the file system to the volume's size. Each step
 *      finds its own result again, so a killed call is continued by its repetition.
 */
import * as fs from 'node:fs';
import type { Logger } from '#common';
import { Failure, isFailure } from '#common/failure';
import type { ExportDevice } from '#common/mounts/export-device';
import { checkFileSystem, growFileSystem, mountFileSystem } from '#common/mounts/file-system';
import type { VolumeApi } from '#common/volume-client/volume-api';
import { nodeLabelOf } from '../node-id.ts';
import { type FileSystemType, fileSystems, type VolumeCapability } from '../protocol/requests.ts';
import { usedKey } from '../volume-marks.ts';
import { noteDefect } from './defects.ts';
import { prepareFileSystem } from './formatting.ts';
import { mountAt, mountsOf, unmount } from './mount-table.ts';

export interface NodeParts {
  readonly api: VolumeApi;
  readonly nodeId: string;
  /** For a capability that names no file system. */
  readonly fileSystem: FileSystemType;
  readonly log: Logger;
}

export interface Staged {
  readonly volumeId: string;
  readonly device: ExportDevice;
  readonly path: string;
}

export async function stageVolume(parts: NodeParts, staged: Staged, { mount }: VolumeCapability) {
  const { volumeId, device, path } = staged;
  await parts.api.getSettled('volume', volumeId);
  const exportId = await attach(parts, staged);
  try {
    await takeIntoUse(parts, { ...staged, exportId }, mount);
  } catch (error) {
    // Kubernetes does not unstage after a final error.
    if (mountsOf(device.path).length === 0) await device.detach({ evenInUse: device.isDead });
    throw error;
  }
  if (mount === null || mountAt(path)?.isReadOnly !== false) return;
  // A restored or cloned volume may be larger than its source. Its files are usable either way.
  await growFileSystem(device, path).catch((error: unknown) => {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    const cause = `its file system could not be grown (${error.message})`;
    parts.log.warn({ volume: volumeId }, cause);
    noteDefect(device, cause);
  });
}

async function takeIntoUse(
  parts: NodeParts,
  { volumeId, device, path, exportId }: Staged & { readonly exportId: string },
  mount: VolumeCapability['mount'],
) {
  const { api } = parts;
  // Only once the volume is attached is it certain that no former node is still using the volume.
  const volume = await api.getSettled('volume', volumeId);
  const markUsed = async () => {
    if (volume.metadata[usedKey] === undefined) await api.mark(volumeId, usedKey);
  };
  if (mount === null) return await markUsed();
  const wanted = fileSystems.find((type) => type === mount.fsType) ?? parts.fileSystem;
  const type = await prepareFileSystem(api, { volume, device, exportId, wanted });
  await markUsed();
  const present = mountAt(path);
  if (present === undefined) {
    fs.mkdirSync(path, { recursive: true, mode: 0o750 });
    const damage = mountsOf(device.path).length === 0 && (await checkFileSystem(device, type));
    if (damage) noteDefect(device, `its file system needs a manual e2fsck (${damage})`);
    const options = mount.mountFlags.length > 0 && { options: mount.mountFlags.join() };
    await mountFileSystem(device, path, { type, readOnly: false, ...options });
  } else if (present.device !== device.path) throw occupied(path);
}

export const occupied = (path: string) =>
  new Failure('conflict', 'already-exists', `Something else is mounted on ${path}. Unmount it`);

/** Returns the ID of the export. */
async function attach({ api, nodeId }: NodeParts, staged: Staged): Promise<string> {
  const { volumeId, device } = staged;
  const own = await api.findExport(volumeId, nodeId);
  if (own === undefined) throw notPublished(volumeId);
  if (device.path !== undefined) {
    const present = { ...(await api.addressOf(own)), readOnly: false };
    if (device.serves(present)) {
      device.readdress(present);
      return own.id;
    }
    // The volume was taken from this node, and has returned.
    await unstageVolume(staged);
  }
  const taken = await api.take(volumeId, nodeId, { host: nodeLabelOf(nodeId) });
  await device.attach({ ...(await api.addressOf(taken)), readOnly: false });
  return own.id;
}

export const notPublished = (volumeId: string) =>
  new Failure(
    'conflict',
    'not-published',
    `Volume ${volumeId} is not published on this node. Scale its workload to zero and back, so that Kubernetes attaches it again`,
  );

/** Unstaging needs no API, so a node that has lost a volume can always release it. */
export async function unstageVolume({ volumeId, device, path }: Staged): Promise<void> {
  // A pod's device file would lead to the next volume that gets this number.
  const other = mountsOf(device.path).find((one) => one.path !== path);
  if (other !== undefined) {
    const message = `Volume ${volumeId} is still mounted on ${other.path}. Delete its pod`;
    throw new Failure('conflict', 'volume-in-use', message);
  }
  await unmount(path);
  await device.detach({ evenInUse: device.isDead });
}
