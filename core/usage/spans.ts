/**
 * Writes usage spans: periods in which a resource's project and billable attributes are constant.
 *
 * Invariant: a span begins and ends in the transaction of the change that it records.
 */
import type { Transaction } from 'kysely';
import { type AnyTransaction, tablesOf, updateRows } from '#core/state';
import type { OpenSpanRow, UsageTables } from './migrations.ts';

export const usageKinds = [
  'server',
  'volume',
  'snapshot',
  'backup',
  'image',
  'firewall',
  'tap',
  'vpn',
  'floating-ip',
  'load-balancer',
  'object-storage',
  'object-traffic',
  'network-traffic',
] as const;

export type UsageKind = (typeof usageKinds)[number];

export interface UsedResource {
  readonly kind: UsageKind;
  readonly id: string;
  readonly projectId: string;
}

/** The attributes that affect the price, such as size, type and power state, but not names. */
export type UsageFacts = Readonly<Record<string, string | number | boolean | null>>;

/** Begins a new span, unless the attributes are unchanged. */
export async function setUsage(
  transaction: AnyTransaction,
  resource: UsedResource,
  facts: UsageFacts,
  nowUs: number,
): Promise<void> {
  const tx = tablesOf<UsageTables>(transaction);
  const key = { kind: resource.kind, resource_id: resource.id };
  const present = { project_id: resource.projectId, facts: textOf(facts) };
  // Insert without reading first: on PostgreSQL a read would conflict with other inserts.
  const added = await tx
    .insertInto('usage_open')
    .values({ ...key, ...present, from_us: nowUs })
    .onConflict((conflict) => conflict.columns(['kind', 'resource_id']).doNothing())
    .executeTakeFirst();
  if (added.numInsertedOrUpdatedRows === 1n) return;
  const before = await tx
    .selectFrom('usage_open')
    .selectAll()
    .where((where) => where.and(key))
    .executeTakeFirstOrThrow();
  if (before.facts === present.facts && before.project_id === present.project_id) return;
  const from_us = await close(tx, before, nowUs);
  await updateRows(tx, 'usage_open', key, { ...present, from_us });
}

export async function endUsage(
  transaction: AnyTransaction,
  { kind, id }: Pick<UsedResource, 'kind' | 'id'>,
  nowUs: number,
): Promise<void> {
  const tx = tablesOf<UsageTables>(transaction);
  const last = await tx
    .deleteFrom('usage_open')
    .where((where) => where.and({ kind, resource_id: id }))
    .returningAll()
    .executeTakeFirst();
  if (last !== undefined) await close(tx, last, nowUs);
}

/** Returns the end, never before the start even if the clock was set back. Drops empty spans. */
async function close(
  tx: Transaction<UsageTables>,
  span: OpenSpanRow,
  nowUs: number,
): Promise<number> {
  if (nowUs <= span.from_us) return span.from_us;
  await tx
    .insertInto('usage_span')
    .values({ ...span, to_us: nowUs })
    // The resource was recreated while the clock was set back, so the span exists.
    .onConflict((conflict) => conflict.columns(['kind', 'resource_id', 'from_us']).doNothing())
    .execute();
  return nowUs;
}

export const textOf = (facts: UsageFacts): string =>
  JSON.stringify(Object.fromEntries(Object.entries(facts).sort(([a], [b]) => (a < b ? -1 : 1))));
