/**
 * Updates a container's row. Enabling versioning must keep other processes from overwriting a version:
 *
 * 1. Mark the container as *starting*. Writers then reread it and check what they replace.
 * 2. When all cached copies of the old row have expired, enable versioning.
 * 3. When all cached copies of step 1 have expired, acknowledge.
 *
 * A crash in between leaves an unversioned container whose writes cost an extra read. Suspending and resuming need only the last step.
 */

import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import { decodeContainer, encodeContainer, isDeleting } from '../rows/container-row.ts';
import { containerRef } from '../rows/tables.ts';
import { isStarting, versioningOf, withStarting } from '../versions/versioning.ts';
import type { Container, ContainerService } from './container-service.ts';

/** Twice as long as a container is believed, so that clocks may differ by as much. */
export const changeSettleMs = 3_000;
const stepsMax = 5;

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
}

export async function changeContainer(
  context: ObjectContext,
  target: Target,
  change: Change,
): Promise<Container> {
  const { account, name } = target;
  let wasPrepared = context.sole.isActive;
  for (let steps = 0; steps < stepsMax; steps++) {
    const step = await takeStep(context, target, change, wasPrepared);
    context.cache.forget(account, name);
    if (step.mustSettle && !context.sole.isActive)
      await context.clock.sleep(context.changeSettleMs);
    if (!step.isPrepared) return step.next;
    wasPrepared = true;
  }
  const message = 'Too many concurrent changes to the container. Retry the request';
  throw objectFailure('version-contended', message, { facts: { container: name } });
}

async function takeStep(
  context: ObjectContext,
  { account, name, frees = false }: Target,
  change: Change,
  wasPrepared: boolean,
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
      const isReady = wasPrepared && (context.sole.isActive || isStarting(container));
      const isPrepared = before === 'off' && after !== 'off' && !isReady;
      const mustSettle = after !== 'off' && (before !== after || setsVersioning);
      const changed = mustSettle ? withVersioningSince(context, wanted) : wanted;
      step = {
        next: isPrepared ? { ...container, system: withStarting(container.system) } : changed,
        isPrepared,
        mustSettle,
      };
      return encodeContainer(step.next, isDeleting(present));
    },
    { frees },
  );
  if (step === undefined) throw containerMissing(account, name);
  return step;
}

/** Not where handoff devices may still hold acknowledged writes from before versioning: settling a head would discard them. */
function withVersioningSince(context: ObjectContext, next: Container): Container {
  if (next.strictOnly !== true) return next;
  const settleMs = context.sole.isActive ? 0 : context.changeSettleMs;
  return { ...next, versioningSinceUs: next.modifiedUs + settleMs * 1000 };
}

export function containerMissing(account: string, name: string): Error {
  return objectFailure('container-missing', 'Container not found. Check its name', {
    facts: { account, container: name },
  });
}
