/** Versions as they are stored: encrypted bodies stay encrypted, and manifests stay manifests. */
import { hash } from 'node:crypto';
import { assert, giveBack } from '#common';
import type { Container, ObjectContext, ObjectRef } from '#objects';
import {
  borrowedField,
  decodeObjectRow,
  encodeObjectRow,
  NameVersions,
  type ObjectRow,
  readBlobs,
  stampFields,
  type VersionRow,
  withActiveExpiry,
} from '#objects/for-replicator';
import { noVersion } from '#wire';
import type { ByteRange } from './repository/file-store.ts';

export interface OpenVersion {
  readonly row: VersionRow;
  read(range: ByteRange): Promise<Buffer>;
}

/** Blobs never change, and an inline body changes only with its time. An ETag proves nothing. */
export function contentOf({ id }: Container, { blobs, info, version }: VersionRow): string {
  const identity =
    blobs.length > 0
      ? blobs.map((blob) => [blob.id, blob.length])
      : [id, info.name, version.order, info.etag, info.modifiedUs];
  return hash('sha256', JSON.stringify([info.size, identity])).slice(0, 24);
}

/** The data key is unwrapped, so that any cloud can restore the version. */
export async function encodeVersion({ encryption }: ObjectContext, row: VersionRow) {
  const info = withActiveExpiry(row);
  const fields = Object.entries(info.system).filter(
    ([name]) => name !== borrowedField && !stampFields.includes(name),
  );
  const system = await encryption.unwrap(Object.fromEntries(fields));
  const { order, isNull, kind, foreignId } = row.version;
  const version = { order, isNull, kind, foreignId };
  const kept = { info: { ...info, system }, blobs: [], version, past: row.past };
  return encodeObjectRow(kept).toString('base64');
}

export const storedRowOf = (name: string, row: string) => ({
  sort: name,
  meta: Buffer.from(row, 'base64'),
  version: noVersion,
  bytes: 0,
  bodyLength: 0,
});

export const decodeVersion = (name: string, row: string): ObjectRow =>
  decodeObjectRow(storedRowOf(name, row));

/** Reads the row again, and keeps its blobs while `use` runs. Undefined if `pick` finds none. */
export async function withVersion<T>(
  context: ObjectContext,
  ref: ObjectRef & { pick(versions: NameVersions): Promise<VersionRow | undefined> },
  use: (version: OpenVersion) => Promise<T>,
): Promise<T | undefined> {
  const versions = await NameVersions.read(context, ref, true);
  const row = await ref.pick(versions);
  if (row === undefined) return undefined;
  const { blobs, body } = row;
  const read = async ({ offset, length }: ByteRange) => {
    const bytes = Buffer.allocUnsafe(length);
    let filled = blobs.length === 0 ? (body?.copy(bytes, 0, offset, offset + length) ?? 0) : 0;
    const range = { offset, length, openedMs: versions.readMs };
    for await (const chunk of readBlobs(context, blobs, range)) {
      filled += chunk.copy(bytes, filled);
      giveBack(chunk);
    }
    assert(filled === length, 'a version has as many bytes as its row says');
    return bytes;
  };
  const release = context.reads.begin(blobs, versions.readMs);
  return await use({ row, read }).finally(release);
}
