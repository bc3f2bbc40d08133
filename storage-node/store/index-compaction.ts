/** LevelDB compacts only when it is written, so an index at rest would keep its deleted entries. */
import type { IndexStore } from '../index/index-store.ts';
import type { Ledger } from './ledger.ts';

/** A step rewrites the tables of this many entries, so that none makes the disk look hung. */
const stepEntries = 20_000;
/**
 * A dead record leaves about this many bytes in the index: its entry, and the entry that replaced
 * or deleted it.
 */
const staleBytesPerRecord = 128;
const staleShareMax = 1 / 4;
const staleBytesMin = 256 * 1024;
const [firstKey, lastKey] = ['\u0001', '\u007f'];

export class IndexCompaction {
  private readonly index: IndexStore;
  private readonly ledger: Ledger;
  /** The ledger's count of dropped records at which the index had no stale entry. */
  private cleanRecords: number;
  /** Set during a round. */
  private cursor: string | undefined;

  constructor(index: IndexStore, ledger: Ledger) {
    this.index = index;
    this.ledger = ledger;
    // The stale entries of earlier runs are estimated: an entry is less than twice as large as its
    // record.
    const staleBytes = Math.max(0, index.sizeBytes - 2 * ledger.liveBytes);
    this.cleanRecords = -staleBytes / staleBytesPerRecord;
  }

  get isDue(): boolean {
    const { index, ledger } = this;
    const staleBytes = (ledger.dropped.records - this.cleanRecords) * staleBytesPerRecord;
    const staleBytesMax = Math.max(staleBytesMin, index.sizeBytes * staleShareMax);
    return this.cursor !== undefined || Math.min(staleBytes, index.sizeBytes) > staleBytesMax;
  }

  async step(): Promise<void> {
    const { index, cursor: from = firstKey } = this;
    const { records } = this.ledger.dropped;
    const range = { from, until: lastKey, limit: stepEntries, keysOnly: true };
    const next = (await index.scan(range)).entries[stepEntries - 1]?.[0];
    await index.compact(from, next ?? lastKey);
    if (from === firstKey) this.cleanRecords = records;
    this.cursor = next;
  }
}
