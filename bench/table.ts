/** Benchmark results as text tables. */
import type { Row } from './result.ts';

/** Rows with more load from other processes than this are marked as unreliable. */
export const QUIET_PCT = 15;

/** Aligned columns; the first is text, the others are figures. */
export function renderTable(
  heads: readonly string[],
  lines: readonly (readonly string[])[],
): string {
  const widths = heads.map((head, at) =>
    Math.max(head.length, ...lines.map((line) => line[at]?.length ?? 0)),
  );
  const render = (cells: readonly string[]): string =>
    widths
      .map((width, at) =>
        at === 0 ? (cells[at] ?? '').padEnd(width) : (cells[at] ?? '').padStart(width),
      )
      .join('  ')
      .trimEnd();
  return [render(heads), ...lines.map(render)].join('\n');
}

export function renderRows(rows: readonly Row[]): string {
  const heads = [
    'workload',
    'target',
    'ops/s',
    'MB/s',
    'p50 ms',
    'p90',
    'p99',
    'p99.9',
    'errors',
    'CPU ms/op',
    'after %',
    'disk B/write',
    'verified',
    'gen %',
    'other %',
    'top thread %',
  ];
  return renderTable(
    heads,
    rows.flatMap((row) => {
      const kinds = Object.entries(row.operations);
      const parts = kinds.length > 1 ? kinds : [];
      return [
        rowLine(row, row.workload, row.total),
        ...parts.map(([kind, part]) => partLine(kind, part)),
      ];
    }),
  );
}

function rowLine(row: Row, label: string, part: Row['total']): string[] {
  const marks = `${row.generator_bound ? ' (generator-bound)' : ''}${row.settled === false ? ' (unsettled)' : ''}${row.other_pct > QUIET_PCT ? ' *' : ''}`;
  return [
    label + marks,
    row.target,
    ...figures(part),
    `${part.errors + row.corrupt}`,
    row.server_cpu_ms_per_op === undefined ? '' : renderFigure(row.server_cpu_ms_per_op),
    backgroundPct(row),
    row.disk_bytes_per_write === undefined ? '' : `${row.disk_bytes_per_write}`,
    `${row.verified}`,
    `${row.generator_pct}`,
    `${row.other_pct}`,
    `${row.busiest_thread_pct ?? ''}`,
  ];
}

/** The share of the server's CPU time that it used after the load had ended. */
function backgroundPct({ background_cpu_s: afterS, server_cpu_s: totalS }: Row): string {
  return afterS === undefined || !totalS ? '' : `${Math.round((100 * afterS) / totalS)}`;
}

function partLine(kind: string, part: Row['total']): string[] {
  return [`  ${kind}`, '', ...figures(part), `${part.errors}`];
}

function figures(part: Row['total']): string[] {
  const { latency_ms: ms } = part;
  const latencies = ms ? [ms.p50, ms.p90, ms.p99, ms.p99_9].map(renderFigure) : ['', '', '', ''];
  return [renderFigure(part.ops_per_s), renderFigure(part.mb_per_s), ...latencies];
}

/** Three significant digits. */
export function renderFigure(value: number): string {
  if (value === 0) return '0';
  const size = Math.abs(value);
  if (size >= 1000) return Math.round(value).toLocaleString('en-US');
  return size >= 100
    ? value.toFixed(0)
    : size >= 10
      ? value.toFixed(1)
      : size >= 1
        ? value.toFixed(2)
        : value.toFixed(3);
}
