/** Rows and references as tuples, which cross threads without their field names. */
import { epochOf, inEpoch, type Version } from '#wire';
import type { RowMove, RowRef, StoredRow } from '../tables.ts';

export type PackedRef = readonly [
  table: string,
  partition: string,
  sort: string,
  epoch: number | undefined,
  fenceScope: string | undefined,
  fenceEpoch: number,
  passage?: RowMove,
];

export type PackedVersion = readonly [timeUs: number, coordinator: number, epoch: number];

export type PackedRow = readonly [
  version: PackedVersion,
  meta: Buffer,
  bytes: number,
  bodyLength: number,
  body: Buffer | undefined,
];

export function packRef({ table, partition, sort, epoch, fence, passage }: RowRef): PackedRef {
  const packed = [table, partition, sort, epoch, fence?.scope, fence?.epoch ?? 0] as const;
  return passage === undefined ? packed : [...packed, passage];
}

export function unpackRef(ref: PackedRef): RowRef {
  const fence = ref[4] === undefined ? undefined : { scope: ref[4], epoch: ref[5] };
  const plain = { table: ref[0], partition: ref[1], sort: ref[2], fence, epoch: ref[3] };
  return ref[6] === undefined ? plain : { ...plain, passage: ref[6] };
}

export function packVersion(version: Version): PackedVersion {
  return [version.timeUs, version.coordinator, epochOf(version)];
}

export function unpackVersion(version: PackedVersion): Version {
  return inEpoch({ timeUs: version[0], coordinator: version[1] }, version[2]);
}

export function packRow(row: StoredRow | undefined): PackedRow | undefined {
  return row && [packVersion(row.version), row.meta, row.bytes, row.bodyLength, row.body];
}

export function unpackRow({ sort }: RowRef, row: PackedRow | undefined): StoredRow | undefined {
  if (row === undefined) return undefined;
  const [version, meta, bytes, bodyLength, body] = row;
  if (body === undefined) return { sort, version: unpackVersion(version), meta, bytes, bodyLength };
  return { sort, version: unpackVersion(version), meta, bytes, bodyLength, body };
}
