/**
 * Makes a write use the container's settings at commit time, because a long upload may have started
 * before versioning was enabled.
 *
 * `isPresent` is checked whenever the write takes a row version. It is false after a higher fence,
 * for a row of a later epoch, and `containerLeaseMs` after the container was read. The write is
 * then decided again or, if it has finished, rereads the container before it is acknowledged.
 *
 * A write that is slower than the lease, as during a resharding under load, would start again for
 * ever. If its container proves unchanged, its lease is therefore renewed while it is repeated.
 */
import { Failure, messageOf } from '#common';
import type { Version } from '#wire';
import type { ObjectContext } from '../context.ts';
import { isOutdatedBy } from '../epochs/row-epoch.ts';
import { isRefusal } from '../failures.ts';
import { decodeContainer, encodeContainer, isDeleting } from '../rows/container-row.ts';
import { containerRef } from '../rows/tables.ts';
import { isStarting, versioningOf } from '../versions/versioning.ts';
import { type CachedContainer, type CacheReadStart, containerLeaseMs } from './container-cache.ts';
import type { Container } from './container-service.ts';
import { refuseInternal } from './internal-container.ts';
import {
  containerDeletedError,
  containerTriesMax,
  containerUnstableError,
  fetchContainer,
  fetchSuccessor,
  hasSameSettings,
  isSameState,
  leasedContainer,
} from './read-container.ts';

interface Target {
  readonly container: Container;
  /** The write may go to a container that has replaced the opened container under its name. */
  readonly followsName?: boolean;
  /** As in `readInContainer`. */
  readonly needsVersions?: boolean;
  /** As in `ObjectRef`. */
  readonly isOwner?: boolean | undefined;
}

export interface CurrentContainer {
  readonly container: Container;
  /** False if the container may have changed, in which case the write is decided again. */
  readonly isPresent: (version?: Version) => boolean;
  /** Rereads the container to extend its lease. Restarts the write if it has changed. */
  readonly renew: () => Promise<void>;
}

interface Leased extends CurrentContainer {
  /** Takes over the lease of a later read, if that read found the container unchanged. */
  readonly extend: (read: CachedContainer) => void;
}

const renewalMs = containerLeaseMs / 6;
/** How long a write is repeated for a container that does not change. */
const slowMsMax = 20_000;

/** Restarts a write. It never reaches callers. */
class ContainerChanged extends Error {}

/** Thrown by a write that finds its container stale. */
export function containerChanged(): Error {
  return new ContainerChanged("The container's settings changed. Retry the request");
}

export async function withCurrentContainer<T>(
  context: ObjectContext,
  target: Target,
  write: (present: CurrentContainer) => Promise<T>,
): Promise<T> {
  let found = remembered(context, target) ?? (await find(context, target));
  /** Since when the write is being repeated although its container has not changed. */
  let slowSinceMs: number | undefined;
  for (let tries = 1; tries <= containerTriesMax; tries++) {
    const { container } = found;
    if (target.isOwner !== true) refuseInternal(container);
    let written: T;
    try {
      written = await (slowSinceMs === undefined ? write(found) : renewing(context, found, write));
    } catch (error) {
      const isChanged = error instanceof ContainerChanged;
      if (!isChanged && (!isRefusal(error) || found.isPresent())) throw error;
      found = await find(context, target);
      if (!isChanged && isSameState(found.container, container)) throw error;
      const nowMs = context.clock.monotonicMs();
      slowSinceMs = isUnchanged(found.container, container) ? (slowSinceMs ?? nowMs) : undefined;
      const isLast = tries === containerTriesMax;
      if (slowSinceMs !== undefined && (isLast || nowMs - slowSinceMs > slowMsMax))
        throw tooSlow(container);
      continue;
    }
    if (context.sole.isActive || found.isPresent()) return written;
    // The write may have been visible in the deleted container, so it is not repeated.
    if ((await find(context, target)).container.id === container.id) return written;
    break;
  }
  throw containerUnstableError(target.container);
}

/** Repeats a write while its lease is renewed in the background. */
async function renewing<T>(
  context: ObjectContext,
  leased: Leased,
  write: (present: CurrentContainer) => Promise<T>,
): Promise<T> {
  const { clock, cache, log } = context;
  const { account, name } = leased.container;
  let isOver = false;
  const renew = async () => {
    try {
      // Concurrent writes share their reads through the cache.
      const cached = cache.entryOf(account, name, renewalMs);
      const read = cached ?? (await fetchContainer(context, leased.container));
      if (read !== undefined && !('deleting' in read && read.deleting)) leased.extend(read);
    } catch (error) {
      // The lease then expires, and the write gets the failure from its own read.
      log.info({ container: name, reason: messageOf(error) }, "cannot renew a container's lease");
    }
    if (!isOver) timer = clock.after(renewalMs, renew);
  };
  let timer = clock.after(renewalMs, renew);
  try {
    return await write(leased);
  } finally {
    isOver = true;
    timer.cancel();
  }
}

/** Two changes can have the same time, so the settings are compared too. */
const isUnchanged = (a: Container, b: Container): boolean =>
  a.modifiedUs === b.modifiedUs && isSameState(a, b) && hasSameSettings(a, b);

function tooSlow({ name }: Container): Failure {
  const message = `The devices answer too slowly to confirm the container's settings within ${containerLeaseMs} ms. Retry later, and check \`pileus status\``;
  return new Failure('unreachable', 'no-quorum', message, { facts: { container: name } });
}

function remembered(context: ObjectContext, target: Target): Leased | undefined {
  const { id } = target.container;
  const known = leasedContainer(context, target.container);
  if (known?.container.id !== id || isStarting(known.container)) return undefined;
  if (target.needsVersions && !context.sole.isActive && versioningOf(known.container) === 'off')
    return undefined;
  return present(context, known.container, known.readStart);
}

async function find(context: ObjectContext, { container, followsName }: Target): Promise<Leased> {
  const fetched = await (followsName ? fetchSuccessor : fetchContainer)(context, container);
  if (fetched === undefined || (!followsName && fetched.container.id !== container.id))
    throw containerDeletedError(container);
  if (fetched.deleting) await setDeletionMark(context, fetched.container, false);
  return present(context, fetched.container, fetched.readStart);
}

/** Sets or clears the deletion mark in the container's row. */
export async function setDeletionMark(
  context: ObjectContext,
  expected: Container,
  deleting: boolean,
): Promise<{ readonly container: Container; readonly version: Version | undefined }> {
  const { account, name } = expected;
  let container = expected;
  const { version } = await context.tables.update(
    containerRef(account, name),
    (row) => {
      if (row === undefined) throw containerDeletedError(expected);
      container = decodeContainer(account, row);
      if (container.id !== expected.id) throw containerDeletedError(expected);
      return isDeleting(row) === deleting ? 'keep' : encodeContainer(container, deleting);
    },
    { frees: true },
  );
  return { container, version };
}

function present(context: ObjectContext, container: Container, readStart: CacheReadStart): Leased {
  const { cache, sole } = context;
  let renewed: CurrentContainer | undefined;
  return {
    container,
    isPresent: (version) =>
      renewed?.isPresent(version) ??
      (!isOutdatedBy(container, version) &&
        !cache.hasChanged(container, readStart) &&
        (sole.isActive || cache.ageMs(readStart) <= containerLeaseMs)),
    renew: async () => {
      const now = await find(context, { container });
      if (!isUnchanged(now.container, container)) throw containerChanged();
      renewed = now;
    },
    extend: (read) => {
      if (isUnchanged(read.container, container))
        renewed = present(context, read.container, read.readStart);
    },
  };
}
