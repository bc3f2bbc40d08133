/** Creates a content's volume: the disk as a guest sees it, shared by identical images. */

import { Failure } from '#common';
import { type SparseBytes, withProgress } from '#common/system/sparse';
import type { ContentFormat } from '#core/disk-files/formats/inspection';
import { type Disk, diskInside } from '#core/disk-files/formats/ova-disk';
import { type Converter, qemuFormats } from '#core/disk-files/qemu-img';
import type { StoredContent } from '#core/disk-files/stored-content';
import { findRow } from '#core/state';
import { hasObject, openContent } from '../content/contents.ts';
import type { ImageCore } from '../core.ts';
import { replacesFile, underQuota } from '../images/unpacked.ts';
import type { ContentRow } from '../tables.ts';
import type { ImportProgress } from './import-progress.ts';

const sectorBytes = 512;

export interface MadeVolume {
  readonly volumeId: string;
  /** The volume begins with exactly the bytes of the image. */
  readonly holdsBytes: boolean;
  /** Set if only the conversion can determine it. */
  readonly virtualBytes?: number;
  /** What the volume stores beside the file. */
  readonly unpackedBytes: number;
}

/** Undefined if the content is deleted or has its volume. A retry rebuilds a partial volume. */
export async function makeVolume(
  core: ImageCore,
  converter: Converter,
  contentId: string,
  { signal, progress }: Pick<ImportProgress, 'signal' | 'progress'>,
): Promise<MadeVolume | undefined> {
  const content = await findRow(core.db, 'image_content', { id: contentId });
  if (content?.state !== 'stored' || content.volume_state !== 'wanted') return undefined;
  // The database may have been restored from a backup that predates the object's deletion.
  if (!(await hasObject(core, contentId)) && (await holds(core, content)))
    return { volumeId: contentId, holdsBytes: true, unpackedBytes: 0 };
  const made = await fillVolume(core, converter, content, { signal, progress });
  return {
    ...made,
    unpackedBytes: made.holdsBytes ? 0 : await volumesOf(core).dataBytes(contentId),
  };
}

async function fillVolume(
  core: ImageCore,
  converter: Converter,
  content: ContentRow,
  { signal, progress }: Pick<ImportProgress, 'signal' | 'progress'>,
): Promise<Omit<MadeVolume, 'unpackedBytes'>> {
  const contentId = content.id;
  const stored = await openContent(core, contentId);
  const make = (sizeBytes: number, bytes: SparseBytes) =>
    volumesOf(core).ensure({
      id: contentId,
      sizeBytes: roundUp(sizeBytes),
      bytes: withProgress(
        replacesFile(content) ? bytes : underQuota(core, contentId, bytes),
        (done) => progress(done, sizeBytes, 'bytes'),
      ),
    });
  if (content.format === 'container') {
    const { buildRootDisk, unpackFailure } = await import('../containers/root-disk.ts');
    const { settings, scratch } = core;
    if (stored.sizeBytes > settings.containerBytesMax) throw unpackFailure('it is too large');
    await core.prepareContainers?.();
    const archive = stored.read(0, stored.sizeBytes);
    return await scratch.within(`${core.newId()}.container`, signal, (job) =>
      buildRootDisk({ ...job, archive, settings }, async (virtualBytes, bytes) => ({
        volumeId: await make(virtualBytes, bytes),
        holdsBytes: false,
        virtualBytes,
      })),
    );
  }
  const disk = await diskOf(core, content, stored);
  const tool = qemuFormats[disk.format];
  if (tool === undefined) {
    const volumeId = await make(disk.sizeBytes, stored.read(disk.offset, disk.bytes));
    return { volumeId, holdsBytes: await holds(core, content) };
  }
  const diskBytes = roundUp(disk.sizeBytes);
  const job = { id: contentId, format: tool, diskBytes, signal };
  const bytes = stored.read(disk.offset, disk.bytes);
  const volumeId = await converter.convert({ ...job, bytes }, (raw) => make(diskBytes, raw));
  return { volumeId, holdsBytes: false };
}

/** Verifies the volume's hash before the source object may be deleted. */
async function holds(core: ImageCore, content: ContentRow): Promise<boolean> {
  if (!replacesFile(content)) return false;
  const volume = await volumesOf(core).open(content.id);
  let sha512 = '';
  const read = core.digests.of(volume.read(0, content.size ?? 0), ['sha512'], (digests) => {
    sha512 = digests.sha512;
  });
  // Reading computes the hash.
  for await (const _ of read);
  return sha512 === content.sha512;
}

function volumesOf(core: ImageCore) {
  if (core.volumes === undefined)
    throw new Failure(
      'bug',
      'no-volumes',
      'An image conversion started without block storage. Report this as a bug',
    );
  return core.volumes;
}

const roundUp = (bytes: number) => Math.ceil(bytes / sectorBytes) * sectorBytes;

async function diskOf(core: ImageCore, content: ContentRow, stored: StoredContent): Promise<Disk> {
  // The inspector wrote this column, so the cast is safe.
  const format = (content.format ?? 'raw') as ContentFormat;
  const sizeBytes = content.virtual_size ?? stored.sizeBytes;
  const whole = { format, sizeBytes, offset: 0, bytes: stored.sizeBytes };
  const limits = { virtualBytesMax: core.settings.virtualBytesMax, isUndeclared: true };
  return format === 'ova' ? await diskInside(stored, limits) : whole;
}
