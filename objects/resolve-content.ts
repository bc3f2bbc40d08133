/** What a read of an object returns. Every API, copy and image resolves its content here. */
import { type AssembledObject, assemble } from './large-objects.ts';
import type { StoredObject } from './object-service.ts';
import { type FollowedObject, type FollowOptions, followLinks } from './symlinks.ts';

export interface Content extends FollowedObject {
  /** The segments of a manifest, or else the bytes of `stored`. It may list a container. */
  assemble(): Promise<AssembledObject>;
}

/**
 * Follows the symlinks from `stored`, which the caller may read, to an object or a manifest.
 * `mayRead` is asked about each target and each segment.
 */
export async function resolveContent(
  options: FollowOptions,
  stored: StoredObject,
  account: string,
): Promise<Content> {
  const { stored: found, at } = await followLinks(options, stored, account);
  const { service, mayRead } = options;
  return {
    stored: found,
    at,
    assemble: () => assemble({ service, mayRead, account: at?.account ?? account }, found),
  };
}
