import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import type { UsageSpan } from '#core/usage';
import { Bill } from '../money/charge.ts';
import { parsePriceBook } from '../money/price-book.ts';
import { contentOf, monthOf, type Terms } from './content.ts';
import { csvOf } from './csv.ts';
import { pageOf } from './page.ts';
import { sheetOf } from './sheet.ts';

const month = monthOf('2026-04');
const hourUs = 3_600_000_000;
const book = parsePriceBook(`
currency: EUR
valid_from: 2026-01-01
tax_name: VAT
tax: 22
lines:
  - { name: Capped, kind: server, price: 3600, per: hour, monthly_cap: 5000 }
  - { name: Tiered, kind: server, price: 3600, per: hour, free: 1, tiers: [{ above: 2, price: 1200 }], tax: 9.5 }
  - { name: Costly, kind: server, price: 1000000, per: month }
  - { name: Cheap, kind: server, price: 0.015, per: hour, tax: 0 }
`);
const current: Terms = { customer: undefined, credits: [], format: 2 };

async function invoice(
  durationsUs: readonly number[],
  terms: Terms,
  corrects: number | null = null,
) {
  const bill = new Bill([book], month);
  for (const [at, us] of durationsUs.entries()) {
    const span: UsageSpan = {
      kind: 'server',
      resourceId: `${at}`,
      projectId: 'p',
      facts: {},
      fromUs: month.fromUs,
      toUs: month.fromUs + us,
    };
    bill.add(span);
  }
  const core = {
    costs: async () => ({ charges: bill.done(), usageDigest: '' }),
    priceBooks: async () => [book],
  };
  const content = await contentOf(
    core,
    { project_id: 'p', month: '2026-04', corrects, price_book: 1 },
    undefined,
  );
  return {
    csv: csvOf(content, terms, 1),
    sheet: sheetOf(content, terms, { number: 1, issued_at_us: month.toUs }),
  };
}

/** Evaluates `a * b + c * d` to cents, in fixed point and without the product's arithmetic. */
function cents(calculation: string): bigint {
  const negated = /^\((.*)\) \* -1$/.exec(calculation)?.[1];
  if (negated !== undefined) return -cents(negated);
  const fixed = (text: string) =>
    BigInt(text.replace(/(\d+)\.?(\d*)/, (_all, whole, part) => whole + part.padEnd(30, '0')));
  const products = calculation.split(' + ').map((term) =>
    term
      .split(' * ')
      .map(fixed)
      .reduce((a, b) => a * b),
  );
  return (products.reduce((a, b) => a + b) + 5n * 10n ** 57n) / 10n ** 58n;
}

test('every line and tax of an invoice or credit note follows from its printed calculation', async () => {
  const random = seededRandom(44);
  const months = Array.from({ length: 100 }, () =>
    Array.from({ length: 1 + random.below(4) }, () => 1 + random.below(2 ** 30) * 7),
  );
  for (const durations of [[hourUs / 3], ...months])
    for (const corrects of [null, 7]) {
      const rows = (await invoice(durations, current, corrects)).csv
        .split('\r\n')
        .slice(1, -2)
        .map((row) => row.split(','));
      expect(rows).toHaveLength(7);
      const units = (text = '') => BigInt(text.replace('.', ''));
      for (const row of rows) expect(cents(row[12] ?? ''), row.join()).toBe(units(row[8]));
      for (const tax of rows.slice(4)) {
        const lines = rows.slice(0, 4).filter((line) => line[10] === tax[10]);
        expect(units(tax[11])).toBe(lines.reduce((sum, line) => sum + units(line[8]), 0n));
      }
    }
});

test('the page and the PDF show caps, free amounts, tiers and the net sum of each tax rate', async () => {
  const { sheet } = await invoice([2 * hourUs, hourUs / 2], current);
  expect([...sheet.rows, ...sheet.sums].map((row) => row.join('|'))).toEqual([
    'Capped (VAT 22 %)|2.5 server hour||6800.00 EUR',
    '– at the monthly cap|1 resource|5000|',
    '– below the monthly cap of 5000 each|0.5 server hour|3600|',
    'Tiered (VAT 9.5 %)|2.5 server hour||4200.00 EUR',
    '– free up to 1|1 server hour|0|',
    '– above 1 up to 2|1 server hour|3600|',
    '– above 2|0.5 server hour|1200|',
    'Costly (VAT 22 %)|0.00347222 server month|1000000|3472.22 EUR',
    'Cheap (VAT 0 %)|2.5 server hour|0.015|0.04 EUR',
    'Net|14472.26 EUR',
    'VAT 22 % of 10272.22 EUR|2259.89 EUR',
    'VAT 9.5 % of 4200.00 EUR|399.00 EUR',
    'VAT 0 % of 0.04 EUR|0.00 EUR',
    'Total|17131.15 EUR',
  ]);
});

test('an invoice issued in format 1 keeps its bytes', async () => {
  const { csv, sheet } = await invoice([2 * hourUs, hourUs / 2], {
    customer: undefined,
    credits: [],
  });
  // Computed by release 9fb59517. The PDF is drawn from the sheet alone.
  expect(hash('sha256', csv + pageOf(sheet) + JSON.stringify(sheet))).toBe(
    '576908b4a3feb0958bf5bdc7e43ef5c82be5bddbbd95bd6ba63cdc57e0b6e3f9',
  );
});
