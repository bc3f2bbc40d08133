/** Moves the data plane's audit records from the outbox to the database. */
import { type Clock, inParallel } from '#common';
import {
  decodeOutboxRow,
  type IdentifiedRecord,
  type OutboxRows,
  rowNameAt,
} from '#common/audit/outbox-row';

export interface IntakeOptions {
  readonly outbox: Pick<OutboxRows, 'list' | 'remove'>;
  readonly clock: Clock;
  /** Commits the records, and ignores those that it already has. */
  store(records: readonly IdentifiedRecord[]): Promise<void>;
}

const pageRows = 50;
const removalsInFlightMax = 16;
/** How much older than a pass a row's name may be: its write takes time, and clocks differ. */
const slackUs = 600_000_000;
/**
 * Only a full pass reads the tombstones of the week. That pass finds the rows that arrived even
 * later.
 */
const fullPassEveryMs = 3_600_000;

export class AuditIntake {
  private readonly options: IntakeOptions;
  private passes: Promise<unknown> = Promise.resolve();
  private next: Promise<void> | undefined;
  private startName = '';
  private fullPassMs = 0;

  constructor(options: IntakeOptions) {
    this.options = options;
  }

  /** Resolves after a pass that began after the call. Callers that wait share one pass. */
  take(signal?: AbortSignal): Promise<void> {
    const pass = () => {
      this.next = undefined;
      return this.pass(signal);
    };
    this.next ??= this.passes.then(pass, pass);
    this.passes = this.next;
    return this.next;
  }

  private async pass(signal: AbortSignal | undefined): Promise<void> {
    const { outbox, clock, store } = this.options;
    const startedUs = clock.nowUs();
    if (clock.monotonicMs() - this.fullPassMs > fullPassEveryMs) this.startName = '';
    if (this.startName === '') this.fullPassMs = clock.monotonicMs();
    for (let after = this.startName; signal?.aborted !== true;) {
      const page = await outbox.list(after, pageRows);
      const known = page.flatMap(({ name, text }) => {
        const records = decodeOutboxRow(text);
        return records === undefined ? [] : [{ name, records }];
      });
      // Invariant: a row is removed only after its records are committed.
      await store(known.flatMap(({ records }) => records));
      await inParallel(known, removalsInFlightMax, ({ name }) => outbox.remove(name));
      const last = page.at(-1);
      if (last === undefined) break;
      after = last.name;
    }
    this.startName = rowNameAt(Math.max(0, startedUs - slackUs));
  }
}
