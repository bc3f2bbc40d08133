/** Usage by resource. A deleted resource is shown by its ID. */

import { servers } from '../../api/compute.ts';
import { images } from '../../api/images.ts';
import { floatingIps } from '../../api/network.ts';
import type { Span } from '../../api/usage/spans.ts';
import { volumes } from '../../api/volumes/volumes.ts';
import { Section } from '../../components/layout.tsx';
import { numberColumn, Table, textColumn, timeColumn } from '../../components/table.tsx';
import { amount, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { typeName } from '../volumes/type-name.ts';
import type { SpansProps } from './groups.tsx';
import { sumOf } from './sums.ts';

export function Resources({ spans, period }: SpansProps) {
  const known: readonly (readonly Named[] | undefined)[] = [
    ...[useCollection(servers), useCollection(volumes), useCollection(images)],
    useCollection(floatingIps)?.map(({ id, floating_ip_address: name }) => ({ id, name })),
  ];
  const names = new Map(known.flatMap((all) => all ?? []).map(({ id, name }) => [id, name]));
  const nowMs = Date.now();
  const rows = [...Map.groupBy(spans, ({ kind, resource_id }) => `${kind} ${resource_id}`)]
    .flatMap(([id, all]) =>
      all.slice(-1).map((last) => ({
        id,
        name: names.get(last.resource_id) || last.resource_id,
        from: all[0]?.from,
        last,
        hours: sumOf(all, period, nowMs).hours,
      })),
    )
    .toSorted((a, b) => b.hours - a.hours);
  return (
    <Section title={p.usage.byResource}>
      <Table<(typeof rows)[number]>
        rows={rows}
        columns={[
          textColumn(w.name, (row) => row.name),
          textColumn(w.type, (row) => p.usage.kinds[row.last.kind]),
          textColumn(w.size, (row) => detailsOf(row.last)),
          timeColumn(p.usage.from, (row) => row.from),
          timeColumn(p.usage.to, (row) => row.last.to),
          numberColumn(p.usage.hours, (row) => row.hours, amount),
        ]}
      />
    </Section>
  );
}

function detailsOf({ facts }: Span): string {
  const { flavor, size_gib: size, type } = facts;
  if (flavor !== undefined) return String(flavor);
  return size === undefined
    ? ''
    : [`${size} GiB`, type && typeName(String(type))].filter(Boolean).join(' · ');
}
