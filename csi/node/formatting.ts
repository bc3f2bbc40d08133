/**
 * Formats a new volume, also if the node that began it has failed.
 *
 * Invariant: a volume is formatted only if it has never been staged, and the gateway reports that
 * it holds no data. What an unfinished formatting left is first moved to a snapshot, because it
 * cannot be told from raw data that another client has written since.
 */
import { isFailure } from '#common/failure';
import { type ExportDevice, waiting } from '#common/mounts/export-device';
import { ensureFileSystem } from '#common/mounts/file-system';
import { runTool, tryTool } from '#common/system/tools';
import type { FileSystemType } from '../protocol/requests.ts';
import {
  formattingKey,
  operationFailed,
  usedKey,
  type Volume,
  type VolumeApi,
} from '../volume-api.ts';

interface Formatting {
  readonly volume: Volume;
  readonly device: ExportDevice;
  readonly wanted: FileSystemType;
}

/** `sb_inprogress`. XFS writes its superblock first, and ext4 last. */
const xfsUnfinishedAt = 126;
/** The exit status of `blkid`. */
const noSignature = 2;

/** Returns the type of the file system that the volume has. */
export async function prepareFileSystem(api: VolumeApi, formatting: Formatting): Promise<string> {
  const { volume, device, wanted } = formatting;
  const mayFormat = volume.metadata[usedKey] === undefined;
  if (mayFormat && volume.metadata[formattingKey] !== undefined) {
    if (await isHalfFormatted(formatting)) await moveToSnapshot(api, formatting);
  } else if (mayFormat && (await device.isUnwritten())) await api.mark(volume.id, formattingKey);
  return (await ensureFileSystem(device, wanted, { mayFormat })).type;
}

async function isHalfFormatted({ device, wanted }: Formatting): Promise<boolean> {
  try {
    if ((await ensureFileSystem(device, wanted)).type !== 'xfs') return false;
  } catch (error) {
    if (!isFailure(error) || error.code !== 'no-file-system') throw error;
    return (await tryTool(['blkid', '--probe', device.attached], waiting)).status === noSignature;
  }
  const flag = ['od', '-An', '-tu1', `-j${xfsUnfinishedAt}`, '-N1', device.attached];
  return Number(await runTool(flag, waiting)) !== 0;
}

async function moveToSnapshot(api: VolumeApi, { volume, device }: Formatting): Promise<void> {
  const metadata = { [formattingKey]: 'true' };
  const snapshot = { name: 'before-formatting', volume_id: volume.id, force: true, metadata };
  const { id } = Object(await api.send('POST', 'snapshots', { snapshot })).snapshot;
  if ((await api.getSettled('snapshot', id)).status !== 'available')
    throw operationFailed(`The snapshot ${id} before formatting could not be taken`);
  await runTool(['blkdiscard', '-f', device.attached], waiting);
}
