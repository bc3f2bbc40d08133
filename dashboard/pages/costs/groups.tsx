/** What each month has cost by projects, or by the values of a label. */
import type { MonthOfCosts } from '../../api/usage/prices.ts';
import { shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { Table } from '../../components/table.tsx';
import { month } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { amountOf, groupsIn } from './sums.ts';

export interface GroupsProps {
  readonly months: readonly MonthOfCosts[];
  readonly text: (amount: number) => string;
  readonly title: string;
  readonly nameOf: (group: string) => string;
}

/** What costs most in the present month comes first. */
export function Groups({ months, text, title, nameOf }: GroupsProps) {
  const all = groupsIn(months);
  if (all.length === 0) return null;
  const titles = months.map(({ id }) => month(new Date(`${id}-01T00:00:00Z`)));
  return (
    <>
      <Table columns={[title, ...titles]}>
        {all.slice(0, shownMax).map((group) => (
          <tr key={group}>
            <th scope="row">
              <Name of={nameOf(group)} />
            </th>
            {months.map(({ id, costs }, at) => {
              const amount = text(amountOf(costs, { group }));
              return (
                <td
                  key={id}
                  class="number"
                  {...(amount === '' ? {} : { 'data-label': titles[at] })}
                >
                  {amount}
                </td>
              );
            })}
          </tr>
        ))}
      </Table>
      {all.length > shownMax && <p>{p.buckets.first(shownMax)}</p>}
    </>
  );
}
