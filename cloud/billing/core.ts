/** What every part of the billing service shares: the price books, and what usage costs by them. */
import { createHash } from 'node:crypto';
import type { Kysely, Transaction } from 'kysely';
import type { Events, NewEvent } from '#cloud/journal';
import { roomOf, type State } from '#cloud/state';
import { labelNames, listOpenUsage, listUsage, type UsageSpan, withLabels } from '#cloud/usage';
import { type Clock, type Logger, type Random, randomUuid } from '#common';
import { Bill, type Charge, type Period } from './money/charge.ts';
import { type PriceBook, parsePriceBook } from './money/price-book.ts';
import type { BillingTables } from './tables.ts';

export type Db = Kysely<BillingTables>;
export type Tx = Transaction<BillingTables>;

export interface BillingCoreOptions {
  readonly state: State;
  readonly events: Pick<Events, 'emit'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export interface Costs {
  readonly charges: readonly Charge[];
  /** Of all that was counted. */
  readonly usageDigest: string;
}

export interface Counted extends Period {
  readonly projectId: string | undefined;
  /** Price books up to this version; all without one. */
  readonly version?: number;
  /** Instead of those that are there. */
  readonly books?: readonly PriceBook[];
  /** Beyond now, as if everything stayed as it is. */
  readonly foresees?: boolean;
  /** A label by whose values charges are told apart. */
  readonly label?: string | undefined;
  /** Which spans the charges are of; all without it. */
  readonly shows?: (span: UsageSpan) => boolean;
}

const pageSpans = 5_000;

export class BillingCore {
  readonly db: Db;
  readonly log: Logger;
  readonly clock: Clock;
  private readonly state: State;
  private readonly events: BillingCoreOptions['events'];
  private readonly random: Random;

  constructor({ state, events, clock, random, log }: BillingCoreOptions) {
    this.state = state;
    this.events = events;
    this.random = random;
    this.db = state.db.$extendTables<BillingTables>();
    this.clock = clock;
    this.log = log;
  }

  nowUs(): number {
    return this.clock.nowUs();
  }

  change<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    return this.state.transaction((untyped) => work(roomOf<BillingTables>(untyped)), {
      lock: 'billing',
    });
  }

  /** The same with events, which are told when the change is done. */
  changeAndTell(
    work: (transaction: Tx, tell: (event: NewEvent) => Promise<void>) => Promise<void>,
  ): Promise<void> {
    return this.state.transaction((untyped) =>
      work(roomOf<BillingTables>(untyped), (event) => this.events.emit(untyped, event)),
    );
  }

  newId(): string {
    return randomUuid(this.random);
  }

  /** Up to a version, or all. */
  async priceBooks(version?: number): Promise<readonly PriceBook[]> {
    const all = this.db.selectFrom('billing_price_book').select('text').orderBy('version');
    const rows = await (version === undefined
      ? all
      : all.where('version', '<=', version)
    ).execute();
    return rows.map(({ text }) => parsePriceBook(text));
  }

  /** The one that is in force; undefined while nothing has a price. */
  async presentBook(): Promise<PriceBook | undefined> {
    const nowUs = this.nowUs();
    return (await this.priceBooks()).findLast(({ validFromUs }) => validFromUs <= nowUs);
  }

  /** Those that ever used anything. */
  async projects(): Promise<readonly string[]> {
    const ids = new Set<string>();
    const always = { fromUs: 0, toUs: this.nowUs() };
    for await (const page of this.pages(undefined, always))
      for (const { projectId } of page) ids.add(projectId);
    return [...ids].sort();
  }

  /** What these resources are at the moment. */
  usedNow(ids: readonly string[]): ReturnType<typeof listOpenUsage> {
    return listOpenUsage(this.state.db, ids);
  }

  /** Usage up to now: nobody pays for tomorrow. */
  async costs(counted: Counted): Promise<Costs> {
    const { projectId, version, books, foresees, label, shows, fromUs, toUs } = counted;
    const period = { fromUs, toUs: foresees === true ? toUs : Math.min(toUs, this.nowUs()) };
    const bill = new Bill(books ?? (await this.priceBooks(version)), period);
    const digest = createHash('sha256');
    if (period.fromUs < period.toUs)
      for await (const page of this.pages(projectId, period)) {
        const labelled = label === undefined ? [] : await withLabels(this.state.db, page, label);
        for (const [at, span] of page.entries()) {
          bill.add(
            span,
            label === undefined ? undefined : labelled[at]?.labels[label],
            shows?.(span),
          );
          digest.update(factLine(span, period));
        }
      }
    return { charges: bill.done(), usageDigest: digest.digest('hex') };
  }

  /** Names of labels, of a project or of all. */
  labelNames(projectId: string | undefined): Promise<readonly string[]> {
    return labelNames(this.state.db, projectId);
  }

  private async *pages(
    projectId: string | undefined,
    period: Period,
  ): AsyncIterable<readonly UsageSpan[]> {
    const query = {
      ...{ ...period, limit: pageSpans },
      ...(projectId === undefined ? {} : { projectId }),
    };
    for (let after: UsageSpan | undefined; ; ) {
      const spans = await listUsage(this.state.db, {
        ...query,
        ...(after === undefined ? {} : { after }),
      });
      yield spans;
      after = spans.at(-1);
      if (spans.length < pageSpans || after === undefined) return;
    }
  }
}

/** What of a span lies in the period, so that one that goes on afterwards is the same for ever. */
function factLine(span: UsageSpan, { fromUs, toUs }: Period): string {
  const from = Math.max(span.fromUs, fromUs);
  const to = Math.min(span.toUs ?? toUs, toUs);
  return `${JSON.stringify([span.kind, span.resourceId, span.projectId, span.facts, from, to])}\n`;
}
