/**
 * Updates a container's row. A change of the versioning state must keep other processes from
 * overwriting a version:
 *
 * 1. Write the new state with the next epoch. Rows of that epoch win over whatever a stale writer
 *    sends.
 * 2. Raise the container's fence, so that stale writers are refused and read the row again.
 *
 * After a crash in between, the change is not acknowledged and reaches the other processes when
 * their leases expire.
 */

import { isFailure } from '#common';
import type { ObjectContext } from '../context.ts';
import { nextEpoch } from '../epochs/row-epoch.ts';
import { objectFailure } from '../failures.ts';
import { type Fields, noFields } from '../fields.ts';
import { decodeContainer, encodeContainer, isDeleting } from '../rows/container-row.ts';
import { containerRef, objectTable } from '../rows/tables.ts';
import { versioningOf } from '../versions/versioning.ts';
import { checkBucketChange } from './check-bucket-change.ts';
import { containerLeaseMs } from './container-cache.ts';
import type { Container, ContainerService } from './container-service.ts';
import { indexDuties } from './index-duties.ts';
import { internalField, isInternal, refuseInternal } from './internal-container.ts';

/** The margin covers the drift between the monotonic clocks of processes. */
export const leaseWaitMs: number = containerLeaseMs + 100;

type Update = Parameters<ContainerService['update']>;

interface Step {
  readonly next: Container;
  /** The rules that need no new entry in the work index. */
  readonly indexed: Fields;
  readonly mustSettle: boolean;
  /** Versioning is suspended or resumed, so stale writers use compare-and-set. */
  readonly wasVersioned: boolean;
}

/** Versioning starts, and a first version would replace a write that reads do not see yet. */
class HandoffsUnchecked extends Error {}

export async function changeContainer(
  context: ObjectContext,
  ...update: Update
): Promise<Container> {
  const isSole = context.sole.isActive;
  const step = await writeRow(context, update, isSole).catch(async (error: unknown) => {
    if (!(error instanceof HandoffsUnchecked)) throw error;
    await context.tables.checkHandoffs(objectTable, update[0].id);
    return await writeRow(context, update, isSole, true);
  });
  context.cache.forget(step.next.account, step.next.name);
  if (step.mustSettle && !isSole) await fenceWriters(context, step);
  else await announceChange(context, step.next);
  await indexDuties(context, step.next, step.indexed);
  return step.next;
}

export async function makeInternal(context: ObjectContext, container: Container): Promise<void> {
  if (isInternal(container)) return;
  const mark = ({ system }: Container) => ({ system: { ...system, [internalField]: '1' } });
  try {
    await context.sole.within(() => changeContainer(context, container, mark, { frees: true }));
  } catch (error) {
    // Another process has just made the same change.
    if (!isFailure(error) || error.code !== 'container-internal') throw error;
  }
}

async function writeRow(
  context: ObjectContext,
  [{ account, name, id }, change, { frees = false, isOwner } = {}]: Update,
  isSole: boolean,
  isChecked = false,
): Promise<Step> {
  let step: Step | undefined;
  await context.tables.update(
    containerRef(account, name),
    (present) => {
      const container = present && decodeContainer(account, present);
      if (present === undefined || container?.id !== id) {
        context.cache.forget(account, name);
        throw containerMissing(account, name);
      }
      if (!isOwner) refuseInternal(container);
      const { setsVersioning = false, isBinding, isAdopted, ...fields } = change(container);
      const changed = { ...container, ...fields, modifiedUs: context.clock.latestUs() };
      if (!isAdopted) checkBucketChange(name, container.system, changed.system);
      const [before, after] = [versioningOf(container), versioningOf(changed)];
      if (before === 'off' && after !== 'off' && container.strictOnly !== true && !isChecked)
        throw new HandoffsUnchecked();
      const mustSettle = after !== 'off' && (before !== after || setsVersioning);
      const isRepeat = before === after && container.epoch !== undefined;
      step = {
        next: mustSettle && !isRepeat ? inNextState(changed, isSole) : changed,
        // A request may repeat an earlier request that failed after it had written the row.
        indexed: isBinding ? noFields : container.system,
        mustSettle,
        wasVersioned: before !== 'off' && before !== after,
      };
      return encodeContainer(step.next, isDeleting(present));
    },
    { frees },
  );
  if (step === undefined) throw containerMissing(account, name);
  return step;
}

function inNextState(changed: Container, isSole: boolean): Container {
  const hasEpochs = !isSole || changed.epoch !== undefined;
  const next = hasEpochs ? { ...changed, epoch: nextEpoch(changed) } : changed;
  // Handoff devices may hold acknowledged writes from before versioning, which settling a head
  // would discard.
  return next.strictOnly === true ? { ...next, versioningSinceUs: next.modifiedUs } : next;
}

/**
 * Step 2. A primary without the fence would accept a stale unversioned put, which looks like a put
 * that was acknowledged earlier. So this waits until all API nodes are notified, all primaries have
 * the fence, or the leases expire.
 */
async function fenceWriters(context: ObjectContext, { next, wasVersioned }: Step): Promise<void> {
  const expired = Promise.withResolvers<void>();
  const timer = context.clock.after(leaseWaitMs, expired.resolve);
  try {
    const { isComplete } = await context.fences.raise(next.id);
    if ((await announceChange(context, next)) || wasVersioned) return;
    if (!(await Promise.race([isComplete, expired.promise]))) await expired.promise;
  } finally {
    timer.cancel();
  }
}

export function announceChange(
  { invalidations, fences }: ObjectContext,
  { account, name, id }: Container,
): Promise<boolean> {
  return invalidations.announce({
    account,
    container: { name, id, fenceEpoch: fences.of(id).epoch },
  });
}

export function containerMissing(account: string, name: string): Error {
  return objectFailure('container-missing', 'Container not found. Check its name', {
    facts: { account, container: name },
  });
}
