/** Evaluates each threshold alarm after each of its periods. */
import { type ExpressionBuilder, sql } from 'kysely';
import { type BackgroundWork, isFailure, messageOf } from '#common';
import type { AlarmCore } from '../core.ts';
import {
  compositeTransition,
  evaluateThreshold,
  insufficientData,
  type ThresholdResult,
  thresholdTransition,
} from '../rules/evaluate.ts';
import { evaluationWindow, nextEvaluationUs } from '../rules/measure-query.ts';
import {
  metricSelectorOf,
  partsOf,
  shortestPeriod,
  type ThresholdRule,
  thresholdsIn,
} from '../rules/rule.ts';
import { isWithinTimeConstraints, type TimeConstraint } from '../rules/schedule.ts';
import type { AlarmRow, AlarmTables } from '../tables.ts';
import { changeState } from './change-state.ts';

const alarmsAtOnce = 500;
const watchLock = 'alarm-watch';
const readsAtOnce = 8;
/** The tolerated clock skew between the processes that evaluate alarms. */
const skewUsMax = 600_000_000;

export function thresholdAlarmEvaluator(core: AlarmCore): BackgroundWork {
  return {
    name: 'threshold alarms',
    step: async (signal) => {
      const due = await claimed(core);
      for (let at = 0; at < due.length && !signal.aborted; at += readsAtOnce)
        await Promise.all(due.slice(at, at + readsAtOnce).map((alarm) => tryEvaluate(core, alarm)));
      return due.length === alarmsAtOnce ? 'busy' : 'idle';
    },
  };
}

/** Claims the due alarms. Only the process that advances an alarm's next time evaluates it. */
async function claimed(core: AlarmCore): Promise<readonly AlarmRow[]> {
  const nowUs = core.nowUs();
  const isDue = (where: ExpressionBuilder<AlarmTables, 'alarm'>) =>
    where.or([
      where('next_at_us', '<=', nowUs),
      // Evaluated in the future: the clock was set back since.
      where('next_at_us', '>', nowUs + skewUsMax).and('evaluated_at_us', '>', nowUs + skewUsMax),
    ]);
  // Each project's oldest first, so that a project with many due alarms does not fill the batch.
  const ranked = core.db
    .selectFrom('alarm')
    .select('id')
    .select(sql<number>`row_number() over (partition by project_id order by next_at_us)`.as('turn'))
    .where(isDue)
    .as('ranked');
  const due = await core.db
    .selectFrom('alarm')
    .innerJoin(ranked, 'ranked.id', 'alarm.id')
    .selectAll('alarm')
    .orderBy('ranked.turn')
    .orderBy('next_at_us')
    .limit(alarmsAtOnce)
    .execute();
  if (due.length === 0) return due;
  return await core.change(async (tx) => {
    const ids = due.map(({ id }) => id);
    const left = await tx
      .selectFrom('alarm')
      .select('id')
      .where('id', 'in', ids)
      .where(isDue)
      .execute();
    const own = new Set(left.map(({ id }) => id));
    const alarms = due.filter(({ id }) => own.has(id));
    // Most alarms have the same period, so this takes few statements.
    for (const [next_at_us, some] of Map.groupBy(alarms, (one) => nextTimeOf(core, one, nowUs)))
      await tx
        .updateTable('alarm')
        .set({ evaluated_at_us: nowUs, next_at_us })
        .where(
          'id',
          'in',
          some.map(({ id }) => id),
        )
        .execute();
    return alarms;
  }, watchLock);
}

export function nextTimeOf(
  core: Pick<AlarmCore, 'settings'>,
  { type, rule, enabled }: Pick<AlarmRow, 'type' | 'rule' | 'enabled'>,
  nowUs: number,
): number | null {
  if (enabled === 0 || type === 'event') return null;
  const period = shortestPeriod(thresholdsIn(type, JSON.parse(rule)));
  return nextEvaluationUs(period, nowUs, core.settings.delayMs);
}

/** A failure does not delay other alarms. The alarm is retried after its next period. */
async function tryEvaluate(core: AlarmCore, alarm: AlarmRow): Promise<void> {
  try {
    await evaluateAlarm(core, alarm);
  } catch (error) {
    core.log.warn({ err: error, alarm: alarm.id }, `alarm evaluation failed: ${messageOf(error)}`);
  }
}

async function evaluateAlarm(core: AlarmCore, alarm: AlarmRow): Promise<void> {
  const constraints = JSON.parse(alarm.time_constraints) as readonly TimeConstraint[];
  if (!isWithinTimeConstraints(constraints, core.nowUs())) return;
  const rule = thresholdsIn(alarm.type, JSON.parse(alarm.rule));
  const results = new Map<ThresholdRule, ThresholdResult>();
  for (const part of partsOf(rule)) results.set(part, await resultOf(core, alarm.project_id, part));
  const before = { state: alarm.state, repeats: alarm.repeat_actions === 1 };
  const [only] = results.values();
  const verdict =
    alarm.type === 'composite'
      ? compositeTransition(before, rule, results)
      : only && thresholdTransition(before, only);
  if (verdict !== undefined) await core.change((tx) => changeState(core, tx, alarm, verdict));
}

async function resultOf(
  core: AlarmCore,
  projectId: string,
  rule: ThresholdRule,
): Promise<ThresholdResult> {
  try {
    const nowUs = core.nowUs() - core.settings.delayMs * 1_000;
    const values = await core.readings.read(projectId, {
      of: metricSelectorOf(rule),
      method: rule.aggregation_method,
      granularitySeconds: rule.granularity,
      ...evaluationWindow(rule, nowUs),
    });
    if (values.length === 0)
      return insufficientData(`No datapoint for granularity ${rule.granularity}`);
    return evaluateThreshold(
      rule,
      values.map(({ value }) => value),
    );
  } catch (error) {
    // The metric may be deleted or not exist yet. That is insufficient data, with a reason.
    if (isFailure(error, 'missing') || isFailure(error, 'invalid') || isFailure(error, 'denied'))
      return insufficientData(messageOf(error));
    throw error;
  }
}
