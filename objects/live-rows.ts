/** Validates object names, and interprets rows as live, absent or expired objects. */

import type { Facts } from '#common';
import type { StoredRow } from '#quorum';
import type { ObjectContext } from './context.ts';
import { objectFailure } from './failures.ts';
import { noFields } from './fields.ts';
import { isRestoreId, originOf } from './import/origin.ts';
import type { ObjectFields, ObjectInfo, ObjectKind, ObjectRef } from './object-service.ts';
import { decodeForReading } from './rows/decoded-rows.ts';
import { holdsObject, type ObjectRow } from './rows/object-row.ts';
import { isLocked } from './versions/version-lock.ts';

export const defaultContentType = 'application/octet-stream';
const nameBytesMax = 1024;

export function checkName(name: string): void {
  // A UTF-16 unit takes at most three bytes, so most names need no byte count.
  const short = name.length * 3 <= nameBytesMax || Buffer.byteLength(name) <= nameBytesMax;
  if (name.length > 0 && short && !name.includes('\0') && name.isWellFormed()) return;
  const facts = { length: name.length };
  throw objectFailure('name-invalid', 'Invalid object name. Check its length and characters', {
    facts,
  });
}

export function missing(ref: ObjectRef, more: Facts = {}): Error {
  const facts = { container: ref.container.name, object: ref.name, ...more };
  return objectFailure('object-missing', 'Object not found. Check its name', { facts });
}

export function isExpired(context: ObjectContext, info: ObjectInfo): boolean {
  if (info.deleteAtS === undefined || info.deleteAtS * 1_000_000 > context.clock.earliestUs())
    return false;
  return !(isRestoreId(originOf(info)?.importId ?? '') && context.holdsExpiry?.() === true);
}

/**
 * Expiry makes a version noncurrent, but removes the `null` version unless that version is locked.
 */
export function isRemovedByExpiry(context: ObjectContext, info: ObjectInfo): boolean {
  const isNull = (info.versionId ?? 'null') === 'null';
  return isNull && isExpired(context, info) && !isLocked(info, context.clock);
}

/** Undefined for a missing row, a delete marker or an expired object. */
export function findLive(
  context: ObjectContext,
  row: StoredRow | undefined,
): ObjectRow | undefined {
  if (row === undefined || !holdsObject(row)) return undefined;
  const decoded = decodeForReading(row);
  return isExpired(context, decoded.info) ? undefined : decoded;
}

export function liveRow(
  context: ObjectContext,
  ref: ObjectRef,
  row: StoredRow | undefined,
): ObjectRow {
  const live = findLive(context, row);
  if (live === undefined) throw missing(ref);
  return live;
}

export function infoOf(
  name: string,
  body: { readonly size: number; readonly etag: string; readonly kind: ObjectKind },
  fields: ObjectFields,
  modifiedUs: number,
): ObjectInfo {
  return {
    name,
    kind: body.kind,
    size: body.size,
    etag: body.etag,
    contentType: fields.contentType ?? defaultContentType,
    modifiedUs,
    metadata: fields.metadata ?? noFields,
    headers: fields.headers ?? noFields,
    system: fields.system ?? noFields,
    checksums: fields.checksums ?? noFields,
    ...(fields.deleteAtS === undefined ? {} : { deleteAtS: fields.deleteAtS }),
  };
}
