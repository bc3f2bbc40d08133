/** Reads in a container that is being imported. */
import { isFailure, messageOf } from '#common';
import { isExpired, missing } from '../live-rows.ts';
import type { ObjectInfo, ObjectRef, StoredObject } from '../object-service.ts';
import { deleteMarkerRequested } from '../versions/find-version.ts';
import { tooManyChanges } from '../versions/version-table.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { ActiveImport } from './active-import.ts';
import { copyNow, findUncopied, readLocal, type UncopiedVersion } from './find-uncopied.ts';
import { type SourceObject, sourceFailureCode } from './import-service.ts';
import { findAtSource } from './source-keys.ts';

/** A larger object is streamed from the source, and left to the background copy. */
const storedOnReadBytesMax = 4 * 2 ** 20;
const attemptsMax = 20;

export interface ReadThroughRequest<T> {
  readonly name: string;
  readonly versionId: string | undefined;
  readonly stores: boolean;
  readonly local: () => Promise<T>;
  readonly remote: (object: StoredObject, isStored: boolean) => Promise<T> | T;
}

export async function readThrough<T>(
  active: ActiveImport,
  read: ReadThroughRequest<T>,
): Promise<T> {
  const ref = { container: active.container, name: read.name };
  let stores = read.stores && read.versionId === undefined;
  let vanished: string | undefined;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const local = await readLocal(active, read.name);
    const uncopied = await findUncopied(active, local, read.versionId);
    if (uncopied === undefined || uncopied.version.order === vanished) {
      try {
        return await read.local();
      } catch (error) {
        // Deleting the local version may have uncovered one at the source.
        if (!isFailure(error, 'missing') || (await local.isUnchanged())) throw error;
        continue;
      }
    }
    if (uncopied.version.isDeleteMarker) throw markerFailure(ref, uncopied, read.versionId);
    const object = await findAtSource(active, uncopied.version);
    if (object === undefined) vanished = uncopied.version.order;
    else if (stores && object.info.size <= storedOnReadBytesMax) {
      stores = false;
      await tryToStore(active, uncopied, object);
    } else {
      const info = await infoOf(active, uncopied, object);
      const isStored = object.storedFields !== undefined;
      const isDue = isStored && read.versionId === undefined && isExpired(active.context, info);
      if (isDue && active.context.holdsExpiry?.() !== true) throw missing(ref);
      return await read.remote({ info, inline: undefined, read: object.read }, isStored);
    }
  }
  throw tooManyChanges({ ref });
}

/** A full cluster still serves the object from the source. */
async function tryToStore(
  active: ActiveImport,
  uncopied: UncopiedVersion,
  sourceObject: SourceObject,
): Promise<void> {
  try {
    await copyNow(active, uncopied, { through: uncopied.version.versionId, found: sourceObject });
  } catch (error) {
    if (!isFailure(error) || error.code === sourceFailureCode) throw error;
    const facts = {
      container: active.container.name,
      object: uncopied.name,
      reason: messageOf(error),
    };
    active.context.log.info(facts, 'serving an object from the import source without storing it');
  }
}

async function infoOf(
  { container, context }: ActiveImport,
  { version }: UncopiedVersion,
  object: SourceObject,
): Promise<ObjectInfo> {
  const sizes = await object.partSizes?.(false);
  return {
    ...object.info,
    ...(object.storedFields && { system: await context.encryption.wrap(object.storedFields) }),
    ...(sizes && { parts: sizes.map((size, at) => ({ number: at + 1, size, etag: '' })) }),
    ...(versioningOf(container) !== 'off' && { versionId: version.versionId }),
  };
}

function markerFailure(
  ref: ObjectRef,
  { version }: UncopiedVersion,
  requestedId: string | undefined,
): Error {
  const facts = {
    deleteMarker: true,
    versionId: version.versionId,
    modifiedUs: version.modifiedUs,
  };
  if (requestedId === undefined) return missing(ref, facts);
  return deleteMarkerRequested(facts);
}
