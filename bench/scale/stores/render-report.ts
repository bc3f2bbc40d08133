/** The tables of `pileus bench scale`. */
import { renderFigure, renderTable } from '../../table.ts';
import { type CalculatedRow, type ComparedRow, type DiskReadsRow, largeServer } from './report.ts';

export interface ScaleResult {
  readonly format: 'pileus-bench-scale';
  readonly version: 1;
  readonly objects: { readonly small: number; readonly large: number };
  readonly rows: readonly ComparedRow[];
  readonly calculated: readonly CalculatedRow[];
  readonly disk_reads: readonly DiskReadsRow[];
  readonly notes: readonly string[];
  readonly met: boolean;
}

const count = (value: number): string => value.toLocaleString('en-US');
const verdictOf = (met: boolean | null): string => (met === null ? '' : met ? 'met' : 'MISSED');
const amount = (value: number, unit: string): string =>
  unit === '' ? count(value) : `${renderFigure(value)} ${unit}`;

export function renderResult(result: ScaleResult): string {
  const sections = [
    result.rows.length > 0 && renderComparison(result),
    result.calculated.length > 0 && renderCalculated(result.calculated),
    result.disk_reads.length > 0 && renderReads(result),
    result.notes.join('\n'),
  ];
  return sections.filter(Boolean).join('\n\n');
}

function renderComparison({ objects, rows }: ScaleResult): string {
  return renderTable(
    ['objects', count(objects.small), count(objects.large), 'ratio', 'limit', '', 'spread'],
    rows.map((row) => [
      row.name,
      amount(row.small, row.unit),
      amount(row.large, row.unit),
      row.ratio === null ? 'too short' : renderFigure(row.ratio),
      row.limit === null ? '' : `${Number(row.limit.toFixed(2))}`,
      verdictOf(row.met),
      spreadOf(row),
    ]),
  );
}

/** Half the range of the repetitions, in the store where it is wider. */
function spreadOf({ unit, samples, small, large }: ComparedRow): string {
  if (!unit.endsWith('s') || small === 0 || samples.small.length < 2) return '';
  const range = (values: readonly number[]) => (Math.max(...values) - Math.min(...values)) / 2;
  return `±${Math.round(100 * Math.max(range(samples.small) / small, range(samples.large) / large))} %`;
}

function renderCalculated(rows: readonly CalculatedRow[]): string {
  const { objects, devices } = largeServer;
  return renderTable(
    [`${devices} disks of 20 TB, ${count(objects)} objects`, 'calculated', 'limit', ''],
    rows.map(({ name, value, unit, limit, met }) => [
      name,
      amount(value, unit),
      `${limit} ${unit}`,
      verdictOf(met),
    ]),
  );
}

function renderReads({ objects, disk_reads: rows }: ScaleResult): string {
  const heads = [
    'disks read',
    'reads',
    'KiB read',
    'writes',
    'busiest disk',
    'at most',
    'limit',
    '',
  ];
  return renderTable(
    [`per request, ${count(objects.small)} objects`, ...heads],
    rows.map((row) => [
      `${row.request}, ${row.state === 'boot' ? 'first after a boot' : 'steady state'}`,
      ...[row.disks_read, row.reads, Math.round(row.read_bytes / 1024), row.writes].map(count),
      ...[row.busiest_disk_reads, row.busiest_disk_reads_max].map(count),
      `${row.limit ?? ''}`,
      verdictOf(row.met),
    ]),
  );
}
