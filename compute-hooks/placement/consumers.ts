/** Replaces consumers' allocations. As in Placement, administrators may correct a server's. */
import { type Allocations, type Amounts, setAllocations } from '../allocations.ts';
import type { ComputeCore, Tx } from '../core.ts';
import { conflicting, refused } from '../failures.ts';
import { capacityIn } from '../hosts/inventories.ts';
import type { AllocationRow } from '../tables.ts';
import { placementFailure } from './failures.ts';
import { idOf } from './replies.ts';
import { type Provider, type ProviderSnapshot, readProviders } from './snapshot.ts';

export interface ConsumerBody {
  readonly allocations:
    | readonly {
        readonly resource_provider: { readonly uuid: string };
        readonly resources: Amounts;
      }[]
    | Readonly<Record<string, { readonly resources: Amounts }>>;
  readonly project_id?: string;
  readonly user_id?: string;
  readonly consumer_generation?: number | null;
  readonly consumer_type?: string;
}

/** The project and user of allocations written before 1.8, which name neither. */
const incompleteId = '00000000-0000-0000-0000-000000000000';

const takingsOf = ({ allocations }: ConsumerBody): Allocations =>
  Object.fromEntries(
    Array.isArray(allocations)
      ? allocations.map((one) => [idOf(one.resource_provider.uuid), one.resources])
      : Object.entries(allocations).map(([id, { resources }]) => [idOf(id), resources]),
  );

export async function replaceAllocations(
  core: ComputeCore,
  transaction: Tx,
  spec: Readonly<Record<string, ConsumerBody>>,
): Promise<void> {
  const consumers = Object.entries(spec).map(([id, one]) => ({ id: idOf(id), one }));
  const before = await rowsOf(
    transaction,
    consumers.map(({ id }) => id),
  );
  for (const { id, one } of consumers) refuseOld(one, before.get(id)?.[0]);
  const snapshot = withoutConsumers(
    await readProviders(core, transaction),
    [...before.values()].flat(),
  );
  const taken = new Map<string, number>();
  for (const { one } of consumers) refuseUnknown(snapshot, takingsOf(one));
  for (const { one } of consumers) refuseTooMuch(snapshot, takingsOf(one), taken);
  for (const { id, one } of consumers) {
    const row = before.get(id)?.[0];
    await setAllocations(
      transaction,
      {
        id,
        projectId: one.project_id ?? row?.project_id ?? incompleteId,
        userId: one.user_id ?? row?.user_id ?? incompleteId,
        type: one.consumer_type ?? row?.consumer_type ?? 'unknown',
      },
      takingsOf(one),
    );
  }
}

async function rowsOf(transaction: Tx, ids: readonly string[]) {
  if (ids.length === 0) return new Map<string, AllocationRow[]>();
  const rows = await transaction
    .selectFrom('compute_allocation')
    .selectAll()
    .where('consumer_id', 'in', ids)
    .execute();
  return Map.groupBy(rows, ({ consumer_id }) => consumer_id);
}

function refuseOld(
  { consumer_generation: input }: ConsumerBody,
  row: AllocationRow | undefined,
): void {
  const now = row === undefined ? null : Number(row.consumer_generation);
  if (input !== undefined && input !== now)
    throw placementFailure(
      'concurrent_update',
      `consumer generation conflict - expected ${now} but got ${input}`,
    );
}

/** The consumers' current allocations count as free capacity. */
function withoutConsumers(
  snapshot: ProviderSnapshot,
  rows: readonly AllocationRow[],
): ProviderSnapshot {
  const providers = new Map(snapshot.providers);
  for (const { provider_id, resource_class, amount } of rows) {
    const one = providers.get(provider_id);
    if (one === undefined) continue;
    const left = (one.used[resource_class] ?? 0) - Number(amount);
    providers.set(provider_id, { ...one, used: { ...one.used, [resource_class]: left } });
  }
  return { ...snapshot, providers };
}

function refuseUnknown({ providers, classes }: ProviderSnapshot, takings: Allocations): void {
  for (const [id, amounts] of Object.entries(takings)) {
    if (!providers.has(id))
      throw refused(`Allocation for resource provider '${id}' that does not exist.`);
    for (const name of Object.keys(amounts))
      if (!classes.has(name))
        throw refused(`Unable to allocate inventory: No such resource class ${name}.`);
  }
}

/** `taken` accumulates the allocations of earlier consumers in the request. */
function refuseTooMuch(
  { providers }: ProviderSnapshot,
  takings: Allocations,
  taken: Map<string, number>,
): void {
  for (const [id, amounts] of Object.entries(takings))
    for (const [name, amount] of Object.entries(amounts)) {
      const key = `${id} ${name}`;
      const sum = (taken.get(key) ?? 0) + amount;
      const provider = providers.get(id);
      if (provider !== undefined) refuseAmount(provider, name, { amount, sum });
      taken.set(key, sum);
    }
}

function refuseAmount(
  { id, inventories, used }: Provider,
  name: string,
  { amount, sum }: { readonly amount: number; readonly sum: number },
): void {
  const inventory = inventories[name];
  const of = `'${name}' on resource provider '${id}'`;
  const why = 'Unable to allocate inventory:';
  if (inventory === undefined) throw conflicting(`${why} Inventory for ${of} invalid.`);
  const { min_unit, max_unit, step_size } = inventory;
  const create = `${why} Unable to create allocation for ${of}. The requested amount would`;
  if (amount < min_unit || amount > max_unit || amount % step_size !== 0)
    throw conflicting(`${create} violate inventory constraints.`);
  if ((used[name] ?? 0) + sum > capacityIn(inventory))
    throw conflicting(`${create} exceed the capacity.`);
}
