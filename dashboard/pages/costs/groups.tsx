/** Monthly costs by project or label value. */

import type { Cost, MonthOfCosts } from '../../api/usage/prices.ts';
import type { ActionList } from '../../components/actions.tsx';
import { type Column, Table, textColumn } from '../../components/table.tsx';
import { money, month } from '../../i18n/index.ts';
import type { Named } from '../../live/collection.ts';
import { amountOf, type CostFilter, groupsIn, sumsOf } from './sums.ts';

interface GroupsProps {
  readonly months: readonly MonthOfCosts[];
  readonly title: string;
  readonly nameOf: (group: string) => string;
  readonly actions?: (group: Named) => ActionList;
}

/** Each amount is in the currency in which it was charged. */
export const costColumn = <T,>(
  title: string,
  of: (row: T) => readonly [costs: readonly Cost[], filter?: CostFilter],
  nothing = '',
): Column<T> => ({
  title,
  kind: 'number',
  sort: (row) => amountOf(...of(row)),
  cell: (row) =>
    sumsOf(...of(row))
      .map(({ amount, currency }) => money(amount, currency))
      .join(' + ') || nothing,
});

/** Sorted by the current month's cost, highest first. */
export function Groups({ months, title, nameOf, actions }: GroupsProps) {
  const all = groupsIn(months);
  if (all.length === 0) return null;
  return (
    <Table<Named>
      rows={all.map((id) => ({ id, name: nameOf(id) }))}
      {...(actions && { actions })}
      columns={[
        textColumn(title, (row) => row.name),
        ...months.map(({ id, costs }) =>
          costColumn<Named>(month(new Date(id)), (row) => [costs, { group: row.id }]),
        ),
      ]}
    />
  );
}
