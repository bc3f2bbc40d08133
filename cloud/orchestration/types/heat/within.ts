/** How a resource that is a stack itself is made, changed and removed: the stack within is asked for, and waited for. */

import { Failure } from '#common';
import { resourcesMax } from '../../template/definition.ts';
import { limitExceeded, spendOn } from '../../template/meter.ts';
import { at, type Value } from '../../template/value.ts';
import {
  done,
  type NestedStack,
  type Progress,
  type Resource,
  type ResourceType,
  waiting,
} from '../type.ts';

/** Creates or changes the stack within, and waits for it. `step` tells apart several changes of one action. */
export async function settle(
  thing: Resource,
  wanted: NestedStack | (() => NestedStack),
  step = 0,
): Promise<Progress> {
  // True is what one of an earlier release has asked for.
  const asked = at(thing.progress, 'asked');
  if (asked !== step && !(asked === true && step === 0)) {
    await thing.nested.ensure(typeof wanted === 'function' ? wanted() : wanted);
    return waiting({ physicalId: thing.id, progress: { asked: step } });
  }
  return await settled(thing);
}

/** Pays for the template of a group before it is written. */
export function spendOnMembers(member: Value, count: number): void {
  if (count > resourcesMax)
    throw limitExceeded(`Maximum resources per stack exceeded (${resourcesMax}).`);
  spendOn(member, Math.max(1, count || 0));
}

export async function settled(thing: Resource): Promise<Progress> {
  const state = await thing.nested.state();
  if (state === undefined)
    throw new Failure(
      'missing',
      'resource-gone',
      'The nested stack no longer exists. Mark its resource unhealthy and update the parent stack',
      {
        worded: true,
      },
    );
  if (state.failure !== undefined)
    throw new Failure('invalid', 'nested-failed', state.failure, { worded: true });
  return state.settled ? done({ physicalId: thing.id }) : waiting({ physicalId: thing.id });
}

async function remove(thing: Resource): Promise<Progress> {
  const state = await thing.nested.state();
  if (state === undefined) return done();
  if (at(thing.progress, 'asked') === undefined) {
    await thing.nested.remove();
    return waiting({ progress: { asked: true } });
  }
  if (state.failure !== undefined)
    throw new Failure('invalid', 'nested-failed', state.failure, { worded: true });
  return waiting();
}

async function visit(thing: Resource, action: string): Promise<Progress> {
  if (at(thing.progress, 'asked') !== undefined) return await settled(thing);
  await thing.nested.visit(action);
  return waiting({ progress: { asked: true } });
}

/** What all such types have in common. */
export const stackActs = (settle_: (thing: Resource) => Promise<Progress>) =>
  ({
    create: settle_,
    update: settle_,
    adopt: settle_,
    remove,
    visit,
    // Its resources go back, each by itself.
    restored: { properties: (properties) => properties },
  }) satisfies Partial<ResourceType>;
