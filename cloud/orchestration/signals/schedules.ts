/**
 * What scaling groups do at a time, and not by a signal: policies act by their schedules, and members go some time after they have left the list.
 *
 * Each look reads the policies that there are; what a schedule says is remembered as long as the policy's row is the same. A time that passed while nobody looked
 * is made up for, the last one of each policy.
 */
import { LRUCache } from 'lru-cache';
import { findRow } from '#cloud/state';
import { type BackgroundWork, isFailure, messageOf } from '#common';
import type { StackCore } from '../core.ts';
import { openResource } from '../stack-resources/state.ts';
import { findStack, viewOf } from '../stacks/view.ts';
import {
  autoScalingGroup,
  leavingIn,
  type Schedule,
  scalingPolicy,
  scheduleOf,
} from '../types/heat/scaling.ts';
import type { Signalled } from './caller.ts';
import { dismiss, propertiesOf, scaleOnTime } from './scale.ts';

const knownMax = 10_000;

interface Known {
  /** Of the policy's row. */
  readonly stamp: string;
  readonly schedule: Schedule | undefined;
  /** Up to here all is seen to. */
  readonly doneMs: number;
}

interface Due {
  readonly id: string;
  readonly stackId: string;
  readonly timeMs: number;
}

export function scheduleWork(core: StackCore): BackgroundWork {
  const known = new LRUCache<string, Known>({ max: knownMax });
  return {
    name: 'scaling-schedules',
    step: async (signal) => {
      if (await core.operations.restore.holdsDeletions()) return 'idle';
      const due: Due[] = [];
      for (const { id, stack_id: stackId, updated_at_us } of await policies(core)) {
        const stamp = String(updated_at_us);
        let one = known.get(id);
        if (one?.stamp !== stamp) {
          // What lay before the policy was as it is now is no time of it.
          const doneMs = Number(updated_at_us) / 1_000;
          one = { stamp, schedule: await scheduleIn(core, id), doneMs };
          known.set(id, one);
        }
        const timeMs = one.schedule?.last(core.nowUs() / 1_000);
        if (timeMs !== undefined && timeMs > one.doneMs) due.push({ id, stackId, timeMs });
      }
      for (const one of due.sort((a, b) => a.timeMs - b.timeMs)) {
        if (signal.aborted) break;
        const before = known.get(one.id);
        if ((await act(core, one)) && before !== undefined)
          known.set(one.id, { ...before, doneMs: one.timeMs });
      }
      await dismissAll(core);
      return 'idle';
    },
  };
}

const settled = (core: StackCore, type: string) =>
  core.db
    .selectFrom('stack_resource')
    .where('stands_for', '=', type)
    .where('is_current', '=', 1)
    .where('status', '=', 'COMPLETE');

const policies = (core: StackCore) =>
  settled(core, scalingPolicy.name).select(['id', 'stack_id', 'updated_at_us']).execute();

/** What a group keeps changes without its row saying so, so each is opened. */
async function dismissAll(core: StackCore): Promise<void> {
  const nowMs = core.nowUs() / 1_000;
  for (const row of await settled(core, autoScalingGroup.name).selectAll().execute()) {
    const { names, untilMs } = leavingIn(openResource(core.sealer, row).state.data);
    if (names.length === 0 || untilMs > nowMs) continue;
    await withThing(core, row.stack_id, row.id, (found) => dismiss(core, found, nowMs));
  }
}

/** Nothing happens when it has gone meanwhile. */
async function withThing<T>(
  core: StackCore,
  stackId: string,
  id: string,
  work: (found: Signalled) => Promise<T>,
): Promise<T | undefined> {
  const stack = await findStack(core, stackId);
  const view = stack && (await viewOf(core, stack));
  const thing = view?.things.find((one) => one.id === id);
  return view === undefined || thing === undefined ? undefined : await work({ view, thing });
}

async function scheduleIn(core: StackCore, id: string): Promise<Schedule | undefined> {
  const row = await findRow(core.db, 'stack_resource', { id });
  return row && scheduleOf(propertiesOf(openResource(core.sealer, row)));
}

/** Whether this time is over and done with. */
async function act(core: StackCore, { id, stackId, timeMs }: Due): Promise<boolean> {
  try {
    const isDone = await withThing(core, stackId, id, (found) => scaleOnTime(core, found, timeMs));
    return isDone ?? true;
  } catch (error) {
    core.log.warn({ err: error, policy: id }, `scheduled scaling failed: ${messageOf(error)}`);
    return !isFailure(error, 'busy') && !isFailure(error, 'unreachable');
  }
}
