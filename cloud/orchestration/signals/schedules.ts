/**
 * Background work for scaling groups: runs scheduled policies and deletes drained members.
 *
 * Each pass reads all policies, and caches a schedule until its policy's row changes. If scheduled
 * times were missed, only the latest one of each policy is run.
 */
import { LRUCache } from 'lru-cache';
import { type BackgroundWork, isFailure, isInFuture, messageOf } from '#common';
import { upToEntries } from '#common/memory/cache-limit';
import { findRow } from '#core/state';
import type { StackCore } from '../core.ts';
import { openResource } from '../resource-runtime/state.ts';
import { findStack, viewOf } from '../stack-model/view.ts';
import {
  autoScalingGroup,
  drainingIn,
  type Schedule,
  scalingPolicy,
  scheduleOf,
} from '../types/heat/scaling.ts';
import type { SignalTarget } from './caller.ts';
import { propertiesOf, removeDrainedMembers, scaleOnSchedule } from './scale.ts';

const knownMax = 10_000;

interface Known {
  /** Changes whenever the policy's row does. */
  readonly stamp: string;
  readonly schedule: Schedule | undefined;
  /** Scheduled times up to this one have been handled. */
  readonly doneMs: number;
}

interface Due {
  readonly id: string;
  readonly stackId: string;
  readonly timeMs: number;
}

export function scheduleWork(core: StackCore): BackgroundWork {
  const known = new LRUCache<string, Known>(upToEntries(knownMax));
  return {
    name: 'scaling-schedules',
    step: async (signal) => {
      if (await core.operations.restore.holdsDeletions()) return 'idle';
      const due: Due[] = [];
      for (const { id, stack_id: stackId, updated_at_us } of await policies(core)) {
        const stamp = String(updated_at_us);
        let one = known.get(id);
        if (one?.stamp !== stamp) {
          // Scheduled times before the policy's last update are skipped.
          const doneMs = Number(updated_at_us) / 1_000;
          one = { stamp, schedule: await scheduleIn(core, id), doneMs };
          known.set(id, one);
        }
        const nowMs = core.nowUs() / 1_000;
        if (isInFuture(core.clock, one.doneMs * 1_000)) {
          one = { ...one, doneMs: nowMs };
          known.set(id, one);
        }
        const timeMs = one.schedule?.last(nowMs);
        if (timeMs !== undefined && timeMs > one.doneMs) due.push({ id, stackId, timeMs });
      }
      for (const one of due.sort((a, b) => a.timeMs - b.timeMs)) {
        if (signal.aborted) break;
        const before = known.get(one.id);
        if ((await act(core, one)) && before !== undefined)
          known.set(one.id, { ...before, doneMs: one.timeMs });
      }
      await removeAllDrained(core);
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

/** A group's data changes without any other column changing, so every row is decrypted. */
async function removeAllDrained(core: StackCore): Promise<void> {
  const nowMs = core.nowUs() / 1_000;
  for (const row of await settled(core, autoScalingGroup.name).selectAll().execute()) {
    const { names, untilMs } = drainingIn(openResource(core.sealer, row).state.data);
    if (names.length === 0 || untilMs > nowMs) continue;
    await withResource(core, row.stack_id, row.id, (target) =>
      removeDrainedMembers(core, target, nowMs),
    );
  }
}

async function withResource<T>(
  core: StackCore,
  stackId: string,
  id: string,
  work: (target: SignalTarget) => Promise<T>,
): Promise<T | undefined> {
  const stack = await findStack(core, stackId);
  const view = stack && (await viewOf(core, stack));
  const resource = view?.records.find((one) => one.id === id);
  return view === undefined || resource === undefined ? undefined : await work({ view, resource });
}

async function scheduleIn(core: StackCore, id: string): Promise<Schedule | undefined> {
  const row = await findRow(core.db, 'stack_resource', { id });
  return row && scheduleOf(propertiesOf(openResource(core.sealer, row)));
}

/** Returns false if this scheduled time must be retried. */
async function act(core: StackCore, { id, stackId, timeMs }: Due): Promise<boolean> {
  try {
    const isDone = await withResource(core, stackId, id, (target) =>
      scaleOnSchedule(core, target, timeMs),
    );
    return isDone ?? true;
  } catch (error) {
    core.log.warn({ err: error, policy: id }, `scheduled scaling failed: ${messageOf(error)}`);
    return !isFailure(error, 'busy') && !isFailure(error, 'unreachable');
  }
}
