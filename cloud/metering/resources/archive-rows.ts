/** Rows of archive policies and archive policy rules. */

import { findRow } from '#core/state';
import type { Db, Tx } from '../database.ts';
import { invalid } from '../failures.ts';
import { type ArchivePolicy, keepUsOf } from '../series/archive.ts';
import type { ArchivePolicyRow } from '../tables.ts';
import { matchesMetricPattern } from './patterns.ts';

export const policyOfRow = (row: ArchivePolicyRow): ArchivePolicy => ({
  name: row.name,
  backWindow: row.back_window,
  definition: JSON.parse(row.definition) as ArchivePolicy['definition'],
  methods: JSON.parse(row.methods) as string[],
});

export async function findArchivePolicy(
  db: Db | Tx,
  name: string,
): Promise<ArchivePolicy | undefined> {
  const row = await findRow(db, 'metering_archive_policy', { name });
  return row === undefined ? undefined : policyOfRow(row);
}

export async function archivePolicies(db: Db | Tx): Promise<ReadonlyMap<string, ArchivePolicy>> {
  const rows = await db.selectFrom('metering_archive_policy').selectAll().orderBy('name').execute();
  return new Map(rows.map((row) => [row.name, policyOfRow(row)]));
}

/** A group's retention: the longest among the archive policies of its metrics. */
export async function keepUsOfGroup(db: Db, group: string): Promise<number> {
  const rows = await db
    .selectFrom('metering_archive_policy')
    .selectAll()
    .where(
      'name',
      'in',
      db
        .selectFrom('metering_metric')
        .select('archive_policy_name')
        .where('series_group', '=', group),
    )
    .execute();
  return rows.length === 0
    ? Number.POSITIVE_INFINITY
    : Math.max(...rows.map((row) => keepUsOf(policyOfRow(row))));
}

export async function policyByRule(db: Db | Tx, metricName: string | null): Promise<string> {
  const rules = await db.selectFrom('metering_archive_rule').selectAll().execute();
  const [rule] = rules
    .filter(({ metric_pattern }) => matchesMetricPattern(metric_pattern, metricName ?? ''))
    .sort((a, b) => b.metric_pattern.length - a.metric_pattern.length);
  if (rule !== undefined) return rule.archive_policy_name;
  throw invalid(
    `No archive policy name specified and no archive policy rule found matching the metric name ${metricName}`,
  );
}
