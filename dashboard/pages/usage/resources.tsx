/** Each thing that was there, with how long it was; what has gone since is known by its id alone. */
import { servers } from '../../api/compute.ts';
import { images } from '../../api/images.ts';
import { floatingIps } from '../../api/network.ts';
import type { Period, Span } from '../../api/usage/spans.ts';
import { volumes } from '../../api/volumes.ts';
import { shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { Table } from '../../components/table.tsx';
import { amount, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { sumOf } from './sums.ts';

interface ThingsProps {
  readonly spans: readonly Span[];
  readonly period: Period;
}

export function Resources({ spans, period }: ThingsProps) {
  const known: readonly (readonly Named[] | undefined)[] = [
    ...[useCollection(servers), useCollection(volumes), useCollection(images)],
    useCollection(floatingIps)?.map(({ id, floating_ip_address: name }) => ({ id, name })),
  ];
  const names = new Map(known.flatMap((all) => all ?? []).map(({ id, name }) => [id, name]));
  const nowMs = Date.now();
  const things = [...Map.groupBy(spans, ({ kind, resource_id: id }) => `${kind} ${id}`).values()]
    .map((all) => ({ all, hours: sumOf(all, period, nowMs).hours }))
    .toSorted((a, b) => b.hours - a.hours);
  return (
    <>
      <h2 class="below">{p.usage.byResource}</h2>
      <Table columns={[p.usage.what, p.usage.size, p.usage.from, p.usage.to, p.usage.hours]}>
        {things.slice(0, shownMax).map(({ all, hours }) => {
          const [first] = all;
          const last = all.at(-1);
          if (first === undefined || last === undefined) return null;
          const { kind, resource_id: id } = first;
          return (
            <tr key={`${kind} ${id}`}>
              <th scope="row">
                <small>{p.usage.kinds[kind]}</small> <Name of={names.get(id) || id} />
              </th>
              <td>{factsOf(last)}</td>
              <td class="time">{when(first.from)}</td>
              <td class="time">{last.to === null ? p.usage.lasts : when(last.to)}</td>
              <td class="number" data-label={p.usage.hours}>
                {amount(hours)}
              </td>
            </tr>
          );
        })}
      </Table>
      {things.length > shownMax && <p>{p.buckets.first(shownMax)}</p>}
    </>
  );
}

function factsOf({ facts }: Span): string {
  const { flavor, size_gib: size, type } = facts;
  if (flavor !== undefined) return String(flavor);
  return size === undefined ? '' : [`${size} GiB`, type].filter(Boolean).join(' · ');
}
