/**
 * Rates usage spans by the price book in force at each moment. Months are calendar months in UTC.
 * Nothing is rounded here; the caller rounds each line once.
 */

import { type Budget, isoDate } from '#common';
import type { UsageSpan } from '#core/usage';
import { Sum } from './exact.ts';
import type { PriceBook, PriceLine, Tier } from './price-book.ts';

export interface Period {
  readonly fromUs: number;
  /** Exclusive. */
  readonly toUs: number;
}

export interface Charge {
  readonly book: PriceBook;
  readonly line: PriceLine;
  readonly projectId: string;
  readonly label: string | undefined;
  readonly amount: Sum;
  /** In units times hours or months. */
  readonly quantity: Sum;
  cappedCount: number;
}

/** A period within one month and one price book. */
interface Section extends Period {
  readonly book: PriceBook;
  readonly monthUs: bigint;
}

const hourUs = 3_600_000_000n;
const chargeCost = 4;
const sumBytes = 600;

export class Bill {
  private readonly sections: readonly Section[];
  private readonly charges = new Map<PriceLine, Map<string, Charge>>();
  /** Costs with a cap and quantities with tiers, which can be priced only once all are summed. */
  private readonly held = new Map<PriceLine, Map<string, Map<Charge, Sum>>>();
  private readonly hidden = new Set<Charge>();
  private readonly budget: Budget | undefined;

  constructor(books: readonly PriceBook[], period: Period, budget?: Budget) {
    this.budget = budget;
    this.sections = sectionsOf(books, period);
  }

  /** A span that is not shown still uses its share of free amounts, tiers and caps. */
  add(span: UsageSpan, label?: string, isShown = true): void {
    this.budget?.charge(this.sections.length / 64);
    for (const section of this.sections) {
      const fromUs = Math.max(span.fromUs, section.fromUs);
      const toUs = Math.min(span.toUs ?? section.toUs, section.toUs);
      if (fromUs >= toUs) continue;
      this.budget?.charge(section.book.lines.length / 8);
      for (const line of section.book.lines)
        if (applies(line, span))
          this.charge(section, line, { ...span, label, isShown }, toUs - fromUs);
    }
  }

  /** Sorted by project, then in price book order. */
  done(): readonly Charge[] {
    for (const [line, sums] of this.held) for (const parts of sums.values()) share(line, parts);
    this.held.clear();
    const all = [...this.charges.values()].flatMap((projects) => [...projects.values()]);
    const books = new Set(this.sections.map(({ book }) => book));
    const order = new Map([...books].flatMap(({ lines }) => lines).map((line, at) => [line, at]));
    return all
      .filter((charge) => !this.hidden.has(charge))
      .sort((a, b) =>
        a.projectId === b.projectId
          ? (order.get(a.line) ?? 0) - (order.get(b.line) ?? 0) || compared(a.label, b.label)
          : a.projectId < b.projectId
            ? -1
            : 1,
      );
  }

  private charge(
    { book, monthUs, fromUs }: Section,
    line: PriceLine,
    span: LabeledSpan,
    us: number,
  ) {
    const { projectId, resourceId, label, facts, isShown } = span;
    const groups = this.charges.getOrInsertComputed(line, () => new Map());
    const group = `${isShown} ${label === undefined ? projectId : `${projectId} ${label}`}`;
    this.budget?.charge(chargeCost, groups.has(group) ? 0 : sumBytes * 2);
    const charge = groups.getOrInsertComputed(group, () => ({
      book,
      line,
      projectId,
      label,
      amount: new Sum(),
      quantity: new Sum(),
      cappedCount: 0,
    }));
    if (!isShown) this.hidden.add(charge);
    const count = line.quantity === undefined ? 1 : Number(facts[line.quantity.fact] ?? 0);
    // A fact that is not an integer counts as zero.
    const units = Number.isSafeInteger(count) ? BigInt(count) : 0n;
    const { part, whole } = timeOf(line, span, { us, monthUs });
    const above = units * part;
    const below = (line.quantity?.divisor ?? 1n) * whole;
    charge.quantity.add(above, below);
    const held = (key: string): Sum => {
      const sums = this.held.getOrInsertComputed(line, () => new Map());
      const month = isoDate(fromUs).slice(0, 7);
      const parts = sums.getOrInsertComputed(`${projectId} ${month} ${key}`, () => new Map());
      this.budget?.charge(chargeCost, parts.has(charge) ? 0 : sumBytes);
      return parts.getOrInsertComputed(charge, () => new Sum());
    };
    if (line.tiers !== undefined) {
      held('').add(above, below);
      return;
    }
    const numerator = above * line.price.units;
    const denominator = below * line.price.scale;
    (line.monthlyCap === undefined ? charge.amount : held(resourceId)).add(numerator, denominator);
  }
}

export function totalOf(charges: readonly Charge[]): Sum {
  const total = new Sum();
  for (const { amount } of charges) total.addAll(amount);
  return total;
}

type LabeledSpan = UsageSpan & Pick<Charge, 'label'> & { readonly isShown: boolean };

const compared = (a = '', b = ''): number => (a === b ? 0 : a < b ? -1 : 1);

/** Prices the total quantity, and divides the amount in proportion to usage. */
function share(line: PriceLine, parts: ReadonlyMap<Charge, Sum>): void {
  const all = new Sum();
  for (const sum of parts.values()) all.addAll(sum);
  const price = line.tiers === undefined ? capOf(line, all) : tiered(line.tiers, all);
  for (const [charge, sum] of parts) {
    if (line.tiers === undefined && price !== all) charge.cappedCount++;
    charge.amount.addAll(parts.size === 1 ? price : price.shareOf(sum, all));
  }
}

/** The duration in the price's time unit; for counters, the fraction within the section. */
function timeOf(
  { per }: PriceLine,
  { fromUs, toUs }: UsageSpan,
  { us, monthUs }: { readonly us: number; readonly monthUs: bigint },
): { readonly part: bigint; readonly whole: bigint } {
  if (per !== undefined) return { part: BigInt(us), whole: per === 'hour' ? hourUs : monthUs };
  const allUs = (toUs ?? fromUs + us) - fromUs;
  return us === allUs ? { part: 1n, whole: 1n } : { part: BigInt(us), whole: BigInt(allUs) };
}

function tiered(tiers: readonly Tier[], quantity: Sum): Sum {
  const total = new Sum();
  for (const [at, { above, price }] of tiers.entries()) {
    const { numerator, denominator } = quantity.part(above, tiers[at + 1]?.above);
    total.add(numerator * price.units, denominator * price.scale);
  }
  return total;
}

function capOf({ monthlyCap }: PriceLine, amount: Sum): Sum {
  if (monthlyCap === undefined) return amount;
  const most = new Sum();
  most.add(monthlyCap.units, monthlyCap.scale);
  return amount.isMoreThan(most) ? most : amount;
}

function applies({ kind, when }: PriceLine, span: UsageSpan): boolean {
  if (kind !== span.kind) return false;
  return Object.entries(when).every(([name, values]) => {
    const value = span.facts[name];
    return value !== undefined && value !== null && values.includes(value);
  });
}

/** The start of the month that is `later` months after the one containing `us`. */
export function monthStartUs(us: number, later = 0): number {
  const date = new Date(us / 1_000);
  return Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + later) * 1_000;
}

function sectionsOf(books: readonly PriceBook[], { fromUs, toUs }: Period): Section[] {
  const inOrder = books.toSorted((a, b) => a.validFromUs - b.validFromUs);
  const sections: Section[] = [];
  // Usage before the first price book is free.
  for (let at = Math.max(fromUs, inOrder[0]?.validFromUs ?? toUs); at < toUs;) {
    const book = inOrder.findLast(({ validFromUs }) => validFromUs <= at);
    const nextBook = inOrder.find(({ validFromUs }) => validFromUs > at)?.validFromUs ?? toUs;
    const nextMonth = monthStartUs(at, 1);
    const end = Math.min(toUs, nextBook, nextMonth);
    const monthUs = BigInt(nextMonth - monthStartUs(at));
    if (book !== undefined) sections.push({ book, monthUs, fromUs: at, toUs: end });
    at = end;
  }
  return sections;
}
