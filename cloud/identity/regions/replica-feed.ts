/** The home's stream of updates to one replica. */
import { messageOf } from '#common';
import type { IdentityCore } from '../core.ts';
import { storedEpoch } from '../facts/stored-facts.ts';
import { isInJournal, journalSince } from './journal.ts';
import type { RegionLink, Update } from './region-link.ts';
import { encodeChanges, type RowChange } from './replicated-tables.ts';
import { RowStore } from './row-store.ts';

export interface FeedParts {
  readonly core: IdentityCore;
  readonly link: RegionLink;
  readonly region: string;
  readonly run: string;
  addRevocations(revocations: readonly RowChange[]): Promise<void>;
}

const urgentBytesMax = 64 * 1024;

export class ReplicaFeed {
  error: string | undefined;
  private readonly parts: FeedParts;
  private epoch: number | undefined;
  private confirmedUs = 0;
  private running: Promise<void> = Promise.resolve();
  private next: Promise<void> | undefined;

  constructor(parts: FeedParts) {
    this.parts = parts;
  }

  get isCurrent(): boolean {
    return this.epoch !== undefined && this.epoch >= this.parts.core.epoch;
  }

  syncedUntilUs(): number {
    if (this.isCurrent) this.confirmedUs = this.parts.core.clock.nowUs();
    return this.confirmedUs;
  }

  /** Sends all earlier commits, or sets `error`. Concurrent callers share one update. */
  push(): Promise<void> {
    this.next ??= this.running.then(async () => {
      this.next = undefined;
      try {
        if (!(await this.send(() => this.changes()))) await this.send(() => this.snapshot());
        this.error = undefined;
      } catch (error) {
        this.error = messageOf(error);
      }
    });
    this.running = this.next;
    return this.next;
  }

  private async send(read: () => Promise<Update>): Promise<boolean> {
    const { core, link, region, addRevocations } = this.parts;
    const startedUs = core.clock.nowUs();
    const update = await read();
    const isUrgent = (update.changes?.length ?? 0) <= urgentBytesMax;
    const { isApplied, revocations } = await link.peer(region, isUrgent).receive(update);
    this.epoch = isApplied ? update.to.epoch : undefined;
    if (isApplied) this.confirmedUs = startedUs;
    if (revocations.length > 0) await addRevocations(revocations);
    return isApplied;
  }

  /** Probes an unknown position with an empty update, to build no snapshot for a dead replica. */
  private async changes(): Promise<Update> {
    const { core, run } = this.parts;
    const from = this.epoch;
    const empty = { to: { run, epoch: core.epoch }, from: core.epoch };
    if (from === undefined || this.isCurrent) return empty;
    return core.transaction(async (db) => {
      const epoch = await storedEpoch(db);
      if (!isInJournal(from, epoch)) return empty;
      const rows = await new RowStore(db, core.sealer).read(await journalSince(db, from));
      return { to: { run, epoch }, from, changes: await encodeChanges(rows) };
    });
  }

  private async snapshot(): Promise<Update> {
    const { core, run } = this.parts;
    const { epoch, rows } = await core.transaction(async (db) => ({
      epoch: await storedEpoch(db),
      rows: await new RowStore(db, core.sealer).readAll(),
    }));
    return { to: { run, epoch }, changes: await encodeChanges(rows) };
  }
}
