import { printableLine } from './printable.ts';

export function renderTable(
  headings: readonly string[],
  input: readonly (readonly (string | null)[])[],
): string {
  const rows = input.map((row) => row.map((cell) => printableLine(cell ?? '')));
  const widths = headings.map((heading, at) =>
    Math.max(heading.length, ...rows.map((row) => (row[at] ?? '').length)),
  );
  return [headings, ...rows]
    .map((row) =>
      row
        .map((cell, at) => cell.padEnd(widths[at] ?? 0))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}
