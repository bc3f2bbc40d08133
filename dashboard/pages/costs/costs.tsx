/** Monthly costs by resource type, project and label. */

import { projects } from '../../api/identity.ts';
import { currentSession, isOperator } from '../../api/session.ts';
import { costsOf, csvOf, priceBooks } from '../../api/usage/costs.ts';
import type { MonthOfCosts } from '../../api/usage/prices.ts';
import { usedKinds } from '../../api/usage/spans.ts';
import { Checkbox } from '../../components/fields.tsx';
import { Empty, Page, Section } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { numberColumn, Table } from '../../components/table.tsx';
import { money, month, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLocalCollection } from '../../live/use-local-collection.ts';
import { currentLocation, replace } from '../../routes.ts';
import { saveAs } from '../../transfers/save.ts';
import { Budgets } from './budgets.tsx';
import { ByLabel } from './by-label.tsx';
import { Groups, type GroupsProps } from './groups.tsx';
import { Invoices } from './invoices.tsx';
import { NewPrices } from './new-prices.tsx';
import { amountOf, currencyIn, monthsUntil } from './sums.ts';

const monthsShown = 6;

export function Costs() {
  const books = useCollection(priceBooks);
  const isAll = isOperator() && !currentLocation.value.query.has('own');
  return (
    <Page
      title={w.nav.costs}
      create={isOperator() ? { label: p.costs.set, form: <NewPrices /> } : undefined}
    >
      <LoadProblem of={priceBooks} />
      {books?.length === 0 && (
        <div class="card">
          <Empty icon="costs" text={isOperator() ? p.costs.setFirst : p.costs.empty} />
        </div>
      )}
      {books !== undefined && books.length > 0 && (
        <>
          <Months isAll={isAll} currency={currencyIn(books, Date.now())} />
          <Budgets />
          <Invoices project={isAll ? undefined : currentSession.value?.project?.id} />
        </>
      )}
    </Page>
  );
}

interface MonthsProps {
  readonly isAll: boolean;
  readonly currency: string;
}

function Months({ isAll, currency }: MonthsProps) {
  const months = monthsUntil(new Date(), monthsShown);
  const project = isAll ? undefined : currentSession.value?.project?.id;
  const own = useLocalCollection(() => costsOf(months, project), `${months[0]} ${project}`);
  const found = useCollection(own);
  // Resource types without costs get no column.
  const kinds = usedKinds.filter((kind) =>
    found?.some(({ costs }) => amountOf(costs, { kind }) > 0),
  );
  const text = (amount: number) => (amount === 0 ? '' : money(amount, currency));
  return (
    <>
      <Table<MonthOfCosts>
        rows={found}
        source={own}
        toolbar={
          isOperator() && (
            <Checkbox
              label={p.usage.everybody}
              value={isAll}
              set={(isOn) => replace(isOn ? '/costs' : '/costs?own')}
            />
          )
        }
        columns={[
          { title: p.usage.month, cell: ({ id }) => month(new Date(id)) },
          numberColumn(
            p.costs.sum,
            ({ costs }) => amountOf(costs),
            (sum) => money(sum, currency),
          ),
          ...kinds.map((kind) =>
            numberColumn<MonthOfCosts>(
              p.usage.kinds[kind],
              ({ costs }) => amountOf(costs, { kind }),
              text,
            ),
          ),
        ]}
        actions={({ id }) => [
          project !== undefined && {
            label: 'CSV',
            icon: 'download',
            isInline: true,
            run: () => save(id, project),
          },
        ]}
      />
      {isAll && found !== undefined && <Projects months={found} text={text} />}
      <ByLabel {...{ months, project, text }} />
    </>
  );
}

/** Downloads the month's line items. */
async function save(id: string, project: string): Promise<void> {
  saveAs(new Blob([await csvOf(id, project)], { type: 'text/csv' }), `${id}.csv`);
}

function Projects(props: Pick<GroupsProps, 'months' | 'text'>) {
  const names = new Map(useCollection(projects)?.map(({ id, name }) => [id, name]));
  return (
    <Section title={p.usage.byProject}>
      <Groups {...props} title={w.project} nameOf={(id) => names.get(id) ?? id} />
    </Section>
  );
}
