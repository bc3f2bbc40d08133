/** Monthly costs by resource type, project, server and label. */

import { type Project, projects } from '../../api/identity.ts';
import { currentSession, isOperator } from '../../api/session.ts';
import { costsOf, priceBooks } from '../../api/usage/costs.ts';
import type { MonthOfCosts } from '../../api/usage/prices.ts';
import { usedKinds } from '../../api/usage/spans.ts';
import { showDialog } from '../../components/dialog.tsx';
import { Checkbox } from '../../components/fields.tsx';
import { Empty, Page, Section } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { numberColumn, Table } from '../../components/table.tsx';
import { money, month, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { useLocalCollection } from '../../live/use-local-collection.ts';
import { currentLocation, replace } from '../../routes.ts';
import { Bill, draftActions } from './bill.tsx';
import { Budgets } from './budgets.tsx';
import { type BreakdownProps, ByLabel } from './by-label.tsx';
import { Groups, type GroupsProps } from './groups.tsx';
import { Invoices } from './invoices.tsx';
import { NewPrices } from './new-prices.tsx';
import { amountOf, billedMonths, currencyIn, monthsUntil } from './sums.ts';

const monthsShown = 6;

export function Costs() {
  const books = useCollection(priceBooks);
  const isAll = isOperator() && !currentLocation.value.query.has('own');
  const View = isAll ? AllProjects : Months;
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
          <View currency={currencyIn(books, Date.now())} />
          <Budgets />
          <Invoices project={isAll ? undefined : currentSession.value?.project?.id} />
        </>
      )}
    </Page>
  );
}

interface MonthsProps {
  readonly currency: string;
  /** Absent for the user's own project. */
  readonly all?: readonly Project[];
}

function AllProjects({ currency }: MonthsProps) {
  const all = useCollection(projects);
  return all === undefined ? <LoadProblem of={projects} /> : <Months {...{ currency, all }} />;
}

function Months({ all, currency }: MonthsProps) {
  const isAll = all !== undefined;
  const recent = monthsUntil(new Date(), monthsShown);
  const project = isAll ? undefined : currentSession.value?.project?.id;
  const own = useLocalCollection(() => costsOf(recent, project), `${recent[0]} ${project}`);
  const loaded = useCollection(own);
  // That project holds the cloud's own data, such as images.
  const internal = all?.find(
    ({ name, domain_id }) => name === 'service' && domain_id === 'default',
  );
  const found = loaded && billedMonths(loaded, internal?.id);
  const months = found?.map(({ id }) => id);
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
        {...(project !== undefined && { actions: ({ id }) => draftActions(id, project) })}
      />
      {all && found && <Projects all={all} months={found} text={text} />}
      {months && <Servers {...{ months, project, text }} />}
      {months && <ByLabel {...{ months, project, text }} />}
    </>
  );
}

function Projects({
  all,
  months,
  text,
}: Pick<GroupsProps, 'months' | 'text'> & { readonly all: readonly Named[] }) {
  if (months.every(({ costs }) => costs.length === 0)) return null;
  const bill = (project: Named) =>
    showDialog(<Bill project={project} months={months.map(({ id }) => id)} />);
  return (
    <Section title={p.usage.byProject}>
      <Groups
        {...{ months, text, title: w.project }}
        nameOf={(id) => all.find((one) => one.id === id)?.name ?? id}
        actions={(project) => [{ label: p.costs.bill, isInline: true, run: () => bill(project) }]}
      />
    </Section>
  );
}

function Servers({ months, project, text }: BreakdownProps) {
  const own = useLocalCollection(() => costsOf(months, project, 'id'), `${months} ${project}`);
  const found = useCollection(own) ?? [];
  const names = new Map(
    found.flatMap(({ costs }) => costs.map((one) => [one.group, one.serverName])),
  );
  if (names.size === 0) return <LoadProblem of={own} />;
  return (
    <Section title={p.costs.byServer} hint={p.costs.serverHint}>
      <Groups months={found} text={text} title={w.name} nameOf={(id) => names.get(id) ?? id} />
    </Section>
  );
}
