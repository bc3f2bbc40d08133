import type { Container } from './containers/container-service.ts';
import { objectFailure } from './failures.ts';
import type { Fields } from './fields.ts';
import type { ReadableObjects, StoredObject } from './object-service.ts';

/** `container/object`. */
export const linkTargetField = 'symlink-target';
/** Set only if the target is in another account. */
export const linkAccountField = 'symlink-target-account';
/** Set only for a static link. */
export const linkEtagField = 'symlink-target-etag';
export const linkBytesField = 'symlink-target-bytes';

export interface ObjectAddress {
  readonly account: string;
  readonly container: string;
  readonly object: string;
}

export interface FollowOptions {
  readonly service: ReadableObjects;
  /** Throws when the caller may not read objects of the container. */
  readonly mayRead: (container: Container, object: string) => void | Promise<void>;
  /** The longest chain of links that is followed. By default Swift's limit. */
  readonly hopsMax?: number | undefined;
  /** The ETag that the final target must have. */
  readonly etag?: string;
  /** Called with each target before it is read. */
  readonly onHop?: (target: ObjectAddress) => void;
  /** By default all links are followed. The target of a static link is fixed by its ETag. */
  readonly follows?: 'static' | 'none';
}

export interface FollowedObject {
  readonly stored: StoredObject;
  /** The final target. Undefined if no link was followed. */
  readonly at: ObjectAddress | undefined;
}

/** A link's target. `account` is the link's own account. */
export function linkTarget(system: Fields, account: string): ObjectAddress | undefined {
  const target = system[linkTargetField];
  if (target === undefined) return undefined;
  const cut = target.indexOf('/');
  return {
    account: system[linkAccountField] ?? account,
    container: target.slice(0, cut),
    object: target.slice(cut + 1),
  };
}

/** Resolves `stored`, an object of `account`, if it is a symlink. */
export async function followLinks(
  options: FollowOptions,
  stored: StoredObject,
  account: string,
): Promise<FollowedObject> {
  const { hopsMax = 2, follows } = options;
  let current = stored;
  let at: ObjectAddress | undefined;
  let expectedEtag = options.etag;
  for (let hops = 0; ; hops++) {
    const { system, etag } = current.info;
    const target = linkTarget(system, at?.account ?? account);
    const linkEtag = system[linkEtagField];
    const isKept = follows === 'none' || (follows === 'static' && linkEtag === undefined);
    const ends = target === undefined || isKept;
    checkEtag(expectedEtag, ends ? etag : (linkEtag ?? etag), at);
    if (ends) return { stored: current, at };
    if (hops >= hopsMax) {
      const message = 'Too many levels of symlinks. Link to the target directly';
      throw objectFailure('link-too-long', message, { facts: { max: hopsMax } });
    }
    expectedEtag = linkEtag;
    options.onHop?.(target);
    at = target;
    current = await openTarget(options, target);
  }
}

function checkEtag(
  expectedEtag: string | undefined,
  etag: string,
  at: ObjectAddress | undefined,
): void {
  if (expectedEtag === undefined || expectedEtag === etag) return;
  const message = 'The target of the static symlink has changed. Create the link again';
  throw objectFailure('link-changed', message, { facts: { etag, wanted: expectedEtag, ...at } });
}

async function openTarget(options: FollowOptions, target: ObjectAddress): Promise<StoredObject> {
  const { containers, objects } = options.service;
  const container = await containers.open(target.account, target.container);
  await options.mayRead(container, target.object);
  return await objects.get({ container, name: target.object });
}
