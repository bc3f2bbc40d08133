/**
 * Writes an object again under another key, as it is stored. The parts, the ETag and the ciphertext
 * stay the same, and the blobs are shared unless the target needs another layout.
 */
import { Buffer } from 'node:buffer';
import { sumOf } from '#common';
import { hasLayout, layoutFor } from '../blobs/blob-layout.ts';
import { originOf, shareBlobs, whileCopying } from '../blobs/share-blobs.ts';
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import type { Fields } from '../fields.ts';
import { isImporting } from '../import/import-service.ts';
import { checkName, liveRow } from '../live-rows.ts';
import { rewriteBlobs } from '../move-object.ts';
import type { ObjectRef, PutOutcome, WriteConditions } from '../object-service.ts';
import { regionsOf } from '../regions/bucket-regions.ts';
import { storedLengthOf } from '../rows/blob-entries.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import { objectRef } from '../rows/tables.ts';
import { findVersion } from '../versions/find-version.ts';
import { versioningOf } from '../versions/versioning.ts';
import { writeRowLocally } from '../write-row.ts';

export interface CloneObject {
  readonly source: ObjectRef;
  /** Fails `segment-changed` if the source has been written since. */
  readonly modifiedUs: number;
  readonly target: ObjectRef;
  /** The target's system fields, which must keep the encryption fields. */
  readonly systemOf: (stored: Fields) => Fields;
  readonly conditions: WriteConditions;
}

/** In any other container, another cloud may have the row, or decide the write. */
export const canClone = (container: Container): boolean =>
  !isImporting(container) && regionsOf(container) === undefined;

export async function cloneObject(
  context: ObjectContext,
  { source, modifiedUs, target, systemOf, conditions }: CloneObject,
): Promise<PutOutcome> {
  checkName(target.name);
  const { row, body } = await readRow(context, source);
  if (row.info.modifiedUs !== modifiedUs)
    throw objectFailure('segment-changed', 'The object was replaced meanwhile. Retry the request');
  const { versionId: _, ...lasting } = row.info;
  const fields = { ...lasting, name: target.name, system: systemOf(lasting.system) };
  const describe = () => ({ ...fields, modifiedUs: context.clock.latestUs() });
  const request = { ...target, conditions };
  const write = (blobs: readonly BodyBlob[]) =>
    writeRowLocally(context, request, { info: describe(), blobs }, Buffer.from(body ?? []));
  if (row.blobs.length === 0) return await write([]);
  const origin = originOf(context, source, row);
  const layout = layoutFor(context, target.container, fields.system);
  const rewrite = () =>
    context.headroom.within(sumOf(row.blobs.map(storedLengthOf)), layout, () =>
      rewriteBlobs(context, row.blobs, layout, write),
    );
  if (!row.blobs.every((blob) => hasLayout(context.blobs, blob, layout)))
    return await whileCopying(context, [origin], rewrite);
  return await shareBlobs(context, request, { sources: [origin], describe, otherwise: rewrite });
}

async function readRow(context: ObjectContext, ref: ObjectRef) {
  if (versioningOf(ref.container) !== 'off') {
    const row = await findVersion(context, { ...ref, versionId: undefined }, true);
    return { row, body: row.body };
  }
  const stored = await context.tables.get(objectRef(ref.container, ref.name), { body: true });
  return { row: liveRow(context, ref, stored), body: stored?.body };
}
