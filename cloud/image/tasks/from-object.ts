/** Imports a user's object, by reference if possible. It is read once, to hash and inspect it. */

import type { SourceObject } from '#core/api';
import { decompressed, isCompressed } from '#core/disk-files/decompress';
import {
  type IngestedContent,
  type IngestOptions,
  ingestImageData,
  inspectStoredData,
} from '../content/ingest.ts';
import type { UserObjects } from '../content/interfaces.ts';
import {
  activate,
  beginTransfer,
  completeTransfer,
  runTransfer,
  transferLeaseRenewer,
} from '../content/transfers.ts';
import type { ImageCore } from '../core.ts';
import { invalid } from '../failures.ts';
import type { ImageRecord } from '../images/records.ts';
import { declaredFormatsOf, type ImportProgress, shouldDecompress } from './import-progress.ts';

export interface ObjectImport extends ImportProgress {
  readonly source: SourceObject;
  readonly sha512?: string | undefined;
}

export async function fromObject(
  core: ImageCore,
  image: ImageRecord,
  { source, sha512, progress, succeeded }: ObjectImport,
): Promise<void> {
  const objects = objectsOf(core);
  const transfer = await beginTransfer(core, image, 'uploading');
  const { contentId } = transfer;
  await runTransfer(core, transfer, async () => {
    const renew = transferLeaseRenewer(core, transfer);
    const intake = {
      contentId,
      declared: declaredFormatsOf(image),
      onProgress: async (bytes: number) => {
        progress(bytes, source.sizeBytes, 'bytes');
        await renew();
      },
      owner: image.owner,
      counted: 'size_total' as const,
    };
    // Decompressed data differs from the object, so it cannot be shared.
    const unpack =
      shouldDecompress(core, image) && (await isCompressed(await objects.open(source)));
    const isShared = !unpack && (await objects.share(source, contentId));
    const taken = isShared
      ? await inspectStoredData(core, intake)
      : await copy(core, source, { ...intake, unpack });
    if (sha512 !== undefined && sha512.toLowerCase() !== taken.sha512)
      throw invalid(
        `os_hash_value: (${sha512}) not matched with actual os_hash_value: (${taken.sha512})`,
      );
    // The volume of a raw image would be a copy, so it is created at first use.
    const isRaw = taken.inspection.format === 'raw' || taken.inspection.format === 'iso';
    await core.change(async (tx) => {
      await completeTransfer(core, tx, transfer);
      const volume = isShared && isRaw ? 'later' : 'now';
      await activate(core, tx, { imageId: image.id, contentId, taken, volume });
      await succeeded(tx);
    });
  });
}

function objectsOf(core: ImageCore): UserObjects {
  if (core.objects !== undefined) return core.objects;
  throw invalid(
    'The image service has no access to object storage. Upload the image data directly.',
  );
}

async function copy(
  core: ImageCore,
  source: SourceObject,
  { unpack, ...intake }: Omit<IngestOptions, 'body'> & { readonly unpack: boolean },
): Promise<IngestedContent> {
  const stored = await objectsOf(core).open(source);
  const body = stored.read(0, stored.sizeBytes);
  if (unpack)
    return await ingestImageData(core, { ...intake, body: decompressed(body, core.settings) });
  return await ingestImageData(core, { ...intake, body, lengthBytes: stored.sizeBytes });
}
