/** Stores the body of a source's object and checks it against its ETag. Nothing is visible yet. */
import { createHash } from 'node:crypto';
import { chosenDisks } from '../blobs/blob-layout.ts';
import { storeBody } from '../blobs/body-writer.ts';
import { mayCompress } from '../compression/may-compress.ts';
import { encryptionField } from '../encryption/object-encryption.ts';
import type { ObjectPart } from '../object-service.ts';
import { combinedEtag } from '../uploads/upload-parts.ts';
import type { Entry } from '../versions/version-rows.ts';
import type { ActiveImport } from './active-import.ts';
import { type SourceObject, sourceFailure } from './import-service.ts';

/** Called with the size of each chunk, and may delay it. */
export type Throttle = (bytes: number) => Promise<void>;

/** The batches being stored, and what the source has read ahead. */
const heldBytesMax = 8 * 1024 * 1024;
const storableEtag = /^[0-9a-f]{32}(-([1-9]\d{0,3}|10000))?$/;

/** Without `throttle`, a client waits for the result, and its request has the memory. */
export async function download(
  { context, container, host }: ActiveImport,
  object: SourceObject,
  throttle?: Throttle,
): Promise<Omit<Entry, 'version'>> {
  const { size, etag, kind, system } = object.info;
  const encryptionRequest =
    host.defaultEncryption(container) ??
    (object.isEncrypted ? { kind: 'AES256' as const } : undefined);
  const stored = object.storedFields && (await context.encryption.wrap(object.storedFields));
  const key = stored
    ? undefined
    : encryptionRequest && (await context.encryption.forWrite(encryptionRequest));
  const sizes = await object.partSizes?.(true);
  const parts: ObjectPart[] = [];
  async function* chunks(): AsyncIterable<Buffer> {
    let offset = 0;
    for (const length of sizes ?? [size]) {
      const md5 = sizes && createHash('md5');
      for await (const chunk of object.read(offset, length)) {
        await throttle?.(chunk.length);
        md5?.update(chunk);
        yield chunk;
      }
      if (md5) parts.push({ number: parts.length + 1, size: length, etag: md5.digest('hex') });
      offset += length;
    }
  }
  const discard = (blobs: Entry['blobs']) => context.garbage.add(undefined, blobs, { own: true });
  // A restored cloud may have too few devices for the code of a storage class.
  const code = context.coding.findCodeFor(container.policy, system);
  const limits = { ...context.settings, objectBytesMax: Number.MAX_SAFE_INTEGER };
  const isEncrypted = key !== undefined || encryptionField in (stored ?? {});
  const compresses = !isEncrypted && mayCompress(context, { container, name: object.info.name });
  const disks = chosenDisks(container, system);
  const request = {
    container,
    body: chunks(),
    length: size,
    encryption: key,
    code,
    disks,
    compresses,
  };
  const store = () => storeBody(context, limits, request, discard);
  const step = { job: 'import', bytes: Math.min(2 * size, heldBytesMax) };
  const { md5, blobs, inline } = await (throttle
    ? context.memoryBudget.step(step, store)
    : store());
  if (stored) return { info: { ...object.info, system: stored }, blobs, body: inline };
  const isMultipart = kind === 'multipart';
  const computed = isMultipart ? sizes && combinedEtag(parts) : md5;
  const isStorable = storableEtag.test(etag);
  if (object.hasMd5Etag && isStorable && computed !== undefined && computed !== etag)
    await confirmBody(object, md5).catch((error: unknown) => {
      discard(blobs);
      throw error;
    });
  const info = {
    ...object.info,
    etag: isStorable ? etag : md5,
    system: { ...system, ...key?.fields },
    ...(isMultipart && { parts: sizes ? parts : [{ number: 1, size, etag: md5 }] }),
  };
  return {
    info: key?.encryptsMetadata ? context.encryption.encryptFields(info, key.key) : info,
    blobs,
    body: inline,
  };
}

/** An ETag that differs may be random, as the ETags of MinIO with `--no-compat` are. */
async function confirmBody(object: SourceObject, md5: string): Promise<void> {
  const { name } = object.info;
  if (object.readVerified === undefined)
    throw sourceFailure(
      `The content of ${name} does not match its ETag. Repair it at the source, or set verifyEtags: false if the source's ETags are not MD5 sums`,
    );
  const verified = createHash('md5');
  for await (const chunk of object.readVerified()) verified.update(chunk);
  if (verified.digest('hex') !== md5)
    throw sourceFailure(`Two reads of ${name} differ. Check the source's disk and network`);
}
