/** What a Swift large object consists of at one moment. */
import { isFailure } from '#common';
import {
  type ContainerName,
  dynamicPrefixOf,
  isDynamic,
  isManifest,
  type ObjectService,
  openSegments,
  type StoredObject,
  splitSegmentName,
} from '#objects';

export interface ObjectName {
  readonly bucket: ContainerName;
  readonly name: string;
}

export interface Part extends ObjectName {
  /** The time of the object's current version. Absent for a symlink. */
  readonly modifiedUs?: number;
}

export interface LargeObjectState {
  /**
   * The segments, and last the object itself. Empty if the object is gone, or needs a customer's
   * key.
   */
  readonly parts: readonly Part[];
  /** Every object whose name has this prefix is a segment. */
  readonly prefix?: ObjectName;
}

/**
 * Undefined if the object was replaced while it was read, so that its segments may have been
 * deleted.
 */
export async function findState(
  objects: ObjectService,
  object: ObjectName,
): Promise<LargeObjectState | undefined> {
  const stored = await findObject(objects, object);
  if (stored === undefined) return { parts: [] };
  const { info } = stored;
  const { account } = object.bucket;
  const segments = isManifest(info) ? await segmentsOf(objects, account, stored) : [];
  if ((await findObject(objects, object))?.info.modifiedUs !== info.modifiedUs) return undefined;
  return {
    parts: [...(segments ?? []), { ...object, modifiedUs: info.modifiedUs }],
    ...(segments && isDynamic(info) && { prefix: nameOf({ account, ...dynamicPrefixOf(info) }) }),
  };
}

/**
 * For an object that the cloud itself cannot assemble, returns the segments before the first bad
 * segment. Undefined if such an object is a dynamic large object, whose prefix may cover all
 * objects of a large bucket.
 */
async function segmentsOf(service: ObjectService, account: string, manifest: StoredObject) {
  const parts: Part[] = [];
  try {
    for await (const one of openSegments({ service, account, mayRead: () => {} }, manifest)) {
      const own = nameOf({ account, ...splitSegmentName(one.name) });
      if (one.at !== undefined) parts.push(own);
      parts.push({ ...(one.at ? nameOf(one.at) : own), modifiedUs: one.stored.info.modifiedUs });
    }
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.facts.segmentsMax !== undefined) return undefined;
    const isBroken = ['segment-changed', 'row-malformed'].includes(error.code);
    if (!isBroken && error.kind !== 'missing' && error.kind !== 'invalid') throw error;
    if (isDynamic(manifest.info)) return undefined;
  }
  return parts;
}

const nameOf = (at: Record<'account' | 'container' | 'object', string>): ObjectName => ({
  bucket: { account: at.account, name: at.container },
  name: at.object,
});

async function findObject({ containers, objects }: ObjectService, { bucket, name }: ObjectName) {
  try {
    return await objects.get({
      container: await containers.open(bucket.account, bucket.name),
      name,
    });
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.kind === 'missing' || error.code === 'encryption-key-needed') return undefined;
    throw error;
  }
}
