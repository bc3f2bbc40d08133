/**
 * An image of a volume's snapshot. The image gets a read-only clone of the snapshot; only a format
 * other than raw needs a file as well.
 *
 * MD5 and SHA-512 must read every zero of a raw disk, so a raw image may become active without
 * checksums. Its first complete download records them.
 */

import { Failure } from '#common';
import { type SparseBytes, withoutHoles, withProgress } from '#common/system/sparse';
import { type Converter, qemuFormats } from '#core/disk-files/qemu-img';
import { updateRows } from '#core/state';
import type { ImageCore } from '../core.ts';
import { requireImage } from '../images/records.ts';
import { storeOrDeduplicate } from './contents.ts';
import type { ImageHashes } from './digests.ts';
import { ingestImageData } from './ingest.ts';
import type { VolumeContent, VolumeSnapshot } from './interfaces.ts';
import {
  attachContent,
  beginTransfer,
  completeTransfer,
  runTransfer,
  transferLeaseRenewer,
} from './transfers.ts';

export interface FillOptions {
  /** Computes the checksums of a raw image before it becomes active. */
  readonly checksums?: boolean;
  /** The volume is a container's root disk. It gets no checksums, so it is never deduplicated. */
  readonly isContainer?: boolean;
  progress?(done: number, total: number, unit: string): void;
}

export async function fillFromVolume(
  core: ImageCore,
  converter: Converter,
  options: FillOptions & { readonly imageId: string; readonly source: VolumeSnapshot },
): Promise<void> {
  const { imageId, source, checksums, isContainer, progress } = options;
  const image = await requireImage(core, imageId);
  if (image.content_id !== null) return;
  const { volumes } = core;
  if (volumes === undefined)
    throw new Failure(
      'conflict',
      'no-volumes',
      `Image ${imageId} cannot be created: the image service has no block storage. Run pileus doctor`,
    );
  const transfer = await beginTransfer(core, image, 'saving');
  const { contentId: id } = transfer;
  const diskFormat = image.disk_format ?? 'raw';
  const tool = qemuFormats[diskFormat];
  const renew = transferLeaseRenewer(core, transfer);
  const read = (disk: VolumeContent) =>
    withProgress(disk.readSparse(), (doneBytes) => {
      progress?.(doneBytes, disk.sizeBytes, 'bytes');
      return renew();
    });
  const describe = async (disk: VolumeContent) => {
    const size = disk.sizeBytes;
    if (tool === undefined) {
      const hashes = checksums === true ? await hashesOf(core, read(disk), renew) : undefined;
      return {
        size,
        virtualSize: size,
        format: isContainer === true && hashes === undefined ? 'container' : 'raw',
        md5: hashes?.md5 ?? null,
        sha512: hashes?.sha512 ?? null,
      };
    }
    const declared = { diskFormat, containerFormat: 'bare' };
    const quota = { owner: image.owner, counted: 'size_total' } as const;
    const { inspection, ...file } = await converter.wrap(
      { id, format: tool, diskBytes: size, bytes: read(disk) },
      (body) =>
        ingestImageData(core, { contentId: id, body, declared, onProgress: renew, ...quota }),
    );
    return { ...file, format: inspection.format, virtualSize: inspection.virtualBytes };
  };
  await runTransfer(core, transfer, async () => {
    // Recorded first, so that the clone is deleted with the content if the rest fails.
    await updateRows(
      core.db,
      'image_content',
      { id },
      {
        volume_state: 'made',
        volume_id: await volumes.clone(id, source),
        source: tool === undefined ? JSON.stringify({ kind: 'volume' }) : null,
      },
    );
    const content = await describe(await volumes.open(id));
    // The clone keeps the snapshot's data when its volume is deleted.
    const unpacked_bytes = tool === undefined ? 0 : await volumes.dataBytes(id);
    await core.change(async (tx) => {
      await completeTransfer(core, tx, transfer);
      await updateRows(tx, 'image_content', { id }, { unpacked_bytes });
      // A raw image has only the clone, which may need the volume's key, so no other may share it.
      const stored = { id, ...content, sha512: tool === undefined ? null : content.sha512 };
      await attachContent(core, tx, imageId, await storeOrDeduplicate(tx, imageId, stored));
      await updateRows(tx, 'image_image', { id: imageId }, { os_hash_value: content.sha512 });
    });
  });
}

async function hashesOf(
  core: ImageCore,
  runs: SparseBytes,
  renew: () => Promise<void>,
): Promise<ImageHashes | undefined> {
  let hashes: ImageHashes | undefined;
  const hashed = core.digests.of(withoutHoles(runs), ['md5', 'sha512'], (digests) => {
    hashes = digests;
  });
  for await (const _ of hashed) await renew();
  return hashes;
}

/**
 * Passes a complete download through. The last chunk is held back until the image has its
 * checksums, because the client may disconnect after it.
 */
export async function* recordingChecksums(
  core: ImageCore,
  image: { readonly id: string; readonly content_id: string },
  bytes: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  let columns = {};
  let held: Buffer | undefined;
  const hashed = core.digests.of(bytes, ['md5', 'sha512'], ({ md5, sha512 }) => {
    columns = { checksum: md5, os_hash_value: sha512 };
  });
  for await (const chunk of hashed) {
    if (held !== undefined) yield held;
    held = chunk;
  }
  await updateRows(core.db, 'image_image', image, columns);
  if (held !== undefined) yield held;
}
