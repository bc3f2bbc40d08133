/**
 * Who had what, from when to when. A span is a time in which a resource belonged to one project with the same facts.
 *
 * Invariant: a span begins and ends in the transaction of the change that it tells of, so that it is true after every crash.
 */
import type { Transaction } from 'kysely';
import { type AnyTransaction, tablesOf } from '#cloud/state';
import type { OpenSpanRow, UsageTables } from './migrations.ts';

export type UsageKind =
  | 'server'
  | 'volume'
  | 'snapshot'
  | 'backup'
  | 'image'
  | 'firewall'
  | 'tap'
  | 'vpn'
  | 'floating-ip'
  | 'load-balancer'
  | 'object-storage'
  /** Counted, see `countUsage`. */
  | 'object-traffic'
  | 'network-traffic';

export interface UsedResource {
  readonly kind: UsageKind;
  readonly id: string;
  readonly projectId: string;
}

/** What decides about the price: sizes, types, whether it runs. Nothing that only has a name. */
export type UsageFacts = Readonly<Record<string, string | number | boolean | null>>;

/** From now on the resource has these facts; the same ones again change nothing. */
export async function setUsage(
  transaction: AnyTransaction,
  resource: UsedResource,
  facts: UsageFacts,
  nowUs: number,
): Promise<void> {
  const tx = tablesOf<UsageTables>(transaction);
  const place = { kind: resource.kind, resource_id: resource.id };
  const present = { project_id: resource.projectId, facts: textOf(facts) };
  // Added without looking first: on PostgreSQL, who reads where others add is in their way.
  const added = await tx
    .insertInto('usage_open')
    .values({ ...place, ...present, from_us: nowUs })
    .onConflict((conflict) => conflict.columns(['kind', 'resource_id']).doNothing())
    .executeTakeFirst();
  if (added.numInsertedOrUpdatedRows === 1n) return;
  const before = await tx
    .selectFrom('usage_open')
    .selectAll()
    .where((where) => where.and(place))
    .executeTakeFirstOrThrow();
  if (before.facts === present.facts && before.project_id === present.project_id) return;
  const from_us = await close(tx, before, nowUs);
  await tx
    .updateTable('usage_open')
    .set({ ...present, from_us })
    .where((where) => where.and(place))
    .execute();
}

/** The resource is gone. */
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

/** Returns its end, which is never before its beginning: clocks may be set back. A span of no time is none. */
async function close(
  tx: Transaction<UsageTables>,
  span: OpenSpanRow,
  nowUs: number,
): Promise<number> {
  if (nowUs <= span.from_us) return span.from_us;
  await tx
    .insertInto('usage_span')
    .values({ ...span, to_us: nowUs })
    // The same resource came back while the clock was set back: it was there already.
    .onConflict((conflict) => conflict.columns(['kind', 'resource_id', 'from_us']).doNothing())
    .execute();
  return nowUs;
}

export const textOf = (facts: UsageFacts): string =>
  JSON.stringify(Object.fromEntries(Object.entries(facts).sort(([a], [b]) => (a < b ? -1 : 1))));
