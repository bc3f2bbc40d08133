/** The actions that all nested stack types share: revise the nested stack, and wait for it. */

import { Failure } from '#common';
import { resourcesMax } from '../../template/definition.ts';
import { limitExceeded, spendOn } from '../../template/meter.ts';
import { at } from '../../template/value.ts';
import type { Value } from '../../template/value-types.ts';
import { actionFailure } from '../entity.ts';
import {
  done,
  type NestedStack,
  type Progress,
  type Resource,
  type ResourceType,
  waiting,
} from '../type.ts';

/** Creates or updates the nested stack, and waits. `step` numbers the changes of one action. */
export async function convergeNested(
  resource: Resource,
  spec: NestedStack | (() => NestedStack),
  step = 0,
): Promise<Progress> {
  // Earlier releases stored `true` instead of a step.
  const requested = at(resource.progress, 'asked');
  if (requested !== step && !(requested === true && step === 0)) {
    await resource.nested.ensure(typeof spec === 'function' ? spec() : spec);
    return waiting({ physicalId: resource.id, progress: { asked: step } });
  }
  return await nestedProgress(resource);
}

export function spendOnMembers(member: Value, count: number): void {
  if (count > resourcesMax)
    throw limitExceeded(`Maximum resources per stack exceeded (${resourcesMax}).`);
  spendOn(member, Math.max(1, count || 0));
}

export async function nestedProgress(resource: Resource): Promise<Progress> {
  const state = await resource.nested.state();
  if (state === undefined) throw nestedStackMissing();
  if (state.failure !== undefined) throw actionFailure('nested-failed', state.failure);
  return state.settled ? done({ physicalId: resource.id }) : waiting({ physicalId: resource.id });
}

async function remove(resource: Resource): Promise<Progress> {
  const state = await resource.nested.state();
  if (state === undefined) return done();
  if (at(resource.progress, 'asked') === undefined) {
    await resource.nested.remove();
    return waiting({ progress: { asked: true } });
  }
  if (state.failure !== undefined) throw actionFailure('nested-failed', state.failure);
  return waiting();
}

async function visit(resource: Resource, action: string): Promise<Progress> {
  if (at(resource.progress, 'asked') !== undefined) return await nestedProgress(resource);
  await resource.nested.visit(action);
  return waiting({ progress: { asked: true } });
}

export const nestedStackActions = (converge: (resource: Resource) => Promise<Progress>) =>
  ({
    create: converge,
    update: converge,
    adopt: converge,
    remove,
    visit,
    // Each resource of the nested stack restores itself.
    restored: { properties: (properties) => properties },
  }) satisfies Partial<ResourceType>;

export const nestedStackMissing = (): Failure =>
  new Failure(
    'missing',
    'resource-gone',
    'The nested stack no longer exists. Mark its resource unhealthy and update the parent stack',
    { worded: true },
  );
