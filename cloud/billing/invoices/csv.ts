/** An invoice for other programs. Issued ones are computed anew to the byte, so its form never changes. */
import { decimalText } from '../money/exact.ts';
import { type Content, settled, type Terms } from './content.ts';

const titles = [
  ...['invoice', 'project', 'month', 'line', 'kind', 'quantity', 'unit', 'price', 'amount'],
  'currency',
];

export function csvOf(content: Content, terms: Terms, number: number | undefined): string {
  const { head, lines, taxes, total, digits, currency } = content;
  const { credits, due } = settled({ ...content, corrects: head.corrects }, terms);
  const sum = (name: string, kind: string, amount: bigint) => [
    ...[name, kind, '', '', '', decimalText(amount, digits)],
  ];
  const rows = [
    ...lines.map(({ name, kind, quantity, unit, price, amount }) => [
      ...[name, kind, quantity, unit, price, decimalText(amount, digits)],
    ]),
    ...taxes.map(({ name, amount }) => sum(name, 'tax', amount)),
    sum('Total', '', total),
    ...credits.map(({ name, amount }) => sum(name, 'credit', amount)),
    ...(credits.length === 0 ? [] : [sum('To pay', '', due)]),
  ];
  const place = [String(number ?? 'draft'), head.project_id, head.month];
  return [titles, ...rows.map((row) => [...place, ...row, currency])]
    .map((row) => `${row.map(cell).join(',')}\r\n`)
    .join('');
}

/** RFC 4180; what a spreadsheet would take for a formula is text. */
function cell(text: string): string {
  const safe = /^(?:[=+@\t\r]|-(?![\d.]+$))/.test(text) ? `'${text}` : text;
  return /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}
