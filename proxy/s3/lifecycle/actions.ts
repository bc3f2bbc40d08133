/** Lifecycle actions. A listing may be stale, so each is decided again, atomically. */

import { isFailure } from '#common';
import {
  type Container,
  type DeletionCandidate,
  type ObjectInfo,
  regionsOf,
  ruleNoLongerApplies,
  storageClassField,
} from '#objects';
import { deletionOf } from '../../request-log/deletions.ts';
import { lifecycleDocument } from '../config/lifecycle.ts';
import { replicationDocument } from '../config/replication.ts';
import { BacklogFull } from '../notify/notifier.ts';
import { replicationStatus } from '../replication/status.ts';
import type { LifecycleContext } from './context.ts';

export interface LifecycleCandidate {
  /** The bucket as it was when its rules were read. */
  readonly container: Container;
  readonly name: string;
  /** Absent for the current version. */
  readonly versionId?: string;
}

export function hasSameRules(read: Container, now: Container): boolean {
  const { field } = lifecycleDocument;
  return read.id === now.id && read.system[field] === now.system[field];
}

/** The object was changed, deleted or locked meanwhile. The next round checks it again. */
export function isConcurrentChange(error: unknown): boolean {
  return isFailure(error) && ['missing', 'conflict', 'denied'].includes(error.kind);
}

/** A failure of another region must not hold up the rules of other buckets. */
export function mayBeOfOtherRegion(container: Container, error: unknown): boolean {
  if (regionsOf(container) === undefined || !isFailure(error)) return false;
  return error.kind !== 'closed' && error.kind !== 'bug';
}

/** Other keys have other notification rules, and other handoff devices. */
const isOfOneKey = (error: unknown): boolean =>
  error instanceof BacklogFull || (isFailure(error) && error.facts.handoff === true);

/** Deleting the replication configuration releases the versions that have failed. */
function awaitsReplication(details: DeletionCandidate): boolean {
  if (details.container.system[replicationDocument.field] === undefined) return false;
  const status = replicationStatus(details.container, details);
  return status === 'PENDING' || status === 'FAILED';
}

/** False when the expiry is no longer due. */
export async function expire(
  { objects, notifier, requests, skipped }: LifecycleContext,
  { container, name, ...version }: LifecycleCandidate,
  isDue: (details: DeletionCandidate) => boolean,
  newerCountedMax = 0,
): Promise<boolean> {
  const onlyIf = (details: DeletionCandidate) =>
    hasSameRules(container, details.container) && isDue(details) && !awaitsReplication(details);
  try {
    const subject = { by: 'lifecycle', container, key: name, ...version } as const;
    const outcome = await notifier.deleting(subject, 'LifecycleExpiration', () =>
      objects.objects.delete({ container, name }, { onlyIf, newerCountedMax, ...version }),
    );
    const deletion = deletionOf({ container, name }, version.versionId, outcome);
    const where = { account: container.account, bucket: container.name, object: name };
    if (outcome.existed || deletion)
      requests?.addExpiry({ action: 'DeleteObject', ...where, deletion });
    return true;
  } catch (error) {
    if (isConcurrentChange(error)) return false;
    if (!isOfOneKey(error) && !mayBeOfOtherRegion(container, error)) throw error;
    skipped(`${container.name}/${name}`, error);
    return false;
  }
}

/** A transition needs space, so its failure must not block later deletions. */
export async function transition(
  context: LifecycleContext,
  { container, name, ...version }: LifecycleCandidate,
  classFor: (info: ObjectInfo) => string | undefined,
): Promise<void> {
  const change = (present: ObjectInfo) => {
    const to = classFor(present);
    if (to === undefined) throw ruleNoLongerApplies();
    return { ...present, system: { ...present.system, [storageClassField]: to } };
  };
  const move = () =>
    context.objects.objects.move({ container, name }, change, { keepModified: true, ...version });
  const subject = { by: 'lifecycle', container, key: name } as const;
  try {
    await context.transitions.within(() =>
      version.versionId === undefined
        ? context.notifier.updating(subject, 'LifecycleTransition', move)
        : move(),
    );
  } catch (error) {
    if (!isFailure(error) || error.kind === 'closed' || error.kind === 'bug') throw error;
    if (
      !isConcurrentChange(error) ||
      error.code === 'policy-unavailable' ||
      error.code === 'blob-missing'
    )
      context.skipped(`${container.name}/${name}`, error);
  }
}
