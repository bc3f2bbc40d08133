/**
 * Formats a new volume, also if the node that began it has failed.
 *
 * Invariant: a volume is formatted only if it has never been staged, and the gateway reports that
 * it holds no data. What an unfinished formatting left is first moved to a snapshot, because it
 * cannot be told from raw data that another client has written since. No other client writes while
 * the node's export exists, so each export needs at most one snapshot.
 */
import { isFailure } from '#common/failure';
import { type ExportDevice, waiting } from '#common/mounts/export-device';
import { ensureFileSystem } from '#common/mounts/file-system';
import { runTool, tryTool } from '#common/system/tools';
import { operationFailed, type Volume, type VolumeApi } from '#common/volume-client/volume-api';
import type { FileSystemType } from '../protocol/requests.ts';
import { formattingKey, formattingSnapshotName, usedKey } from '../volume-marks.ts';

interface Formatting {
  readonly volume: Volume;
  readonly device: ExportDevice;
  /** Of the export that the device serves. */
  readonly exportId: string;
  readonly wanted: FileSystemType;
}

/** `sb_inprogress`. XFS writes its superblock first, and ext4 last. */
const xfsUnfinishedAt = 126;
/** The exit status of `blkid`. */
const noSignature = 2;

/** Returns the type of the file system that the volume has. */
export async function prepareFileSystem(api: VolumeApi, formatting: Formatting): Promise<string> {
  const { volume, device, exportId, wanted } = formatting;
  const mayFormat = volume.metadata[usedKey] === undefined;
  const begunBy = volume.metadata[formattingKey];
  if (mayFormat && (await device.isUnwritten())) await api.mark(volume.id, formattingKey, exportId);
  else if (mayFormat && begunBy !== undefined && (await isHalfFormatted(formatting))) {
    if (begunBy !== exportId) await ensureSnapshot(api, formatting);
    await runTool(['blkdiscard', '-f', device.attached], waiting);
  }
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

async function ensureSnapshot(api: VolumeApi, { volume, exportId }: Formatting): Promise<void> {
  const take = async (): Promise<string> => {
    const metadata = { [formattingKey]: exportId };
    const snapshot = { name: formattingSnapshotName, volume_id: volume.id, force: true, metadata };
    return Object(await api.send('POST', 'snapshots', { snapshot })).snapshot.id;
  };
  const all = await api.list('snapshot', { volume_id: volume.id });
  const id = all.find(({ metadata }) => metadata[formattingKey] === exportId)?.id ?? (await take());
  const { status } = await api.getSettled('snapshot', id);
  if (status === 'available') return;
  await api.delete('snapshot', id);
  throw operationFailed(`The snapshot ${id} before formatting could not be taken`);
}
