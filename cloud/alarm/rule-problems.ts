/** Finds rules that can never be evaluated, for validation and for `pileus doctor`. */
import { isFailure, type SuspectDocument } from '#common';
import type { AlarmCore } from './core.ts';
import { conditionProblem } from './rules/events.ts';
import { type CompositeRule, type EventRule, queryIn, thresholdsIn } from './rules/rule.ts';
import type { AlarmRow } from './tables.ts';

const pageRows = 200;

export async function ruleProblem(
  core: AlarmCore,
  { type, rule }: Pick<AlarmRow, 'type' | 'rule'>,
): Promise<string | undefined> {
  if (type !== 'event') return await searchProblem(core, thresholdsIn(type, JSON.parse(rule)));
  return (JSON.parse(rule) as EventRule).query.map(conditionProblem).find(Boolean);
}

async function searchProblem(core: AlarmCore, rule: CompositeRule): Promise<string | undefined> {
  if ('and' in rule || 'or' in rule) {
    const parts = 'and' in rule ? rule.and : rule.or;
    return (await Promise.all(parts.map((part) => searchProblem(core, part)))).find(Boolean);
  }
  if (!('query' in rule)) return undefined;
  try {
    await core.readings.checkSearch({
      resourceType: rule.resource_type,
      query: queryIn(rule.query),
    });
    return undefined;
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    return `Invalid input for field/attribute rule/query: ${error.message}`;
  }
}

export async function* invalidStoredAlarms(
  core: AlarmCore,
  signal: AbortSignal,
): AsyncIterable<SuspectDocument> {
  const alarms = core.db.selectFrom('alarm').select(['id', 'name', 'type', 'rule']).orderBy('id');
  for (let after: string | undefined = ''; after !== undefined && !signal.aborted;) {
    const rows: Pick<AlarmRow, 'id' | 'name' | 'type' | 'rule'>[] = await alarms
      .where('id', '>', after)
      .limit(pageRows)
      .execute();
    for (const row of rows) {
      const cause = await ruleProblem(core, row);
      const remedy = `correct the rule: openstack alarm update --query QUERY ${row.id}`;
      if (cause !== undefined) yield { resource: `Alarm ${row.name} (${row.id})`, cause, remedy };
    }
    after = rows.at(-1)?.id;
  }
}
