/** What each month has cost: by kind of thing, and for operators by project. */

import { projects } from '../../api/identity.ts';
import { isOperator, who } from '../../api/session.ts';
import { costsOf, csvOf, priceBooks } from '../../api/usage/costs.ts';
import { usedKinds } from '../../api/usage/spans.ts';
import { Button } from '../../components/button.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { money, month } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';
import { go, place, replace } from '../../routes.ts';
import { Budgets } from './budgets.tsx';
import { ByLabel } from './by-label.tsx';
import { Groups, type GroupsProps } from './groups.tsx';
import { Invoices } from './invoices.tsx';
import { NewPrices } from './new-prices.tsx';
import { saveAs } from './save.ts';
import { amountOf, currencyIn, monthsUntil } from './sums.ts';

const monthsShown = 6;

export function Costs() {
  const books = useCollection(priceBooks);
  const isAll = isOperator() && !place.value.query.has('own');
  const canSet = isOperator();
  return (
    <>
      <div class="title">
        <h1>{p.costs.title}</h1>
        {canSet && (
          <a class="button" href="/costs?new">
            {p.costs.prices}
          </a>
        )}
      </div>
      <LoadProblem of={priceBooks} />
      {books?.length === 0 && <p class="empty">{canSet ? p.costs.setFirst : p.costs.empty}</p>}
      {books !== undefined && books.length > 0 && (
        <>
          {canSet && (
            <label class="check">
              <input
                type="checkbox"
                checked={isAll}
                onChange={({ currentTarget: { checked } }) =>
                  replace(checked ? '/costs' : '/costs?own')
                }
              />
              {p.usage.everybody}
            </label>
          )}
          <Months isAll={isAll} currency={currencyIn(books, Date.now())} />
          <Budgets />
          <Invoices project={isAll ? undefined : who.value?.project?.id} />
        </>
      )}
      {canSet && place.value.query.has('new') && <NewPrices close={() => go('/costs')} />}
    </>
  );
}

interface MonthsProps {
  readonly isAll: boolean;
  readonly currency: string;
}

function Months({ isAll, currency }: MonthsProps) {
  const months = monthsUntil(new Date(), monthsShown);
  const project = isAll ? undefined : who.value?.project?.id;
  const own = useOwn(() => costsOf(months, project), `${months[0]} ${project}`);
  const found = useCollection(own);
  // What never cost anything has no column.
  const kinds = usedKinds.filter((kind) =>
    found?.some(({ costs }) => amountOf(costs, { kind }) > 0),
  );
  const text = (amount: number) => (amount === 0 ? '' : money(amount, currency));
  return (
    <>
      <LoadProblem of={own} />
      {found !== undefined && (
        <Table
          columns={[p.usage.month, p.costs.sum, ...kinds.map((kind) => p.usage.kinds[kind]), '']}
        >
          {found.map(({ id, costs }) => (
            <tr key={id}>
              <th scope="row">{month(new Date(`${id}-01T00:00:00Z`))}</th>
              <td class="number" data-label={p.costs.sum}>
                {money(amountOf(costs), currency)}
              </td>
              {kinds.map((kind) => {
                const amount = text(amountOf(costs, { kind }));
                const label = amount === '' ? {} : { 'data-label': p.usage.kinds[kind] };
                return (
                  <td key={kind} class="number" {...label}>
                    {amount}
                  </td>
                );
              })}
              <td class="does">
                {project !== undefined && (
                  <Button label={p.costs.save(id)} do={() => save(id, project)}>
                    CSV
                  </Button>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {isAll && found !== undefined && <Projects months={found} text={text} />}
      <ByLabel {...{ months, project, text }} />
    </>
  );
}

/** Line by line, for other programs. */
async function save(id: string, project: string): Promise<void> {
  saveAs(new Blob([await csvOf(id, project)], { type: 'text/csv' }), `${id}.csv`);
}

function Projects(props: Pick<GroupsProps, 'months' | 'text'>) {
  const names = new Map(useCollection(projects)?.map(({ id, name }) => [id, name]));
  return (
    <>
      <h2 class="below">{p.usage.byProject}</h2>
      <Groups {...props} title={p.usage.project} nameOf={(id) => names.get(id) ?? id} />
    </>
  );
}
