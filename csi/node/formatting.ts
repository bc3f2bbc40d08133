/**
 * Formats a new volume, also if the node that began it has failed.
 *
 * Invariant: a volume is formatted only if it has never been staged, and the gateway reports that
 * it holds no data, or did so before a formatting that never finished.
 */
import { isFailure } from '#common/failure';
import { type ExportDevice, waiting } from '#common/mounts/export-device';
import { ensureFileSystem } from '#common/mounts/file-system';
import { runTool } from '#common/system/tools';
import type { FileSystemType } from '../protocol/requests.ts';
import { usedKey, type Volume, type VolumeApi } from '../volume-api.ts';

interface Formatting {
  readonly volume: Volume;
  readonly device: ExportDevice;
  readonly wanted: FileSystemType;
}

/** In a volume's metadata: it was empty when a node began to format it. */
const formattingKey = 'pileus:csi-formatting';
/** `sb_inprogress`. XFS writes its superblock first, and ext4 last. */
const xfsUnfinishedAt = 126;

/** Returns the type of the file system that the volume has. */
export async function prepareFileSystem(api: VolumeApi, formatting: Formatting): Promise<string> {
  const { volume, device, wanted } = formatting;
  const mayFormat = volume.metadata[usedKey] === undefined;
  if (mayFormat && volume.metadata[formattingKey] !== undefined) {
    if (await isHalfFormatted(formatting))
      await runTool(['blkdiscard', '-f', device.attached], waiting);
  } else if (mayFormat && (await device.isUnwritten())) await api.mark(volume.id, formattingKey);
  return (await ensureFileSystem(device, wanted, { mayFormat })).type;
}

async function isHalfFormatted({ device, wanted }: Formatting): Promise<boolean> {
  try {
    if ((await ensureFileSystem(device, wanted)).type !== 'xfs') return false;
  } catch (error) {
    if (isFailure(error) && error.code === 'no-file-system') return true;
    throw error;
  }
  const flag = ['od', '-An', '-tu1', `-j${xfsUnfinishedAt}`, '-N1', device.attached];
  return Number(await runTool(flag, waiting)) !== 0;
}
