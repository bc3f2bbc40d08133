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
import { Table } from '../../components/table.tsx';
import { money, month, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { useLocalCollection } from '../../live/use-local-collection.ts';
import { currentLocation, replace } from '../../routes.ts';
import { useProjectNames } from '../admin/project-names.ts';
import { Bill, draftActions } from './bill.tsx';
import { Budgets } from './budgets.tsx';
import { type BreakdownProps, ByLabel } from './by-label.tsx';
import { costColumn, Groups } from './groups.tsx';
import { Invoices } from './invoices.tsx';
import { NewPrices } from './new-prices.tsx';
import { PriceBooks } from './price-books.tsx';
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
          <Budgets isAll={isAll} />
          <PriceBooks books={books} />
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
  const current = isAll ? undefined : currentSession.value?.project;
  const project = current?.id;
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
          costColumn(p.costs.sum, ({ costs }) => [costs], money(0, currency)),
          ...kinds.map((kind) =>
            costColumn<MonthOfCosts>(p.usage.kinds[kind], ({ costs }) => [costs, { kind }]),
          ),
        ]}
        {...(current && { actions: ({ id }) => draftActions(id, current) })}
      />
      {all && found && <Projects months={found} />}
      {months && <Servers {...{ months, project }} />}
      {months && <ByLabel {...{ months, project }} />}
    </>
  );
}

function Projects({ months }: { readonly months: readonly MonthOfCosts[] }) {
  const nameOf = useProjectNames();
  if (months.every(({ costs }) => costs.length === 0)) return null;
  const bill = (project: Named) =>
    showDialog(<Bill project={project} months={months.map(({ id }) => id)} />);
  return (
    <Section title={p.usage.byProject}>
      <Groups
        {...{ months, nameOf, title: w.project }}
        actions={(project) => [{ label: p.costs.bill, isInline: true, run: () => bill(project) }]}
      />
    </Section>
  );
}

function Servers({ months, project }: BreakdownProps) {
  const own = useLocalCollection(() => costsOf(months, project, 'id'), `${months} ${project}`);
  const found = useCollection(own) ?? [];
  const names = new Map(
    found.flatMap(({ costs }) => costs.map((one) => [one.group, one.serverName])),
  );
  if (names.size === 0) return <LoadProblem of={own} />;
  return (
    <Section title={p.costs.byServer} hint={p.costs.serverHint}>
      <Groups months={found} title={w.name} nameOf={(id) => names.get(id) ?? id} />
    </Section>
  );
}
