/** Queries over usage spans. */
import { type ExpressionBuilder, type Kysely, sql } from 'kysely';
import { findRow } from '#core/state';
import type { SpanRow, UsageTables } from './migrations.ts';
import type { UsageFacts, UsageKind } from './spans.ts';

export interface UsageSpan {
  readonly kind: string;
  readonly resourceId: string;
  readonly projectId: string;
  readonly facts: UsageFacts;
  readonly fromUs: number;
  /** Undefined while the span is open. */
  readonly toUs: number | undefined;
}

export interface UsageQuery {
  readonly projectId?: string;
  readonly kind?: UsageKind;
  /** Selects spans that overlap [fromUs, toUs). */
  readonly fromUs: number;
  readonly toUs: number;
  readonly after?: Pick<UsageSpan, 'kind' | 'resourceId' | 'fromUs'>;
  readonly limit: number;
}

type Row = Omit<SpanRow, 'to_us'> & { to_us: number | null };

const columns = ['kind', 'resource_id', 'project_id', 'facts', 'from_us'] as const;

/** Sorted by kind, resource and time. */
export async function listUsage(db: Kysely<unknown>, query: UsageQuery): Promise<UsageSpan[]> {
  const tables = db.$extendTables<UsageTables>();
  const { projectId, kind, after, fromUs, toUs } = query;
  const matches = (where: ExpressionBuilder<{ span: SpanRow }, 'span'>) =>
    where.and([
      where('from_us', '<', toUs),
      ...(projectId === undefined ? [] : [where('project_id', '=', projectId)]),
      ...(kind === undefined ? [] : [where('kind', '=', kind)]),
      ...(after === undefined
        ? []
        : [
            where(
              where.refTuple('kind', 'resource_id', 'from_us'),
              '>',
              where.tuple(after.kind, after.resourceId, after.fromUs),
            ),
          ]),
    ]);
  // This is one statement, because a span that ended between two statements could be read twice, or
  // missed.
  const rows: Row[] = await tables
    .selectFrom('usage_span as span')
    .select([...columns, 'to_us'])
    .where('to_us', '>', fromUs)
    .where(matches)
    .unionAll(
      tables
        .selectFrom('usage_open as span')
        .select([...columns, sql<number>`cast(null as bigint)`.as('to_us')])
        .where((where) => matches(where as never)),
    )
    .orderBy('kind')
    .orderBy('resource_id')
    .orderBy('from_us')
    .limit(query.limit)
    .execute();
  return rows.map(spanOf);
}

const idsAtOnce = 500;

/** All spans of these resources, in time order and without a limit. */
export async function usageOf(
  db: Kysely<unknown>,
  kind: UsageKind,
  resourceIds: readonly string[],
): Promise<ReadonlyMap<string, readonly UsageSpan[]>> {
  const tables = db.$extendTables<UsageTables>();
  const rows: Row[] = [];
  for (let at = 0; at < resourceIds.length; at += idsAtOnce) {
    const ids = resourceIds.slice(at, at + idsAtOnce);
    rows.push(
      ...(await tables
        .selectFrom('usage_span')
        .select([...columns, 'to_us'])
        .where('kind', '=', kind)
        .where('resource_id', 'in', ids)
        .unionAll(
          tables
            .selectFrom('usage_open')
            .select([...columns, sql<number>`cast(null as bigint)`.as('to_us')])
            .where('kind', '=', kind)
            .where('resource_id', 'in', ids),
        )
        .orderBy('from_us')
        .execute()),
    );
  }
  return Map.groupBy(rows.map(spanOf), ({ resourceId }) => resourceId);
}

export async function listOpenUsage(
  db: Kysely<unknown>,
  resourceIds: readonly string[],
): Promise<readonly (UsageSpan & { readonly kind: UsageKind })[]> {
  const tables = db.$extendTables<UsageTables>();
  const spans = [];
  for (let at = 0; at < resourceIds.length; at += idsAtOnce) {
    const rows = await tables
      .selectFrom('usage_open')
      .selectAll()
      .where('resource_id', 'in', resourceIds.slice(at, at + idsAtOnce))
      .execute();
    spans.push(...rows.map((row) => spanOf({ ...row, to_us: null })));
  }
  // Only known kinds are ever written.
  return spans as (UsageSpan & { kind: UsageKind })[];
}

export async function usageSince(
  db: Kysely<unknown>,
  kind: UsageKind,
): Promise<number | undefined> {
  const row = await findRow(db.$extendTables<UsageTables>(), 'usage_kind', { kind }, ['since_us']);
  return row?.since_us;
}

const spanOf = (row: Row): UsageSpan => ({
  kind: row.kind,
  resourceId: row.resource_id,
  projectId: row.project_id,
  facts: JSON.parse(row.facts),
  fromUs: Number(row.from_us),
  toUs: row.to_us === null ? undefined : Number(row.to_us),
});
