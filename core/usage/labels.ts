/** The latest labels of each resource. They group reports, and never affect a price. */
import type { Kysely, Transaction } from 'kysely';
import { type AnyTransaction, deleteRows, tablesOf } from '#core/state';
import type { UsageTables } from './migrations.ts';
import type { UsageSpan } from './reading.ts';
import type { UsedResource } from './spans.ts';

export type Labels = Readonly<Record<string, string>>;

export async function labelUsage(
  transaction: AnyTransaction,
  { kind, id, projectId }: UsedResource,
  labels: Labels,
): Promise<void> {
  const rows = Object.entries(labels).map(([name, value]) => ({
    kind,
    resource_id: id,
    project_id: projectId,
    name,
    value,
  }));
  if (rows.length === 0) return;
  await tablesOf<UsageTables>(transaction)
    .insertInto('usage_label')
    .values(rows)
    .onConflict((conflict) =>
      conflict.columns(['kind', 'resource_id', 'name']).doUpdateSet((row) => ({
        project_id: row.ref('excluded.project_id'),
        value: row.ref('excluded.value'),
      })),
    )
    .execute();
}

export async function relabelUsage(
  transaction: AnyTransaction,
  resource: UsedResource,
  labels: Labels,
): Promise<void> {
  const tx: Transaction<UsageTables> = tablesOf(transaction);
  await deleteRows(tx, 'usage_label', { kind: resource.kind, resource_id: resource.id });
  await labelUsage(transaction, resource, labels);
}

const namesMax = 1_000;

export async function labelNames(
  db: Kysely<unknown>,
  projectId: string | undefined,
): Promise<readonly string[]> {
  const labels = db.$extendTables<UsageTables>().selectFrom('usage_label').select('name');
  const rows = await (projectId === undefined ? labels : labels.where('project_id', '=', projectId))
    .distinct()
    .orderBy('name')
    .limit(namesMax)
    .execute();
  return rows.map(({ name }) => name);
}

const idsAtOnce = 500;

export type Labelled = UsageSpan & { readonly labels: Labels };

export async function withLabels(
  db: Kysely<unknown>,
  spans: readonly UsageSpan[],
  only?: string,
): Promise<readonly Labelled[]> {
  const ids = [...new Set(spans.map(({ resourceId }) => resourceId))];
  const byResource = new Map<string, Record<string, string>>();
  for (let at = 0; at < ids.length; at += idsAtOnce) {
    const some = db
      .$extendTables<UsageTables>()
      .selectFrom('usage_label')
      .select(['kind', 'resource_id', 'name', 'value'])
      .where('resource_id', 'in', ids.slice(at, at + idsAtOnce));
    const rows = await (only === undefined ? some : some.where('name', '=', only)).execute();
    for (const { kind, resource_id, name, value } of rows) {
      const labels = byResource.get(`${kind} ${resource_id}`) ?? {};
      labels[name] = value;
      byResource.set(`${kind} ${resource_id}`, labels);
    }
  }
  return spans.map((span) => ({
    ...span,
    labels: byResource.get(`${span.kind} ${span.resourceId}`) ?? {},
  }));
}
