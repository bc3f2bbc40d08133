/** Evaluates event alarms. Each event counts once, in the transaction that moves the cursor. */

import { type BackgroundWork, isFailure, Pacer } from '#common';
import type { CloudEvent } from '#core/journal';
import type { AlarmCore, Tx } from '../core.ts';
import { eventView, matchesEventRule } from '../rules/events.ts';
import type { EventRule } from '../rules/rule.ts';
import { isWithinTimeConstraints, type TimeConstraint } from '../rules/schedule.ts';
import type { AlarmRow } from '../tables.ts';
import { changeState } from './change-state.ts';

const eventsAtOnce = 200;
/** Limits state changes and actions per transaction, because it blocks other writers. */
const writesAtOnce = 500;
const feed = 1;
/** Held while starting or stopping to follow the feed. */
export const feedLock = 'alarm-feed';

export function eventAlarmEvaluator(core: AlarmCore): BackgroundWork {
  return {
    name: 'event alarms',
    step: async () => {
      const row = await core.db.selectFrom('alarm_feed').select('cursor').executeTakeFirst();
      if (row === undefined) return 'idle';
      const events = await core.events.list({ after: row.cursor, limit: eventsAtOnce });
      if (events.length === 0) return 'idle';
      await new EventPass(core, row.cursor).run(events);
      return events.length === eventsAtOnce ? 'busy' : 'idle';
    },
  };
}

export async function followFeed(tx: Tx, cursor: string): Promise<void> {
  await tx
    .insertInto('alarm_feed')
    .values({ id: feed, cursor })
    .onConflict((conflict) => conflict.column('id').doNothing())
    .execute();
}

interface Hit {
  /** The row as it was before the event. */
  readonly alarm: AlarmRow;
  readonly event: CloudEvent;
}

/** Matches events outside any transaction, which can take long, and then records the hits. */
class EventPass {
  private readonly core: AlarmCore;
  private cursor: string;
  /** Projects that have reached their limit of pending actions. */
  private readonly flooded = new Set<string>();

  constructor(core: AlarmCore, cursor: string) {
    this.core = core;
    this.cursor = cursor;
  }

  async run(events: readonly CloudEvent[]): Promise<void> {
    const byProject = await this.alarmsFor(events);
    const pacer = new Pacer(this.core.clock);
    let hits: Hit[] = [];
    let writes = 0;
    for (const event of events) {
      const alarms = byProject.get(event.projectId ?? '') ?? [];
      for (const [at, alarm] of alarms.entries()) {
        await pacer.pause();
        if (!this.mayAct(alarm) || !isHitNow(this.core, alarm, event)) continue;
        hits.push({ alarm, event });
        writes += 1 + (JSON.parse(alarm.alarm_actions) as readonly string[]).length;
        alarms[at] = { ...alarm, state: 'alarm' };
      }
      if (writes < writesAtOnce && event !== events.at(-1)) continue;
      if (!(await this.record(hits, event.cursor))) return;
      [hits, writes] = [[], 0];
    }
  }

  private async alarmsFor(events: readonly CloudEvent[]): Promise<Map<string, AlarmRow[]>> {
    const projects = [...new Set(events.flatMap(({ projectId }) => projectId ?? []))];
    if (projects.length === 0) return new Map();
    const alarms = await waitingIn(this.core.db)
      .selectAll()
      .where('project_id', 'in', projects)
      .execute();
    return Map.groupBy(alarms, ({ project_id: projectId }) => projectId);
  }

  private mayAct({ state, repeat_actions, alarm_actions, project_id }: AlarmRow): boolean {
    if (state !== 'alarm') return true;
    return repeat_actions === 1 && alarm_actions !== '[]' && !this.flooded.has(project_id);
  }

  /** Returns false if another process has moved the cursor, or no event alarm remains. */
  private async record(hits: readonly Hit[], cursor: string): Promise<boolean> {
    const goesOn = await this.core.change(async (tx) => {
      const { numUpdatedRows } = await tx
        .updateTable('alarm_feed')
        .set({ cursor })
        .where('cursor', '=', this.cursor)
        .executeTakeFirstOrThrow();
      if (numUpdatedRows === 0n) return false;
      for (const hit of hits) if (this.mayAct(hit.alarm)) await this.raise(tx, hit);
      if ((await waitingIn(tx).select('id').limit(1).executeTakeFirst()) !== undefined) return true;
      await tx.deleteFrom('alarm_feed').execute();
      return false;
    }, feedLock);
    this.cursor = cursor;
    return goesOn;
  }

  /** Drops actions over a project's limit: waiting would stop the feed for every project. */
  private async raise(tx: Tx, { alarm, event }: Hit): Promise<void> {
    const { query } = JSON.parse(alarm.rule) as EventRule;
    try {
      await changeState(this.core, tx, alarm, {
        state: 'alarm',
        reason: `Event <id=${event.id},event_type=${event.type}> hits the query <query=${JSON.stringify(query)}>.`,
        data: { type: 'event', event: eventView(event) },
      });
    } catch (error) {
      if (!isFailure(error) || error.code !== 'too-many-operations') throw error;
      const { id, project_id: project } = alarm;
      if (!this.flooded.has(project))
        this.core.log.warn({ alarm: id, project }, 'alarm actions dropped: too many are waiting');
      this.flooded.add(project);
    }
  }
}

const waitingIn = (db: AlarmCore['db']) =>
  db.selectFrom('alarm').where('type', '=', 'event').where('enabled', '=', 1);

function isHitNow(core: AlarmCore, alarm: AlarmRow, event: CloudEvent): boolean {
  // Alarms emit events themselves, which must not trigger alarms.
  if (event.type.startsWith('alarm.')) return false;
  if (!matchesEventRule(JSON.parse(alarm.rule) as EventRule, event)) return false;
  return isWithinTimeConstraints(
    JSON.parse(alarm.time_constraints) as readonly TimeConstraint[],
    core.nowUs(),
  );
}
