/** The average hourly price of a scaling group's current members. */
import type { StackCore } from '../core.ts';
import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import type { StackView } from '../stack-model/view.ts';
import type { ResourceRow } from '../tables.ts';
import { at } from '../template/value.ts';

/** Undefined without a price limit, a complete member or any price. */
export async function memberPrice(
  { core }: Pick<StackView, 'core'>,
  group: ResourceRecord,
): Promise<number | undefined> {
  const properties = group.state.applied ?? group.state.wanted;
  if (at(properties, 'hourly_price_max') === undefined) return undefined;
  return (await priceOf(core, group))?.amount;
}

export async function priceOf(
  core: StackCore,
  group: ResourceRecord,
): Promise<{ readonly amount: number; readonly currency: string } | undefined> {
  // Members that are still being created may have no price yet.
  const members = (await resourcesIn(core, [group.id])).filter(
    ({ status }) => status === 'COMPLETE',
  );
  if (members.length === 0) return undefined;
  const all = [...members];
  // A nested stack has the id of its resource.
  let within: readonly Within[] = members;
  for (let depth = 1; depth < core.settings.depthMax && within.length > 0; depth++) {
    within = await resourcesIn(
      core,
      within.map(({ id }) => id),
    );
    all.push(...within);
  }
  const price = await core.hourlyPrice(all.flatMap(({ physical_id }) => physical_id ?? []));
  return price && { amount: price.amount / members.length, currency: price.currency };
}

type Within = Pick<ResourceRow, 'id' | 'physical_id' | 'status'>;

const resourcesIn = (core: StackCore, stacks: readonly string[]): Promise<readonly Within[]> =>
  core.db
    .selectFrom('stack_resource')
    .select(['id', 'physical_id', 'status'])
    .where('stack_id', 'in', stacks)
    .where('is_current', '=', 1)
    .execute();
