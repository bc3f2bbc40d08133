/** Usage summed by resource type, project or label. */

import { useState } from 'preact/hooks';
import type { Period, Span } from '../../api/usage/spans.ts';
import { plainOptions, Select } from '../../components/fields.tsx';
import { Section } from '../../components/layout.tsx';
import { numberColumn, Table, textColumn } from '../../components/table.tsx';
import { amount } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { sumOf, type UsageTotals } from './sums.ts';

export interface SpansProps {
  readonly spans: readonly Span[];
  readonly period: Period;
}

interface GroupsProps extends SpansProps {
  readonly title: string;
  readonly groupOf: (span: Span) => string;
  readonly nameOf?: (group: string) => string;
}

const sums = ['count', 'hours', 'cpus', 'memoryGib', 'gib'] as const;

/** The largest group comes first. */
export function UsageGroups({ spans, period, title, groupOf, nameOf = String }: GroupsProps) {
  const rows = [...Map.groupBy(spans, groupOf)]
    .map(([id, all]) => ({ id, ...sumOf(all, period, Date.now()) }))
    .toSorted((a, b) => b.cpus - a.cpus || b.gib - a.gib);
  if (rows.length === 0) return null;
  return (
    <Table<(typeof rows)[number]>
      rows={rows}
      columns={[
        textColumn(title, (row) => nameOf(row.id)),
        ...sums.map((sum, at) =>
          numberColumn<UsageTotals>(p.usage.columns[at] ?? '', (row) => row[sum] || null, amount),
        ),
      ]}
    />
  );
}

export function UsageByLabel({ spans, period }: SpansProps) {
  const [selected, select] = useState('');
  const labels = [...new Set(spans.flatMap((span) => Object.keys(span.labels)))].sort();
  const label = labels.find((one) => one === selected) ?? labels[0];
  if (label === undefined) return null;
  return (
    <Section title={p.usage.byLabel} hint={p.usage.labelHint}>
      <div class="inline">
        <Select
          label={p.usage.label}
          hint={p.hints.label}
          options={plainOptions(labels)}
          value={label}
          set={select}
        />
      </div>
      <UsageGroups
        spans={spans}
        period={period}
        title={label}
        groupOf={(span) => span.labels[label] ?? ''}
        nameOf={(value) => value || p.usage.unlabelled}
      />
    </Section>
  );
}
