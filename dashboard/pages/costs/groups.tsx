/** Monthly costs by project or label value. */

import type { MonthOfCosts } from '../../api/usage/prices.ts';
import type { ActionList } from '../../components/actions.tsx';
import { numberColumn, Table, textColumn } from '../../components/table.tsx';
import { month } from '../../i18n/index.ts';
import type { Named } from '../../live/collection.ts';
import { amountOf, groupsIn } from './sums.ts';

export interface GroupsProps {
  readonly months: readonly MonthOfCosts[];
  readonly text: (amount: number) => string;
  readonly title: string;
  readonly nameOf: (group: string) => string;
  readonly actions?: (group: Named) => ActionList;
}

/** Sorted by the current month's cost, highest first. */
export function Groups({ months, text, title, nameOf, actions }: GroupsProps) {
  const all = groupsIn(months);
  if (all.length === 0) return null;
  return (
    <Table<Named>
      rows={all.map((id) => ({ id, name: nameOf(id) }))}
      {...(actions && { actions })}
      columns={[
        textColumn(title, (row) => row.name),
        ...months.map(({ id, costs }) =>
          numberColumn<Named>(
            month(new Date(id)),
            (row) => amountOf(costs, { group: row.id }),
            text,
          ),
        ),
      ]}
    />
  );
}
