/**
 * Usage counters, such as traffic, with one span per UTC day that ends at the last addition. Price
 * books and months begin on day boundaries, so rating needs no finer resolution.
 */

import type { Clock } from '#common';
import { type AnyTransaction, findRow, type State, tablesOf } from '#core/state';
import type { UsageTables } from './migrations.ts';
import { textOf, type UsedResource } from './spans.ts';

export interface CountedUse extends UsedResource {
  readonly amounts: Readonly<Record<string, number>>;
}

const dayUs = 86_400_000_000;

/** Each resource may appear only once. */
export async function countUsage(
  transaction: AnyTransaction,
  uses: readonly CountedUse[],
  nowUs: number,
): Promise<void> {
  const tx = tablesOf<UsageTables>(transaction);
  const from_us = Math.floor(nowUs / dayUs) * dayUs;
  for (const { kind, id, projectId, amounts } of uses) {
    const day = { kind, resource_id: id, from_us };
    const before = await findRow(tx, 'usage_span', day, ['facts', 'to_us']);
    const sum: Record<string, number> = before === undefined ? {} : JSON.parse(before.facts);
    for (const [name, amount] of Object.entries(amounts)) sum[name] = (sum[name] ?? 0) + amount;
    const present = {
      facts: textOf(sum),
      to_us: Math.max(nowUs, from_us + 1, Number(before?.to_us ?? 0)),
    };
    await tx
      .insertInto('usage_span')
      .values({ ...day, project_id: projectId, ...present })
      .onConflict((conflict) =>
        conflict.columns(['kind', 'resource_id', 'from_us']).doUpdateSet(present),
      )
      .execute();
  }
}

/** Adds all of `uses` in one transaction. */
export async function addUsage(
  { state, clock }: { readonly state: State; readonly clock: Clock },
  uses: readonly CountedUse[],
): Promise<void> {
  if (uses.length === 0) return;
  await state.transaction((tx) => countUsage(tx, uses, clock.latestUs()));
}
