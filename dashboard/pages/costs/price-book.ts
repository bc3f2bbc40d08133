/** The price book that the form proposes, and its text. */
import type { BookContent, PriceLine } from '../../api/usage/prices.ts';

const running = { kind: 'server', when: { state: 'running' }, per: 'hour' } as const;
const stored = { unit: 'GiB', quantity: 'size_gib', per: 'month' } as const;
const gigabytes = (fact: string) => ({ unit: 'GB', quantity: `${fact} / 1000000000` });

const usualLines: readonly PriceLine[] = [
  { name: 'vCPUs', price: 0.008, ...running, unit: 'vCPU', quantity: 'vcpus' },
  { name: 'Memory', price: 0.004, ...running, unit: 'GiB', quantity: 'memory_mib / 1024' },
  { name: 'Root disks', price: 0.05, kind: 'server', ...stored, quantity: 'disk_gib' },
  { name: 'Volumes', price: 0.05, kind: 'volume', ...stored },
  { name: 'Snapshots', price: '', kind: 'snapshot', ...stored },
  {
    name: 'Object storage',
    price: 0.02,
    kind: 'object-storage',
    ...gigabytes('bytes'),
    per: 'month',
  },
  { name: 'Egress', price: '', kind: 'network-traffic', ...gigabytes('outgoing_bytes') },
  { name: 'Floating IPs', price: 0.004, kind: 'floating-ip', unit: 'IP', per: 'hour' },
];

function firstOfMonth(ms: number, later: number): string {
  const date = new Date(ms);
  const first = new Date(Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + later));
  return first.toISOString().slice(0, 10);
}

/** The price book begins with a month, because a new price book resets free amounts and caps. */
export function proposedBook(last: BookContent | undefined, nowMs: number): BookContent {
  if (last === undefined)
    return { currency: 'EUR', valid_from: firstOfMonth(nowMs, 0), lines: usualLines };
  const valid_from = firstOfMonth(Math.max(nowMs, Date.parse(last.valid_from)), 1);
  return { ...withUsualLines(last), valid_from };
}

/** Adds the usual lines that the price book lacks, without a price. */
export function withUsualLines(book: BookContent): BookContent {
  const unpriced = usualLines.filter(({ name, kind, quantity }) =>
    book.lines.every(
      (one) => one.name !== name && (one.kind !== kind || one.quantity !== quantity),
    ),
  );
  return { ...book, lines: [...book.lines, ...unpriced.map((line) => ({ ...line, price: '' }))] };
}

/** YAML, without empty fields and without the lines that have no price. */
export function bookText({ lines, ...head }: BookContent): string {
  const fields = (of: object) =>
    Object.entries(of)
      .filter(([, value]) => value !== '')
      .map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  const items = lines
    .filter(({ price }) => price !== '')
    .map((line) => `  - ${fields(line).join('\n    ')}`);
  return [...fields(head), 'lines:', ...items, ''].join('\n');
}
