/** The dashboard's price form, against the parser of the billing service. */
import { expect, test } from 'vitest';
import { acceptPriceBook } from '../../cloud/billing/money/check-price-book.ts';
import { contentOf } from '../../cloud/billing/money/price-book.ts';
import type { BookContent } from '../../dashboard/api/usage/prices.ts';
import { bookText, proposedBook } from '../../dashboard/pages/costs/price-book.ts';

const nowMs = Date.parse('2026-12-17T12:00:00Z');

test('the first book begins with this month, and every line that it offers is valid', () => {
  const first = proposedBook(undefined, nowMs);
  const lines = first.lines.map((line) => ({ ...line, price: '0.5' }));
  expect(first.valid_from).toBe('2026-12-01');
  expect(acceptPriceBook(bookText({ ...first, lines })).book.lines).toHaveLength(8);
});

test.each([
  ['2026-03-01', '2027-01-01'],
  ['2027-02-15', '2027-03-01'],
])('the book after one from %s begins on %s, and keeps what the form lacks', (last, next) => {
  const text = (day: string) => `
currency: JPY
digits: 0
valid_from: ${day}
issuer: "Wolke: \\"Süd\\" #1\\n東京"
lines:
  - { name: 'no', kind: server, when: { state: [running, paused] }, price: 0.0000001, per: hour }
  - { name: Volumes, kind: volume, price: '0.12345678901234567', per: month, tiers: [{ above: 9, price: 0 }] }
`;
  const proposed = proposedBook(contentOf(text(last)) as BookContent, nowMs);
  expect(acceptPriceBook(bookText(proposed)).book).toEqual(acceptPriceBook(text(next)).book);
});
