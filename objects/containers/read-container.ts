/** Reads that detect when another API node has changed, deleted or recreated their container. */
import { isDeepStrictEqual } from 'node:util';
import { isFailure, messageOf } from '#common';
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { decodeContainer, isDeleting } from '../rows/container-row.ts';
import { containerRef } from '../rows/tables.ts';
import { versioningField, versioningOf } from '../versions/versioning.ts';
import {
  type CachedContainer,
  containerLeaseMs,
  type FetchedContainer,
} from './container-cache.ts';
import type { Container } from './container-service.ts';

export const containerTriesMax = 20;

/** Reads the container's row and caches it. */
export function fetchContainer(
  context: ObjectContext,
  { account, name }: Pick<Container, 'account' | 'name'>,
): Promise<FetchedContainer | undefined> {
  return context.cache.reads.run(`${account}/${name}`, () =>
    fetchAlone(context, { account, name }),
  );
}

async function fetchAlone(
  { cache, tables, shardMaps }: ObjectContext,
  { account, name }: Pick<Container, 'account' | 'name'>,
): Promise<FetchedContainer | undefined> {
  const readStart = cache.beginRead();
  const row = await tables.get(containerRef(account, name));
  if (row === undefined) return undefined;
  const known = cache.findDecoded(account, name, row.version);
  const container = known ?? decodeContainer(account, row);
  const deleting = known === undefined && isDeleting(row);
  shardMaps.learn(container, readStart);
  // A crashed deletion's mark must not hide the container, so it is returned but not cached. The
  // next write or deletion resolves the mark.
  if (!deleting) cache.remember(container, readStart, row.version);
  return { container, readStart, deleting };
}

/** Renews a busy container's lease early, or all requests would read the row at its expiry. */
export function leasedContainer(
  context: ObjectContext,
  { account, name }: Container,
): CachedContainer | undefined {
  const { cache, log } = context;
  const entry = cache.entryOf(account, name, containerLeaseMs);
  if (entry !== undefined && cache.isDueForRenewal(entry))
    // The lease then expires, and requests get the failure from their own reads.
    fetchContainer(context, entry.container).catch((error: unknown) =>
      log.info({ container: name, reason: messageOf(error) }, 'cannot refresh a cached container'),
    );
  return entry;
}

/**
 * Repeats `read` if its container was stale. Set `needsVersions` if `read` may rely on versioning
 * being off without contacting a device.
 */
export function readInContainer<T>(
  context: ObjectContext,
  opened: Container,
  read: (container: Container) => Promise<T>,
  needsVersions = false,
): Promise<T> {
  return context.sole.isActive
    ? read(opened)
    : readBesideOthers(context, opened, read, needsVersions);
}

async function readBesideOthers<T>(
  context: ObjectContext,
  opened: Container,
  read: (container: Container) => Promise<T>,
  needsVersions: boolean,
): Promise<T> {
  const { cache } = context;
  const known = leasedContainer(context, opened);
  const isUsable =
    known?.container.id === opened.id &&
    !(needsVersions && versioningOf(known.container) === 'off');
  let current = isUsable ? known : await fetchSuccessor(context, opened);
  for (let tries = 0; tries < containerTriesMax; tries++) {
    const { container, readStart } = current;
    const reading = read(container);
    try {
      const result = await reading;
      if (!cache.hasChanged(container, readStart)) return result;
    } catch (error) {
      if (!isFailure(error) || !cache.hasChanged(container, readStart)) throw error;
    }
    current = await fetchSuccessor(context, opened);
    if (isSameState(current.container, container)) return await reading;
  }
  throw containerUnstableError(opened);
}

export function isSameState(a: Container, b: Container): boolean {
  return (
    a.id === b.id && a.epoch === b.epoch && a.system[versioningField] === b.system[versioningField]
  );
}

const settingsOf = ({ policy, metadata, system }: Container) => [
  policy,
  { ...metadata },
  { ...system },
];

export const hasSameSettings = (a: Container, b: Container): boolean =>
  isDeepStrictEqual(settingsOf(a), settingsOf(b));

/** The container that now has the opened container's name. Fails if the request cannot use it. */
export async function fetchSuccessor(
  context: ObjectContext,
  opened: Container,
): Promise<FetchedContainer> {
  const fetched = await fetchContainer(context, opened);
  if (fetched?.container.id === opened.id) return fetched;
  if (fetched === undefined || context.sole.isActive || !context.cache.mayHaveBeenStale(opened))
    throw containerDeletedError(opened);
  // The deleted container's settings authorized the request and chose its defaults.
  if (hasSameSettings(fetched.container, opened)) return fetched;
  const message =
    'The container was deleted and created again with other settings. Retry the request';
  throw objectFailure('version-contended', message, { facts: { container: opened.name } });
}

export function containerDeletedError({ name }: Container): Error {
  const message = 'The container was deleted during the request. Create it again';
  return objectFailure('container-missing', message, { facts: { container: name } });
}

export function containerUnstableError({ name }: Container): Error {
  const message = "The container's settings kept changing during the request. Retry the request";
  return objectFailure('version-contended', message, { facts: { container: name } });
}
