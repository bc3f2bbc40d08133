/** What was used in a month: by the project, or for operators by each of them. */
import { projects } from '../../api/identity.ts';
import { isOperator } from '../../api/session.ts';
import { isCounted, type Period, type Span, usedKinds } from '../../api/usage/spans.ts';
import { type Spans, spansIn } from '../../api/usage/usage.ts';
import { Pick } from '../../components/form.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { Table } from '../../components/table.tsx';
import { amount, month, size } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';
import { place, replace } from '../../routes.ts';
import { ByLabel, Groups, type SpansProps, some } from './groups.tsx';
import { Resources } from './resources.tsx';
import { byKind, sumOf } from './sums.ts';

const monthsShown = 12;

/** `2026-01`, the present one first. */
function monthsUntil(now: Date): readonly string[] {
  return Array.from({ length: monthsShown }, (_, back) =>
    new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back)).toISOString().slice(0, 7),
  );
}

function periodOf(name: string): Period {
  const start = new Date(`${name}-01T00:00:00Z`);
  return { start, end: new Date(Date.UTC(start.getUTCFullYear(), start.getUTCMonth() + 1)) };
}

export function Usage() {
  const months = monthsUntil(new Date());
  const { query } = place.value;
  const chosen = months.find((one) => one === query.get('month')) ?? months[0] ?? '';
  const isAll = isOperator() && !query.has('own');
  const period = periodOf(chosen);
  const own = useOwn(
    () => new Collection<Spans>(async () => [await spansIn(period, isAll)]),
    `${chosen} ${isAll}`,
  );
  const found = useCollection(own)?.[0];
  const had = found?.all.filter((span) => !isCounted(span)) ?? [];
  const show = (next: { readonly month: string; readonly isAll: boolean }) =>
    replace(
      `/usage?${new URLSearchParams({ month: next.month, ...(next.isAll ? {} : { own: '' }) })}`,
    );
  return (
    <>
      <div class="title">
        <h1>{p.usage.title}</h1>
      </div>
      <form class="inline above" onSubmit={(event) => event.preventDefault()}>
        <Pick
          label={p.usage.month}
          options={months.map((id) => ({ id, name: month(periodOf(id).start) }))}
          value={chosen}
          set={(id) => show({ month: id, isAll })}
        />
        {isOperator() && (
          <label class="check">
            <input
              type="checkbox"
              checked={isAll}
              onChange={(event) => show({ month: chosen, isAll: event.currentTarget.checked })}
            />
            {p.usage.everybody}
          </label>
        )}
      </form>
      <LoadProblem of={own} />
      {found?.isCut === true && <p class="problem">{p.usage.cut}</p>}
      {found?.all.length === 0 && <p class="empty">{p.usage.empty}</p>}
      {found !== undefined && found.all.length > 0 && (
        <>
          <Kinds spans={had} period={period} />
          <Traffic spans={found.all.filter(isCounted)} />
          {isAll ? (
            <Projects spans={had} period={period} />
          ) : (
            <Resources spans={had} period={period} />
          )}
          <ByLabel spans={had} period={period} />
        </>
      )}
    </>
  );
}

function Kinds({ spans, period }: SpansProps) {
  const kinds = byKind(spans);
  const { columns } = p.usage;
  return (
    <Table columns={[p.usage.what, ...columns]}>
      {usedKinds.flatMap((kind) => {
        const all = kinds.get(kind);
        if (all === undefined) return [];
        const { things, hours, cpus, memoryGib, gib } = sumOf(all, period, Date.now());
        const values = [String(things), amount(hours), some(cpus), some(memoryGib), some(gib)];
        return [
          <tr key={kind}>
            <th scope="row">{p.usage.kinds[kind]}</th>
            {values.map((value, at) => (
              <td key={at} class="number" {...(value === '' ? {} : { 'data-label': columns[at] })}>
                {value}
              </td>
            ))}
          </tr>,
        ];
      })}
    </Table>
  );
}

function Traffic({ spans }: Pick<SpansProps, 'spans'>) {
  const { traffic } = p.usage;
  const sum = (all: readonly Span[], fact: string) =>
    all.reduce((total, { facts }) => total + Number(facts[fact] ?? 0), 0);
  if (spans.length === 0) return null;
  return (
    <Table columns={[p.usage.what, ...traffic]}>
      {[...byKind(spans)].map(([kind, all]) => {
        const values = [
          size(sum(all, 'incoming_bytes')),
          size(sum(all, 'outgoing_bytes')),
          some(sum(all, 'requests')),
        ];
        return (
          <tr key={kind}>
            <th scope="row">{p.usage.kinds[kind]}</th>
            {values.map((value, at) => (
              <td key={at} class="number" {...(value === '' ? {} : { 'data-label': traffic[at] })}>
                {value}
              </td>
            ))}
          </tr>
        );
      })}
    </Table>
  );
}

function Projects({ spans, period }: SpansProps) {
  const names = new Map(useCollection(projects)?.map(({ id, name }) => [id, name]));
  return (
    <>
      <h2 class="below">{p.usage.byProject}</h2>
      <Groups
        {...{ spans, period, title: p.usage.project }}
        groupOf={({ project_id: id }) => id}
        nameOf={(id) => names.get(id) ?? id}
      />
    </>
  );
}
