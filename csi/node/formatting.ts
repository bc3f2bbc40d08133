/**
 * Formats a new volume, also if the node that began the formatting has failed.
 *
 * Invariant: a volume is formatted only if it has never been staged, and the gateway reports that
 * it holds no data. What another node's unfinished formatting left is in a snapshot, which the
 * controller took when it published the volume here. No other client has written since.
 */
import { isFailure } from '#common/failure';
import { type ExportDevice, waiting } from '#common/mounts/export-device';
import { ensureFileSystem } from '#common/mounts/file-system';
import { runTool, tryTool } from '#common/system/tools';
import type { Volume, VolumeApi } from '#common/volume-client/volume-api';
import type { FileSystemType } from '../protocol/requests.ts';
import { formattingKey, usedKey } from '../volume-marks.ts';

interface Formatting {
  readonly volume: Volume;
  readonly device: ExportDevice;
  /** The ID of the export that the device serves. */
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
  else if (mayFormat && begunBy !== undefined && (await isHalfFormatted(formatting)))
    await runTool(['blkdiscard', '-f', device.attached], waiting);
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
