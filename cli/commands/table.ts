/** Lists and records as aligned text, in which no cell can affect the terminal. */
import { type OutputOptions, print } from './options.ts';
import { isOutputOpen } from './output-state.ts';
import { printableLine } from './printable.ts';

type Row = readonly (string | null)[];

export const renderTable = (headings: readonly string[], rows: readonly Row[]): string =>
  renderRows([headings, ...rows], []);

/** Widens `widths` to fit, so that the pages of one list stay aligned where they can. */
function renderRows(input: readonly Row[], widths: number[]): string {
  const rows = input.map((row) => row.map((cell) => printableLine(cell ?? '')));
  for (const row of rows)
    for (const [at, cell] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, cell.length);
  const lineOf = (row: readonly string[]) =>
    row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join('  ');
  return rows.map((row) => lineOf(row).trimEnd()).join('\n');
}

/** One line for each field that has a value. */
export const renderFields = (fields: Readonly<Record<string, string | undefined>>): string =>
  renderRows(
    Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
    [],
  );

/** Prints a table in parts, with the headings before the first. */
export function tablePrinter(headings: readonly string[]): (rows: readonly Row[]) => void {
  const widths: number[] = [];
  return (rows) => {
    const all = widths.length === 0 ? [headings, ...rows] : rows;
    if (all.length > 0) print(renderRows(all, widths));
  };
}

export interface PagedList<Entry, Cursor> {
  read(after?: Cursor): Promise<{ entries: readonly Entry[]; next?: Cursor | undefined }>;
  readonly headings: readonly string[];
  cellsOf(entry: Entry): Row;
}

/** Prints a list of any length, as one table or one JSON array, and holds one page at a time. */
export async function printPages<Entry, Cursor>(
  { json }: Pick<OutputOptions, 'json'>,
  { read, headings, cellsOf }: PagedList<Entry, Cursor>,
): Promise<void> {
  const printRows = tablePrinter(headings);
  let after: Cursor | undefined;
  let isFirst = true;
  do {
    const { entries, next } = await read(after);
    after = next;
    if (entries.length === 0) continue;
    const items = () => JSON.stringify(entries, null, 2).slice('['.length, -'\n]'.length);
    if (json === true) print(`${isFirst ? '[' : ','}${items()}`, '');
    else printRows(entries.map(cellsOf));
    isFirst = false;
  } while (after !== undefined && isOutputOpen());
  if (json === true) print(isFirst ? '[]' : '\n]');
  else if (isFirst) printRows([]);
}
