/**
 * The home's stream of updates to one replica. While the replica's position is known, an update has
 * the rows of the journal. Otherwise, and once an hour, the two compare all rows:
 *
 *  1. The replica sends its branches, and the digest of each partition.
 *  2. If the replica has changes that the home lacks, the home fetches the replica's rows and
 *     reconciles them.
 *  3. The home sends the partitions that differ, and the digest that all rows must then have.
 */
import { Failure, isFailure, messageOf } from '#common';
import type { IdentityCore } from '../core.ts';
import { storedEpoch } from '../facts/stored-facts.ts';
import { differingPartitions, digestsOf, partitionOf, rootOf } from './digests.ts';
import { readBranches, VersionVector } from './history.ts';
import { isInJournal, journalSince } from './journal.ts';
import type { RegionHistory } from './reconcile.ts';
import type { Receipt, RegionLink, Summary, Update } from './region-link.ts';
import { decodeChanges, encodeChanges, type RowChange } from './replicated-tables.ts';
import { RowStore } from './row-store.ts';

export interface FeedParts {
  readonly core: IdentityCore;
  readonly link: RegionLink;
  readonly region: string;
  readonly run: string;
  addRevocations(revocations: readonly RowChange[]): Promise<void>;
  reconcile(history: Pick<RegionHistory, 'rows' | 'branches'>): Promise<void>;
}

const urgentBytesMax = 64 * 1024;
const compareEveryMs = 3_600_000;
/**
 * A comparison reads all rows, so a comparison that fails for a lasting reason is not repeated at
 * once.
 */
const retryMs = 10_000;

export class ReplicaFeed {
  error: string | undefined;
  /** The last comparison failed although the replica was reachable. */
  isUnverified = false;
  verifiedAtUs: number | undefined;
  /** How many rows the comparisons have repaired, in either region. */
  differences = 0;
  private readonly parts: FeedParts;
  private epoch: number | undefined;
  private confirmedUs = 0;
  private compareAtMs = 0;
  private running: Promise<void> = Promise.resolve();
  private next: Promise<void> | undefined;
  private isAsked = false;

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
        await this.update();
      } catch (error) {
        this.error = messageOf(error);
      }
    });
    this.running = this.next;
    return this.next;
  }

  /** Like `push`, with a comparison. */
  verify(): Promise<void> {
    this.isAsked = true;
    return this.push();
  }

  private async update(): Promise<void> {
    const { clock } = this.parts.core;
    const isDue = this.isAsked || clock.monotonicMs() >= this.compareAtMs;
    this.isAsked = false;
    if (this.epoch === undefined && !isDue) return;
    const update = this.epoch === undefined ? undefined : await this.changesSince(this.epoch);
    const isApplied = update !== undefined && (await this.send(update)).isApplied;
    if (isDue || !isApplied) await this.compare();
    this.error = undefined;
  }

  private async compare(): Promise<void> {
    const { clock } = this.parts.core;
    const startedUs = clock.nowUs();
    this.compareAtMs = 0;
    try {
      await this.repair();
      this.verifiedAtUs = startedUs;
    } catch (error) {
      this.isUnverified ||= !isFailure(error, 'unreachable');
      if (isFailure(error, 'unreachable') || isFailure(error, 'busy')) throw error;
      this.epoch = undefined;
      this.compareAtMs = clock.monotonicMs() + retryMs;
      throw error;
    }
    this.isUnverified = false;
    this.compareAtMs = clock.monotonicMs() + compareEveryMs;
  }

  private async repair(): Promise<void> {
    const { core, link, region, reconcile } = this.parts;
    const summary = await link.peer(region, true).summarize();
    const vector = new VersionVector(await readBranches(core.db));
    if (vector.unseenOf(summary.branches).length > 0) {
      const { rows, branches } = await link.peer(region, false).history();
      await reconcile({ rows: decodeChanges(rows), branches });
    }
    const receipt = await this.send(await this.rowsFor(summary));
    if (!receipt.isApplied)
      throw new Failure(
        'busy',
        'identity-changed',
        `Identity's rows in region ${region} changed during the comparison. It is repeated`,
      );
    this.differences += receipt.differences ?? 0;
  }

  private async send(update: Update & { readonly readAtUs: number }): Promise<Receipt> {
    const { link, region, addRevocations } = this.parts;
    const { readAtUs, ...message } = update;
    const isUrgent = (update.changes?.length ?? 0) <= urgentBytesMax;
    const receipt = await link.peer(region, isUrgent).receive(message);
    this.epoch = receipt.isApplied ? update.to.epoch : undefined;
    if (receipt.isApplied) this.confirmedUs = readAtUs;
    if (receipt.revocations.length > 0) await addRevocations(receipt.revocations);
    return receipt;
  }

  /** Undefined if the journal no longer reaches that far. An empty update probes the position. */
  private async changesSince(from: number) {
    const { core, run } = this.parts;
    const readAtUs = core.clock.nowUs();
    if (this.isCurrent) return { readAtUs, to: { run, epoch: from }, from };
    return core.transaction(async (db) => {
      const epoch = await storedEpoch(db);
      if (!isInJournal(from, epoch)) return undefined;
      const rows = await new RowStore(db, core.sealer).read(await journalSince(db, from));
      const branches = await readBranches(db, from);
      return { readAtUs, to: { run, epoch }, from, changes: encodeChanges(rows), branches };
    });
  }

  private async rowsFor(summary: Summary) {
    const { core, run } = this.parts;
    const readAtUs = core.clock.nowUs();
    const { epoch, rows, branches } = await core.transaction(async (db) => ({
      epoch: await storedEpoch(db),
      rows: await new RowStore(db, core.sealer).readAll(),
      branches: await readBranches(db),
    }));
    const digests = digestsOf(rows);
    const partitions = differingPartitions(digests, new Map(summary.digests));
    const sent = new Set(partitions);
    return {
      readAtUs,
      to: { run, epoch },
      changes: encodeChanges(rows.filter((row) => sent.has(partitionOf(row)))),
      branches: new VersionVector(summary.branches).unseenOf(branches),
      repair: { partitions, root: rootOf(digests), basis: summary.basis },
    };
  }
}
