/** What was used by projects, or by the values of a label. */
import { useState } from 'preact/hooks';
import type { Period, Span } from '../../api/usage/spans.ts';
import { Pick } from '../../components/form.tsx';
import { shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { Table } from '../../components/table.tsx';
import { amount } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { sumOf } from './sums.ts';

export interface SpansProps {
  readonly spans: readonly Span[];
  readonly period: Period;
}

/** Nothing is said of what a kind does not have. */
export const some = (value: number): string => (value === 0 ? '' : amount(value));

interface GroupsProps extends SpansProps {
  readonly title: string;
  readonly groupOf: (span: Span) => string;
  readonly nameOf: (group: string) => string;
}

/** Who used most comes first. */
export function Groups({ spans, period, title, groupOf, nameOf }: GroupsProps) {
  const [things = '', , cpus = '', memory = '', disk = ''] = p.usage.columns;
  const columns = [things, cpus, memory, disk];
  const rows = [...Map.groupBy(spans, groupOf)]
    .map(([id, all]) => ({ id, ...sumOf(all, period, Date.now()) }))
    .toSorted((a, b) => b.cpus - a.cpus || b.gib - a.gib);
  return (
    <>
      <Table columns={[title, ...columns]}>
        {rows.slice(0, shownMax).map((row) => (
          <tr key={row.id}>
            <th scope="row">
              <Name of={nameOf(row.id)} />
            </th>
            {[String(row.things), some(row.cpus), some(row.memoryGib), some(row.gib)].map(
              (value, at) => (
                <td
                  key={at}
                  class="number"
                  {...(value === '' ? {} : { 'data-label': columns[at] })}
                >
                  {value}
                </td>
              ),
            )}
          </tr>
        ))}
      </Table>
      {rows.length > shownMax && <p>{p.buckets.first(shownMax)}</p>}
    </>
  );
}

/** Nothing where nobody has labelled anything. */
export function ByLabel({ spans, period }: SpansProps) {
  const [wanted, want] = useState('');
  const labels = [...new Set(spans.flatMap((span) => Object.keys(span.labels)))].sort();
  const label = labels.find((one) => one === wanted) ?? labels[0];
  if (label === undefined) return null;
  return (
    <>
      <h2 class="below">{p.usage.byLabel}</h2>
      <form class="inline" onSubmit={(event) => event.preventDefault()}>
        <Pick
          label={p.usage.label}
          hint={p.usage.labelHint}
          options={labels.map((id) => ({ id, name: id }))}
          value={label}
          set={want}
        />
      </form>
      <Groups
        {...{ spans, period, title: label }}
        groupOf={(span) => span.labels[label] ?? ''}
        nameOf={(value) => value || p.usage.unlabelled}
      />
    </>
  );
}
