/** Finds a version of an object, and changes its fields. */
import type { Facts } from '#common';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { missing } from '../live-rows.ts';
import type { ObjectRef } from '../object-service.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { changeVersions } from './change-versions.ts';
import { NameVersions } from './name-versions.ts';
import { isUnsettled, settleHead } from './settle-head.ts';
import type { VersionChange } from './version-change.ts';
import type { VersionRow } from './version-rows.ts';
import { tooManyChanges } from './version-table.ts';

export interface VersionedRef extends ObjectRef {
  readonly versionId: string;
}

type ChosenRef = ObjectRef & { readonly versionId?: string | undefined };

const attemptsMax = 20;

/** Reads a name's head for a request that changes nothing. */
export async function readVersions(
  context: ObjectContext,
  ref: ObjectRef,
  body: boolean,
): Promise<NameVersions> {
  const versions = await NameVersions.read(context, ref, body);
  if (versions.head !== undefined && versions.head.version.kind !== 'object')
    context.unfinished.add(ref);
  if (!isUnsettled(versions)) return versions;
  await settleHead(versions);
  return await NameVersions.read(context, ref, body);
}

/** The current version by default. Fails `object-missing`, `version-missing`, `delete-marker`. */
export async function findVersion(
  context: ObjectContext,
  ref: ChosenRef,
  body: boolean,
): Promise<VersionRow> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const versions = await readVersions(context, ref, body);
    const row = ref.versionId === undefined ? undefined : await versions.find(ref.versionId);
    // The `null` version may have been replaced by another since the head was read.
    if (ref.versionId === 'null' && row === undefined && !(await versions.isUnchanged())) continue;
    return await objectOf(versions, ref, row);
  }
  throw tooManyChanges({ ref });
}

async function objectOf(
  versions: NameVersions,
  ref: ChosenRef,
  row: VersionRow | undefined,
): Promise<VersionRow> {
  const { versionId, name } = ref;
  if (versionId === undefined) {
    if (versions.head !== undefined && versions.live !== undefined) return versions.head;
    const top = await versions.top();
    if (versions.head === undefined && top?.version.kind === 'object')
      versions.context.unfinished.add(ref);
    if (top?.version.kind !== 'marker') throw missing(ref);
    throw missing(ref, { deleteMarker: true, versionId: top.info.versionId });
  }
  if (row === undefined) throw versionMissing({ ...ref, versionId });
  if (row.version.kind === 'object') return row;
  const { versionId: id, modifiedUs } = row.info;
  throw deleteMarkerRequested({ object: name, versionId: id, deleteMarker: true, modifiedUs });
}

export function deleteMarkerRequested(facts: Facts): Error {
  const message = 'The object version is a delete marker. Request another version';
  return objectFailure('delete-marker', message, { facts });
}

export function versionMissing(ref: VersionedRef): Error {
  return objectFailure('version-missing', 'Object version not found. Check the version ID', {
    facts: { object: ref.name, version: ref.versionId },
  });
}

/** `decide` may run again, and throws to refuse. */
export function changeVersion(
  context: ObjectContext,
  ref: ChosenRef & Pick<VersionChange, 'override'> & { readonly frees: boolean },
  decide: (present: ObjectRow, isCurrent: boolean) => ObjectRow,
): Promise<void> {
  return changeVersions<void>(context, ref, async (versions, top) => {
    const chosen = ref.versionId === undefined ? undefined : await versions.find(ref.versionId);
    const row = await objectOf(versions, ref, chosen);
    const isTop = row.version.order === top?.version.order;
    const next = { ...decide(row, isTop), version: row.version, body: row.body };
    const change = isTop ? { top: next } : { top, revised: { before: row, after: next } };
    return { answer: undefined, change: { ...change, frees: ref.frees, override: ref.override } };
  });
}
