/** Allocation rows. Each change increments the consumer's and the providers' generations. */
import type { Tx } from './core.ts';

export type Amounts = Readonly<Record<string, number>>;

export type Allocations = Readonly<Record<string, Amounts>>;

export interface Consumer {
  readonly id: string;
  readonly projectId: string;
  readonly userId: string;
  readonly type: string;
}

/** Replaces the consumer's allocations. Returns its previous generation, or 0 if it had none. */
export async function setAllocations(
  transaction: Tx,
  consumer: Consumer,
  takings: Allocations,
): Promise<number> {
  const before = await dropAllocations(transaction, consumer.id);
  const rows = Object.entries(takings).flatMap(([provider_id, amounts]) =>
    Object.entries(amounts).map(([resource_class, amount]) => ({
      consumer_id: consumer.id,
      provider_id,
      resource_class,
      amount,
      project_id: consumer.projectId,
      user_id: consumer.userId,
      consumer_generation: before + 1,
      consumer_type: consumer.type,
    })),
  );
  if (rows.length === 0) return before;
  await transaction.insertInto('compute_allocation').values(rows).execute();
  await bumpGenerations(transaction, Object.keys(takings));
  return before;
}

export async function dropAllocations(transaction: Tx, consumerId: string): Promise<number> {
  const removed = await transaction
    .deleteFrom('compute_allocation')
    .where('consumer_id', '=', consumerId)
    .returning(['provider_id', 'consumer_generation'])
    .execute();
  await bumpGenerations(transaction, [...new Set(removed.map(({ provider_id }) => provider_id))]);
  return Number(removed[0]?.consumer_generation ?? 0);
}

/** The generation lets a client detect that a provider changed after it was read. */
export async function bumpGenerations(
  transaction: Tx,
  providerIds: readonly string[],
): Promise<void> {
  if (providerIds.length === 0) return;
  const hosts = await transaction
    .updateTable('compute_host')
    .set((column) => ({ generation: column('generation', '+', 1) }))
    .where('id', 'in', providerIds)
    .executeTakeFirst();
  if (Number(hosts.numUpdatedRows) === providerIds.length) return;
  await transaction
    .updateTable('compute_provider')
    .set((column) => ({ generation: column('generation', '+', 1) }))
    .where('id', 'in', providerIds)
    .execute();
}
