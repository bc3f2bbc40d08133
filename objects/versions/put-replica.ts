/**
 * Stores a version that S3 replication sends from another cloud, under the ID that it has there.
 * Both clouds then order their versions alike, and a repetition adds nothing.
 */
import { farAheadUs } from '#common';
import { checkConditions } from '../conditions.ts';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import type { DeleteOutcome, PutOutcome } from '../object-service.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { isOrder, orderTimeUs, publicVersionId } from '../rows/version-block.ts';
import { changeVersions, discardVersion } from './change-versions.ts';
import { isImported } from './history.ts';
import { insertVersion } from './insert-version.ts';
import type { NameVersions } from './name-versions.ts';
import type { NewVersion } from './put-version.ts';
import { type Entry, entryWithoutBody, type VersionRow } from './version-rows.ts';

/** A replica's own version ID, so that the field has no effect on a copy. */
export const replicaField = 'replica';
/** In a write or an upload, never in a version: the version ID at the source. */
export const replicaOfField = 'replica-of';

export async function putReplica(
  context: ObjectContext,
  request: NewVersion,
  row: ObjectRow,
  body: Buffer,
): Promise<PutOutcome> {
  const { [replicaOfField]: sourceId = '', ...system } = row.info.system;
  const { entry, replaced } = await insert(context, request, sourceId, (order) => ({
    ...row,
    info: { ...row.info, versionId: order, system: { ...system, [replicaField]: order } },
    version: { order, isNull: false, kind: 'object' },
    body,
  }));
  return { info: entry.info, replaced };
}

export async function putReplicaMarker(
  context: ObjectContext,
  request: NewVersion,
  sourceId: string,
): Promise<DeleteOutcome> {
  const { entry, replaced } = await insert(context, request, sourceId, (order) =>
    entryWithoutBody(
      request.name,
      { order, isNull: false, kind: 'marker' },
      { [replicaField]: order },
    ),
  );
  return { existed: replaced, versionId: publicVersionId(entry.version), deleteMarker: true };
}

interface Inserted {
  readonly entry: Entry;
  readonly replaced: boolean;
  /** The entry that the request sent, if the version already existed. The caller discards it. */
  readonly repeated?: Entry;
}

async function insert(
  context: ObjectContext,
  request: NewVersion,
  sourceId: string,
  entryAt: (order: string) => Entry,
): Promise<Inserted> {
  // A date far in the future would become the time of all later versions of the key.
  const keepsId =
    isOrder(sourceId) && orderTimeUs(sourceId) <= context.clock.latestUs() + farAheadUs;
  let order = keepsId ? sourceId : undefined;
  const inserted = await changeVersions<Inserted>(context, request, async (versions, top) => {
    order ??= await versions.nextOrder();
    const add = entryAt(order);
    const present = await findReplica(versions, order);
    if (present !== undefined) {
      if (present.version.kind !== add.version.kind || present.info.etag !== add.info.etag)
        throw versionTaken(request.name, order);
      return { answer: { entry: present, replaced: false, repeated: add } };
    }
    if (request.conditions !== undefined) checkConditions(request.conditions, versions.live);
    const change = await insertVersion(versions, top, { add });
    const replaced = versions.live !== undefined && change?.inserted === undefined;
    return change && { answer: { entry: add, replaced }, change: { ...change, under: request } };
  });
  if (inserted.repeated !== undefined) discardVersion(context, request, inserted.repeated);
  return inserted;
}

/** The entry at this order, or an imported version that has it as its ID. */
export async function findReplica(
  versions: NameVersions,
  order: string,
): Promise<VersionRow | undefined> {
  const top = await versions.top();
  // A replica that is newer than a local top entry must become current, which no imported version
  // can.
  const searches = top && (isImported(top.version.order) || top.version.order < order);
  return (await versions.at(order)) ?? (searches ? await versions.find(order) : undefined);
}

const versionTaken = (name: string, order: string) =>
  objectFailure(
    'version-taken',
    `Version ${order} of ${name} exists with other content. Delete it to accept the replica`,
  );
