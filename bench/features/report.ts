/** The tables of `bench features`. */
import { median } from '../compare.ts';
import { renderCell } from '../ratios.ts';
import { renderFigure, renderTable } from '../table.ts';

export type Cell =
  { readonly cpu_ms: number; readonly rounds_cpu_ms: readonly number[] } | 'lacks' | 'failed';

export interface FeatureRow {
  readonly name: string;
  readonly clients: number;
  /** Without the stores that take no part in the row. */
  readonly stores: Readonly<Record<string, Cell>>;
}

const cheapest = 'the cheapest peer';

const costOf = (cell: Cell | undefined) => (typeof cell === 'object' ? cell.cpu_ms : undefined);

const textOf = (cell: Cell | undefined): string =>
  typeof cell === 'object' ? renderFigure(cell.cpu_ms) : (cell ?? '');

const titleOf = ({ name, clients }: FeatureRow): string => `${name} ×${clients}`;

/** The cost of Pileus, divided by that of a store or of the cheapest peer. */
function ratioOf({ stores }: FeatureRow, against: string): number | undefined {
  const { Pileus, baseline: _, ...peers } = stores;
  const others = against === cheapest ? Object.values(peers) : [stores[against]];
  const [own, costs] = [costOf(Pileus), others.flatMap((cell) => costOf(cell) ?? [])];
  return own === undefined || costs.length === 0 ? undefined : own / Math.min(...costs);
}

export function renderProgress(row: FeatureRow): string {
  const cells = Object.entries(row.stores).map(([store, cell]) => `${store} ${textOf(cell)}`);
  return `${titleOf(row)}: ${cells.join(', ')}`;
}

/** The worst row comes first. Those without a peer follow, the most expensive first. */
export function renderFeatures(rows: readonly FeatureRow[]): string {
  const stores = [...new Set(rows.flatMap((row) => Object.keys(row.stores)))];
  const sorted = rows.toSorted(
    (one, other) =>
      (ratioOf(other, cheapest) ?? 0) - (ratioOf(one, cheapest) ?? 0) ||
      (costOf(other.stores.Pileus) ?? 0) - (costOf(one.stores.Pileus) ?? 0),
  );
  const lines = sorted.map((row) => [
    row.name,
    `${row.clients}`,
    renderCell(ratioOf(row, cheapest)),
    ...stores.map((store) => textOf(row.stores[store])),
  ]);
  const table = renderTable(['CPU ms, medians', 'clients', 'ratio', ...stores], lines);
  const summary = [...stores.filter((store) => store !== 'Pileus'), cheapest].flatMap((against) =>
    summarize(rows, against),
  );
  if (summary.length === 0) return table;
  return `${table}\n\n${renderTable(['Pileus against', 'rows', 'over 1', 'median', 'worst', 'worst row'], summary)}`;
}

function summarize(rows: readonly FeatureRow[], against: string): string[][] {
  const compared = rows.filter((row) => ratioOf(row, against) !== undefined);
  const ratios = compared.map((row) => ratioOf(row, against) ?? 0);
  const worst = compared[ratios.indexOf(Math.max(...ratios))];
  if (worst === undefined) return [];
  const counts = [ratios.length, ratios.filter((ratio) => ratio > 1).length].map(String);
  return [
    [
      against,
      ...counts,
      renderCell(median(ratios)),
      renderCell(Math.max(...ratios)),
      titleOf(worst),
    ],
  ];
}
