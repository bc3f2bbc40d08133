/**
 * Ties the reads of a large object to the segments that were authorized. A manifest's ETag does not
 * cover their names, the objects under a prefix, or the targets of symlinks.
 */
import { hash } from 'node:crypto';
import { Failure } from '#common';
import type { ObjectRef, StoredObject } from '#objects';
import { type AssembleOptions, openSegments } from '#objects/reading';

type Service = AssembleOptions['service'];

export interface FixedSegments {
  /** A digest of the manifest, and of the name and ETag of each object that it leads to. */
  readonly digest: string;
  /** Reads the manifest from these objects only, and fails if one of them has changed. */
  readonly options: AssembleOptions;
}

/** Opens each segment, which `options.mayRead` authorizes. */
export async function fixSegments(
  options: AssembleOptions,
  manifest: StoredObject,
): Promise<FixedSegments> {
  const etags = new Map<string, string>();
  let isFixed = false;
  const get = async (ref: ObjectRef) => {
    const stored = await options.service.objects.get(ref);
    const { etag, size } = stored.info;
    const path = `${ref.container.account}/${ref.container.name}/${ref.name}`;
    if (!isFixed && !etags.has(path)) etags.set(path, etag);
    // `openSegments` skips empty segments.
    if (size === 0 || etags.get(path) === etag) return stored;
    throw sourceChanged(ref.container.name, ref.name);
  };
  const service = { containers: listingOnce(options.service.containers), objects: { get } };
  const fixed = { ...options, service };
  for await (const _segment of openSegments(fixed, manifest));
  isFixed = true;
  return { digest: hash('sha256', JSON.stringify([manifest.info.etag, ...etags])), options: fixed };
}

/** A dynamic large object would otherwise lose a deleted segment without an error. */
function listingOnce(containers: Service['containers']): Service['containers'] {
  const pages = new Map<string, ReturnType<typeof containers.list>>();
  return {
    open: (account, name) => containers.open(account, name),
    list: (container, request) => {
      const key = JSON.stringify([container.name, request]);
      return pages.getOrInsertComputed(key, () => containers.list(container, request));
    },
  };
}

export function sourceChanged(container: string, object: string): Failure {
  const what = 'was replaced while it was being read. Retry the request';
  return new Failure('conflict', 'source-changed', `The source object ${what}`, {
    facts: { reason: `Object ${container}/${object} ${what}.` },
  });
}
