/**
 * Spares the counts of one quota the scan of containers with many unfinished uploads (DESIGN.md).
 *
 * Invariant: the parts of those uploads are at most what the scans found, plus the claims that had
 * not ended when this object was created.
 */
import type { Clock } from '#common';
import type { PartitionTotals } from '#quorum';
import type { PartCounter } from '../containers/container-holdings.ts';
import type { CountedContainer } from '../containers/counted-container.ts';
import type { Amount } from './quota-service.ts';

/** The claims that have ended under the quota, by API node. */
export type EndedClaims = ReadonlyMap<string, Amount>;

interface Scan {
  readonly container: CountedContainer;
  readonly uploads: number;
  readonly parts: PartitionTotals;
}

/** Up to this many uploads are scanned at every count, in one round of calls. */
const scannedEachTimeMax = 32;
const reuseMsMin = 10_000;
/** A slow scan is reused for this multiple of its duration. */
const reuseRatio = 20;

export class KeptParts implements PartCounter {
  /** An upload may have been completed or aborted since its scan. */
  mayBeTooHigh = false;
  private readonly clock: Clock;
  private readonly before: EndedClaims;
  private readonly scans = new Map<string, Scan>();
  /** The number of uploads that were added since the scans. */
  private addedUploads = 0;
  private expiresMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, before: EndedClaims) {
    this.clock = clock;
    this.before = before;
  }

  get containers(): CountedContainer[] {
    return [...this.scans.values()].map(({ container }) => container);
  }

  get isExpired(): boolean {
    return this.clock.monotonicMs() >= this.expiresMs;
  }

  /** The least that a count of `found` proves, given what `findMissed` returned. */
  leastOf(found: Amount, missed: Amount): Amount {
    // A new part may have replaced a larger one.
    if (!this.mayBeTooHigh && !this.isExpired && missed.entries === 0) return found;
    let { bytes, entries } = found;
    for (const { parts } of this.scans.values()) {
      bytes -= parts.bytes;
      entries -= parts.rows;
    }
    return { ...found, bytes, entries };
  }

  async count(
    container: CountedContainer,
    uploads: number,
    scan: () => Promise<PartitionTotals>,
  ): Promise<PartitionTotals> {
    const known = this.scans.get(container.id);
    if (known !== undefined && uploads > scannedEachTimeMax) {
      this.mayBeTooHigh ||= uploads < known.uploads;
      this.addedUploads += Math.max(0, uploads - known.uploads);
      this.scans.set(container.id, { ...known, uploads });
      return known.parts;
    }
    const startedMs = this.clock.monotonicMs();
    const parts = await scan();
    if (uploads <= scannedEachTimeMax) return parts;
    const nowMs = this.clock.monotonicMs();
    const reuseMs = Math.max(reuseMsMin, reuseRatio * (nowMs - startedMs));
    this.expiresMs = Math.min(this.expiresMs, nowMs + reuseMs);
    this.scans.set(container.id, { container, uploads, parts });
    return parts;
  }

  /**
   * The most that the scans lack. Undefined if a node has restarted or is silent, or if uploads
   * were begun without claims, as while the quota was lifted.
   */
  findMissed(now: EndedClaims): Amount | undefined {
    if ([...this.before.keys()].some((name) => !now.has(name))) return undefined;
    const missed = { bytes: 0, objects: 0, entries: 0 };
    let objects = 0;
    for (const [name, ended] of now) {
      const since = (of: keyof Amount) => ended[of] - (this.before.get(name)?.[of] ?? 0);
      if (since('bytes') < 0 || since('entries') < 0) return undefined;
      objects += since('objects');
      // A part is an entry but no object. A tally does not distinguish the bytes of parts from
      // those of objects.
      const parts = since('entries') - since('objects');
      if (parts <= 0) continue;
      missed.entries += parts;
      missed.bytes += since('bytes');
    }
    // The claims of the newest uploads may not have ended.
    return this.addedUploads > objects + scannedEachTimeMax ? undefined : missed;
  }
}
