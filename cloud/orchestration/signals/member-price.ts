/** What a member of a scaling group costs an hour: what all of them have now, by today's prices. */
import type { StackCore } from '../core.ts';
import type { ResourceRecord } from '../stack-resources/state.ts';
import type { StackView } from '../stacks/view.ts';
import type { ResourceRow } from '../tables.ts';
import { at } from '../template/value.ts';

/** Undefined while there is nobody whose price could be known, and where nothing has one. */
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
  // Those that are still being made may have no price yet.
  const members = (await thingsIn(core, [group.id])).filter(({ status }) => status === 'COMPLETE');
  if (members.length === 0) return undefined;
  const all = [...members];
  // What is a stack itself has the id of its resource.
  let within: readonly Within[] = members;
  for (let depth = 1; depth < core.settings.depthMax && within.length > 0; depth++) {
    within = await thingsIn(
      core,
      within.map(({ id }) => id),
    );
    all.push(...within);
  }
  const price = await core.hourlyPrice(all.flatMap(({ physical_id }) => physical_id ?? []));
  return price && { amount: price.amount / members.length, currency: price.currency };
}

type Within = Pick<ResourceRow, 'id' | 'physical_id' | 'status'>;

const thingsIn = (core: StackCore, stacks: readonly string[]): Promise<readonly Within[]> =>
  core.db
    .selectFrom('stack_resource')
    .select(['id', 'physical_id', 'status'])
    .where('stack_id', 'in', stacks)
    .where('is_current', '=', 1)
    .execute();
