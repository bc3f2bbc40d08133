/** A month's usage, of the project or of all projects. */

import { isOperator } from '../../api/session.ts';
import { isCounted, type Period } from '../../api/usage/spans.ts';
import { type Spans, spansIn } from '../../api/usage/usage.ts';
import { Checkbox, Select } from '../../components/fields.tsx';
import { Empty, Page, Section } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { numberColumn, Table, textColumn } from '../../components/table.tsx';
import { integer, month, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { useLocalCollection } from '../../live/use-local-collection.ts';
import { currentLocation, replace, withQuery } from '../../routes.ts';
import { useProjectNames } from '../admin/project-names.ts';
import { monthsUntil } from '../costs/sums.ts';
import { type SpansProps, UsageByLabel, UsageGroups } from './groups.tsx';
import { Resources } from './resources.tsx';

const monthsShown = 12;

function periodOf(name: string): Period {
  const start = new Date(`${name}-01T00:00:00Z`);
  return { start, end: new Date(Date.UTC(start.getUTCFullYear(), start.getUTCMonth() + 1)) };
}

export function Usage() {
  const months = monthsUntil(new Date(), monthsShown);
  const { query } = currentLocation.value;
  const chosen = months.find((one) => one === query.get('month')) ?? months[0] ?? '';
  const isAll = isOperator() && !query.has('own');
  const period = periodOf(chosen);
  const own = useLocalCollection(
    () => new Collection<Spans>(async () => [await spansIn(period, isAll)]),
    `${chosen} ${isAll}`,
  );
  const found = useCollection(own)?.[0];
  const timed = found?.all.filter((span) => !isCounted(span)) ?? [];
  return (
    <Page title={w.nav.usage}>
      <div class="inline">
        <Select
          label={p.usage.month}
          hint={p.hints.month}
          options={months.map((id) => ({ id, name: month(periodOf(id).start) }))}
          value={chosen}
          set={(id) => replace(withQuery({ month: id }))}
        />
        {isOperator() && (
          <Checkbox
            label={p.usage.everybody}
            value={isAll}
            set={(isOn) => replace(withQuery({ own: isOn ? undefined : '' }))}
          />
        )}
      </div>
      <LoadProblem of={own} />
      {found?.isCut === true && <p class="problem">{p.usage.cut}</p>}
      {found?.all.length === 0 && (
        <div class="card">
          <Empty icon="usage" text={p.usage.empty} />
        </div>
      )}
      {found !== undefined && found.all.length > 0 && (
        <>
          <UsageGroups
            title={p.usage.what}
            groupOf={({ kind }) => p.usage.kinds[kind]}
            spans={timed}
            period={period}
          />
          <Traffic spans={found.all.filter(isCounted)} />
          {timed.length > 0 &&
            (isAll ? (
              <Projects spans={timed} period={period} />
            ) : (
              <Resources spans={timed} period={period} />
            ))}
          <UsageByLabel spans={timed} period={period} />
        </>
      )}
    </Page>
  );
}

function Traffic({ spans }: Pick<SpansProps, 'spans'>) {
  if (spans.length === 0) return null;
  const rows = [...Map.groupBy(spans, ({ kind }) => kind)].map(([id, all]) => ({ id, all }));
  return (
    <Table<(typeof rows)[number]>
      rows={rows}
      columns={[
        textColumn(p.usage.what, (row) => p.usage.kinds[row.id]),
        ...['incoming_bytes', 'outgoing_bytes', 'requests'].map((fact, at) =>
          numberColumn<(typeof rows)[number]>(
            p.usage.traffic[at] ?? '',
            ({ all }) => all.reduce((sum, { facts }) => sum + Number(facts[fact] ?? 0), 0),
            fact === 'requests' ? integer : size,
          ),
        ),
      ]}
    />
  );
}

function Projects({ spans, period }: SpansProps) {
  const nameOf = useProjectNames();
  return (
    <Section title={p.usage.byProject}>
      <UsageGroups
        spans={spans}
        period={period}
        title={w.project}
        groupOf={(span) => span.project_id}
        nameOf={nameOf}
      />
    </Section>
  );
}
