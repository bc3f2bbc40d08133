/** The core of the billing service: loads price books and rates usage. */
import { createHash } from 'node:crypto';
import type { Kysely, Transaction } from 'kysely';
import type { TaskPool } from '#common';
import { ServiceCore, type ServiceParts } from '#core/api';
import type { Events, NewEvent } from '#core/journal';
import { tablesOf } from '#core/state';
import { listUsage, type UsageSpan, withLabels } from '#core/usage';
import { Bill, type Charge, type Period } from './money/charge.ts';
import { type PriceBook, parsePriceBook } from './money/price-book.ts';
import type { LabelledSpan } from './money/report-thread.ts';
import type { BillingTables } from './tables.ts';

export type Db = Kysely<BillingTables>;
export type Tx = Transaction<BillingTables>;

type ServerNames = (ids: readonly string[]) => Promise<ReadonlyMap<string, string>>;

/** In place of a label's name: each resource is labelled with its own ID. */
export const byResource = Symbol('by resource');
export type Grouping = string | typeof byResource | undefined;

export interface BillingCoreOptions extends ServiceParts {
  readonly events: Pick<Events, 'emit'>;
  readonly pool: TaskPool;
  /** By ID, including deleted servers. Without it, bills show only the IDs. */
  readonly serverNames?: ServerNames;
  readonly directory?: ProjectDirectory;
}

export interface ProjectDirectory {
  /** Also that of a deleted project. */
  findName(id: string): Promise<string | undefined>;
  /** The project of the cloud's own data, which nobody is billed for. */
  findInternal(): Promise<string | undefined>;
}

export interface Costs {
  readonly charges: readonly Charge[];
  readonly usageDigest: string;
}

export interface CostQuery extends Period {
  readonly projectId: string | undefined;
  /** A project to leave out. */
  readonly except?: string | undefined;
  /** The newest price book version to use; all by default. */
  readonly version?: number;
  /** Extrapolates current usage into the future. */
  readonly foresees?: boolean;
  /** Labels the charges of servers with their IDs. */
  readonly byServer?: boolean;
}

interface SpanQuery extends Period {
  readonly projectId: string | undefined;
  readonly after: UsageSpan | undefined;
  readonly limit: number;
  readonly label?: Grouping;
}

const pageSpans = 5_000;

export class BillingCore extends ServiceCore<BillingTables> {
  readonly pool: TaskPool;
  readonly serverNames: ServerNames;
  readonly directory: ProjectDirectory | undefined;
  private readonly events: BillingCoreOptions['events'];
  /** Cached by text. Price books are few. */
  private readonly parsed = new Map<string, PriceBook>();

  constructor(options: BillingCoreOptions) {
    super(options);
    this.pool = options.pool;
    this.serverNames = options.serverNames ?? (async () => new Map());
    this.directory = options.directory;
    this.events = options.events;
  }

  override change<T>(work: (transaction: Tx) => Promise<T>): Promise<T> {
    return super.change(work, 'billing');
  }

  changeWithEvents(
    work: (transaction: Tx, emit: (event: NewEvent) => Promise<void>) => Promise<void>,
  ): Promise<void> {
    return this.state.transaction((untyped) =>
      work(tablesOf<BillingTables>(untyped), (event) => this.events.emit(untyped, event)),
    );
  }

  async priceBooks(version?: number): Promise<readonly PriceBook[]> {
    const all = this.db.selectFrom('billing_price_book').select('text').orderBy('version');
    const rows = await (version === undefined
      ? all
      : all.where('version', '<=', version)
    ).execute();
    return rows.map(({ text }) => {
      return this.parsed.getOrInsertComputed(text, () => parsePriceBook(text));
    });
  }

  /** The price book in force; undefined before the first one. */
  async currentBook(): Promise<PriceBook | undefined> {
    const nowUs = this.nowUs();
    return (await this.priceBooks()).findLast(({ validFromUs }) => validFromUs <= nowUs);
  }

  async projects(): Promise<readonly string[]> {
    const ids = new Set<string>();
    const always = { fromUs: 0, toUs: this.nowUs() };
    for await (const page of this.pages(undefined, always))
      for (const { projectId } of page) ids.add(projectId);
    return [...ids].sort();
  }

  /** For invoices and budgets. It has no request budget, so any amount of usage is invoiced. */
  async costs(query: CostQuery): Promise<Costs> {
    const { projectId, version, foresees, byServer, fromUs, toUs } = query;
    const period = { fromUs, toUs: foresees === true ? toUs : Math.min(toUs, this.nowUs()) };
    const bill = new Bill(await this.priceBooks(version), period);
    const digest = createHash('sha256');
    if (period.fromUs < period.toUs)
      for await (const page of this.pages(projectId, period))
        for (const span of page) {
          if (span.projectId === query.except) continue;
          bill.add(span, byServer && span.kind === 'server' ? span.resourceId : undefined);
          digest.update(factLine(span, period));
        }
    return { charges: bill.done(), usageDigest: digest.digest('hex') };
  }

  async spans({ projectId, after, label, ...query }: SpanQuery): Promise<readonly LabelledSpan[]> {
    const spans = await listUsage(this.state.db, {
      ...query,
      ...(projectId === undefined ? {} : { projectId }),
      ...(after === undefined ? {} : { after }),
    });
    if (label === undefined) return spans;
    if (label === byResource) return spans.map((span) => ({ ...span, label: span.resourceId }));
    const labelled = await withLabels(this.state.db, spans, label);
    return spans.map((span, at) => ({ ...span, label: labelled[at]?.labels[label] }));
  }

  private async *pages(
    projectId: string | undefined,
    period: Period,
  ): AsyncIterable<readonly UsageSpan[]> {
    for (let after: UsageSpan | undefined; ;) {
      const spans = await this.spans({ ...period, projectId, after, limit: pageSpans });
      yield spans;
      after = spans.at(-1);
      if (spans.length < pageSpans || after === undefined) return;
    }
  }
}

/** Clips the span to the period, so that later usage does not change the digest. */
function factLine(span: UsageSpan, { fromUs, toUs }: Period): string {
  const from = Math.max(span.fromUs, fromUs);
  const to = Math.min(span.toUs ?? toUs, toUs);
  return `${JSON.stringify([span.kind, span.resourceId, span.projectId, span.facts, from, to])}\n`;
}
