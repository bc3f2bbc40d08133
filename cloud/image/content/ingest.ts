/** Hashes, inspects and stores image data in one pass. The caller then adds the reference. */
import { createHash } from 'node:crypto';
import { decompressed } from '#core/disk-files/decompress';
import { findFormatMismatch } from '#core/disk-files/formats/declared';
import type { Inspection } from '#core/disk-files/formats/inspection';
import { ImageInspector } from '#core/disk-files/formats/inspector';
import type { ImageCore } from '../core.ts';
import { imageFailure, invalid } from '../failures.ts';
import { growingClaim, quotaLeft, type SizeQuota } from '../images/quotas.ts';
import { excludeUnfitDuplicates } from './duplicates.ts';

export interface DeclaredFormats {
  readonly diskFormat: string;
  readonly containerFormat: string;
}

export interface IngestedContent {
  readonly size: number;
  readonly md5: string;
  readonly sha512: string;
  readonly inspection: Inspection;
}

export interface IngestOptions {
  readonly contentId: string;
  readonly body: AsyncIterable<Uint8Array>;
  readonly lengthBytes?: number;
  /**
   * The declared formats. If absent, any well-formed image is accepted. With `detect` the data is
   * decompressed, and must be a disk.
   */
  readonly declared?: DeclaredFormats | 'detect';
  onProgress?(bytes: number): Promise<void>;
  readonly owner: string | null;
  readonly counted: SizeQuota;
}

export async function ingestImageData(
  core: ImageCore,
  intake: IngestOptions,
): Promise<IngestedContent> {
  const bytesMax = await quotaLeft(core, intake.owner, intake.counted);
  const cover = await growingClaim(core, { ...intake, id: intake.contentId }, intake.counted);
  const isDetected = intake.declared === 'detect';
  const body = isDetected ? decompressed(intake.body, core.settings) : intake.body;
  const lengthBytes = isDetected ? undefined : intake.lengthBytes;
  const sha512 = createHash('sha512');
  const inspector = inspectorFor(core, intake.declared);
  let size = 0;
  let inspection: Inspection | undefined;
  const pass = async function* (): AsyncGenerator<Buffer> {
    for await (const bytes of body) {
      // Keep the same Buffer object: a lent buffer cannot be returned as a different view.
      const chunk = Buffer.isBuffer(bytes)
        ? bytes
        : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
      size += chunk.length;
      const expected = Math.max(size, lengthBytes ?? 0);
      if (expected > bytesMax) throw tooLarge(bytesMax);
      // The whole length at once, so that concurrent uploads do not all fail halfway.
      await cover(expected);
      inspector.feed(chunk);
      sha512.update(chunk);
      await intake.onProgress?.(size);
      if (chunk.length > 0) yield chunk;
    }
    // Runs before the store completes the object, so a rejected file is never stored.
    if (isDetected && size === 0)
      throw invalid('The file is empty. Upload a file that contains a disk image.');
    inspection = inspector.finish();
    checkDeclared(core, intake.declared, inspection);
  };
  const { md5 } = await core.store.put(intake.contentId, pass(), lengthBytes);
  if (inspection === undefined)
    throw invalid('The image upload ended before its format was checked. Upload the data again.');
  const digest = sha512.digest('hex');
  await excludeUnfitDuplicates(core, { owner: intake.owner, sha512: digest }, () =>
    intake.onProgress?.(size),
  );
  return { size, md5, sha512: digest, inspection };
}

export async function inspectStoredData(
  core: ImageCore,
  intake: Omit<IngestOptions, 'body' | 'lengthBytes'>,
): Promise<IngestedContent> {
  const stored = await core.store.open(intake.contentId);
  const bytesMax = await quotaLeft(core, intake.owner, intake.counted);
  if (stored.sizeBytes > bytesMax) throw tooLarge(bytesMax);
  const inspector = inspectorFor(core, intake.declared);
  let size = 0;
  let hashes = { md5: '', sha512: '' };
  const read = stored.read(0, stored.sizeBytes);
  const hashed = core.digests.of(read, ['md5', 'sha512'], (digests) => {
    hashes = digests;
  });
  for await (const chunk of hashed) {
    size += chunk.length;
    inspector.feed(chunk);
    await intake.onProgress?.(size);
  }
  const inspection = inspector.finish();
  checkDeclared(core, intake.declared, inspection);
  await excludeUnfitDuplicates(core, { owner: intake.owner, sha512: hashes.sha512 }, () =>
    intake.onProgress?.(size),
  );
  return { size, ...hashes, inspection };
}

const inspectorFor = (
  { settings }: ImageCore,
  declared: IngestOptions['declared'],
): ImageInspector =>
  new ImageInspector({
    virtualBytesMax: settings.virtualBytesMax,
    containerFormat: declared === 'detect' ? undefined : declared?.containerFormat,
    isUndeclared: declared === 'detect',
  });

const tooLarge = (bytesMax: number) =>
  imageFailure('limit-exceeded', {
    why: `The provided image is too large: more than ${bytesMax} bytes. Compress the image, or ask the operator to raise the limit.`,
  });

export function checkDeclared(
  core: ImageCore,
  declared: IngestOptions['declared'],
  inspection: Inspection,
): void {
  if (declared === undefined || declared === 'detect' || !core.settings.formatMatch) return;
  const why = findFormatMismatch(declared, inspection);
  if (why !== undefined) throw imageFailure('image-refused', { reason: why });
}
