/**
 * Updates a container's row. A change of the versioning state must keep other processes from overwriting a version:
 *
 * 1. Write the new state with the next epoch. Rows of that epoch win over whatever a stale writer sends.
 * 2. Raise the container's fence, so that stale writers are refused and read the row again.
 *
 * After a crash in between, the change is not acknowledged and reaches the others when their leases expire.
 *
 * Nodes of releases 196d9d5 and 9fb59517 know neither epochs nor fences. Beside them each write of the row is followed by a wait for all leases,
 * and versioning is first *starting*: writers then reread the container and check what they replace.
 */

import type { ObjectContext } from '../context.ts';
import { nextEpoch } from '../epochs/row-epoch.ts';
import { objectFailure } from '../failures.ts';
import { decodeContainer, encodeContainer, isDeleting } from '../rows/container-row.ts';
import { containerRef } from '../rows/tables.ts';
import { isStarting, versioningOf, withStarting } from '../versions/versioning.ts';
import { believedMs } from './container-cache.ts';
import type { Container, ContainerService } from './container-service.ts';

/** Twice as long as a container is believed, so that clocks may differ by as much. */
const changeSettleMs = 3_000;
/** Each process measures by its own monotonic clock, and these go at nearly the same rate. */
export const leaseWaitMs: number = believedMs + 100;
const stepsMax = 5;

/** How other API nodes are kept from using the old row. */
type Protocol = 'sole' | 'fence' | 'wait';

type Change = Parameters<ContainerService['update']>[2];

interface Target {
  readonly account: string;
  readonly name: string;
  readonly frees?: boolean;
}

interface Step {
  readonly next: Container;
  /** Versions are to be turned on, and that was only prepared. */
  readonly isPrepared: boolean;
  readonly mustSettle: boolean;
  /** Versioning is suspended or resumed, so stale writers use compare-and-set. */
  readonly wasVersioned: boolean;
}

export async function changeContainer(
  context: ObjectContext,
  target: Target,
  change: Change,
): Promise<Container> {
  const isSole = context.sole.isActive;
  const protocol = isSole ? 'sole' : (await context.epochs.isEnabled()) ? 'fence' : 'wait';
  const { account, name } = target;
  for (let steps = 0; steps < stepsMax; steps++) {
    const step = await takeStep(context, target, change, { protocol, wasPrepared: steps > 0 });
    context.cache.forget(account, name);
    if (step.mustSettle && protocol === 'fence') await fenceWriters(context, step);
    else await announceChange(context, step.next);
    if (step.mustSettle && protocol === 'wait') await context.clock.sleep(changeSettleMs);
    if (!step.isPrepared) return step.next;
  }
  const message = 'Too many concurrent changes to the container. Retry the request';
  throw objectFailure('version-contended', message, { facts: { container: name } });
}

async function takeStep(
  context: ObjectContext,
  { account, name, frees = false }: Target,
  change: Change,
  { protocol, wasPrepared }: { readonly protocol: Protocol; readonly wasPrepared: boolean },
): Promise<Step> {
  let step: Step | undefined;
  await context.tables.update(
    containerRef(account, name),
    (present) => {
      if (present === undefined) throw containerMissing(account, name);
      const container = decodeContainer(account, present);
      const { setsVersioning = false, ...fields } = change(container);
      const wanted = { ...container, ...fields, modifiedUs: context.clock.nowUs() };
      const [before, after] = [versioningOf(container), versioningOf(wanted)];
      const isReady = protocol !== 'wait' || (wasPrepared && isStarting(container));
      const isPrepared = before === 'off' && after !== 'off' && !isReady;
      const mustSettle = after !== 'off' && (before !== after || setsVersioning);
      const isRepeat = before === after && container.epoch !== undefined;
      const changed = mustSettle && !isRepeat ? inNextState(wanted, protocol) : wanted;
      step = {
        next: isPrepared ? { ...container, system: withStarting(container.system) } : changed,
        isPrepared,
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

function inNextState(wanted: Container, protocol: Protocol): Container {
  const hasEpochs = protocol === 'fence' || wanted.epoch !== undefined;
  const next = hasEpochs ? { ...wanted, epoch: nextEpoch(wanted) } : wanted;
  // Handoff devices may still hold acknowledged writes from before versioning: settling a head would discard them.
  if (next.strictOnly !== true) return next;
  const settleMs = protocol === 'wait' ? changeSettleMs : 0;
  return { ...next, versioningSinceUs: next.modifiedUs + settleMs * 1000 };
}

/**
 * Step 2. A primary without the fence would accept a stale unversioned put, which nobody could tell from one that was acknowledged earlier. So either
 * all API nodes know of the change, or all primaries have the fence, or the leases expire.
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
