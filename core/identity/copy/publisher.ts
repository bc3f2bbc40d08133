/**
 * The only writer of the identity copy, in the control plane.
 *
 *  1. A change commits. Triggers have logged the keys that it touched.
 *  2. The current rows of those keys are appended and synced, and then the header.
 *  3. The data plane is notified. Without a response, the publisher waits for the data plane's
 *     lease to expire.
 *  4. The change is acknowledged.
 *
 * Each start compares the file with the database, to repair a crash after step 1 or a restore.
 */
import { dirname } from 'node:path';
import {
  type Clock,
  type Disk,
  Failure,
  isFailure,
  type Logger,
  type Random,
  replaceWhole,
} from '#common';
import type { State } from '#core/state';
import type { FactEntry } from '../facts/facts.ts';
import { allFacts, epochsLogged, factsChangedSince, storedEpoch } from '../facts/stored-facts.ts';
import type { Db, IdentityTables } from '../tables.ts';
import {
  type CopyHeader,
  contentOf,
  encodeHeader,
  encodeRecords,
  fileIdBytes,
  headerBytes,
  leaseMs,
  readEntries,
  readHeader,
  withFile,
} from './copy-file.ts';

export interface CopyTarget {
  readonly disk: Disk;
  readonly path: string;
  /** Notifies the data plane; resolves when the file is in force there. May fail or hang. */
  changed(): Promise<void>;
  /** Resolves when no other member serves an older copy. A failure fails the change. */
  readonly replicate?: (() => Promise<void>) | undefined;
}

export interface PublisherOptions {
  readonly copy: CopyTarget;
  readonly state: State;
  readonly sealingKey: Uint8Array;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

interface Written extends CopyHeader {
  readonly epoch: number;
  /** The size at which the file is compacted. */
  readonly endMax: number;
}

/** Small copies are not rewritten for every few changes. */
const slackBytes = 256 * 1024;

export class Publisher {
  private readonly options: PublisherOptions;
  /** Undefined while the file's content is unknown. */
  private written: Written | undefined;
  private isDoubted = false;
  private running: Promise<unknown> = Promise.resolve();
  private next: Promise<void> | undefined;

  constructor(options: PublisherOptions) {
    this.options = options;
  }

  isAt(epoch: number): boolean {
    return this.written?.epoch === epoch;
  }

  /** Resolves when every change committed before the call is in force in the data plane. */
  async publish(): Promise<void> {
    const { copy, clock, log } = this.options;
    await this.update();
    const confirmed = new AbortController();
    const notify = async () => {
      try {
        await copy.changed();
        confirmed.abort();
      } catch (error) {
        // The data plane may still be running, so its lease must expire first.
        log.debug({ err: error }, 'the data plane did not confirm a change of identity');
      }
    };
    // Timers are accurate to a millisecond.
    const leaseOver = clock.sleep(leaseMs + 2, confirmed.signal);
    void notify();
    await leaseOver.catch((error: unknown) => {
      if (!confirmed.signal.aborted) throw error;
    });
    await copy.replicate?.();
  }

  /** Resolves when the file has all earlier commits. Concurrent callers share one write. */
  update(): Promise<void> {
    if (this.next !== undefined) return this.next;
    const next = this.running.then(() => {
      this.next = undefined;
      return this.write();
    });
    this.next = next;
    this.running = Promise.allSettled([next]);
    return next;
  }

  /** Like `update`, but verifies the file's content first. */
  repair(): Promise<void> {
    this.isDoubted = true;
    return this.update();
  }

  async close(): Promise<void> {
    await this.running;
  }

  private async write(): Promise<void> {
    if (this.isDoubted) this.written = undefined;
    this.isDoubted = false;
    const { written } = this;
    if (written === undefined) return this.writeWhole();
    if (this.isAt(await storedEpoch(this.options.state.db.$extendTables<IdentityTables>()))) return;
    const { epoch, entries } = await this.read((db) => factsChangedSince(db, written.epoch));
    // The database was restored, or its change log no longer reaches the file's epoch.
    if (epoch < written.epoch || epoch - written.epoch > epochsLogged) return this.writeWhole();
    try {
      this.written = { ...written, epoch, end: await this.append(written, entries) };
    } catch (error) {
      this.options.log.warn({ err: error }, 'cannot append to the copy of identity; rewriting it');
      return this.writeWhole();
    }
    if (this.written.end > written.endMax) await this.compact(this.written);
  }

  private async append(written: Written, entries: readonly FactEntry[]): Promise<number> {
    if (entries.length === 0) return written.end;
    const records = encodeRecords(entries, written, this.options);
    const end = written.end + records.length;
    const { disk, path } = this.options.copy;
    await withFile(disk.open(path, 'write'), async (file) => {
      if (!encodeHeader(await readHeader(file)).equals(encodeHeader(written)))
        throw new Failure(
          'corrupt',
          'identity-copy-replaced',
          'The copy of identity was replaced while it was open, and must be rewritten',
          {
            facts: { path: file.path },
          },
        );
      await file.writeSynced([records], written.end);
      await file.writeSynced([encodeHeader({ ...written, end })], 0);
    });
    return end;
  }

  private async writeWhole(): Promise<void> {
    const { disk, path } = this.options.copy;
    this.written = undefined;
    const { epoch, entries } = await this.read(allFacts);
    try {
      const header = await this.headerIfHolding(entries);
      if (header === undefined) return await this.replace(epoch, entries);
      this.written = { ...header, epoch, endMax: endMaxFor(JSON.stringify(entries).length) };
    } catch (error) {
      // No copy means 503, whereas a stale copy could accept a revoked key.
      await disk.remove(path);
      await disk.syncDirectory(dirname(path));
      throw error;
    }
  }

  /** The file is up to date, so a failure here loses nothing. */
  private async compact(written: Written): Promise<void> {
    try {
      const { epoch, entries } = await this.read(allFacts);
      await this.replace(epoch, entries);
    } catch (error) {
      this.options.log.warn({ err: error }, 'cannot compact the copy of identity');
      this.written = { ...written, endMax: written.end + slackBytes };
    }
  }

  private async replace(epoch: number, entries: readonly FactEntry[]): Promise<void> {
    const { copy, random } = this.options;
    const fileId = random.bytes(fileIdBytes);
    const records = encodeRecords(entries, { fileId, end: headerBytes }, this.options);
    const header = { fileId, end: headerBytes + records.length };
    await copy.disk.makeDirectory(dirname(copy.path));
    await replaceWhole(copy.disk, copy.path, Buffer.concat([encodeHeader(header), records]));
    this.written = { ...header, epoch, endMax: endMaxFor(records.length) };
  }

  /** Undefined unless the file holds exactly these entries, which spares a rewrite at startup. */
  private async headerIfHolding(entries: readonly FactEntry[]): Promise<CopyHeader | undefined> {
    const { sealingKey, log, copy } = this.options;
    try {
      return await withFile(copy.disk.open(copy.path, 'write'), async (file) => {
        const header = await readHeader(file);
        const held = contentOf(await readEntries(file, header, { sealingKey, from: headerBytes }));
        const expected = contentOf(entries);
        if (held.size !== expected.size) return undefined;
        for (const [key, rows] of expected) if (held.get(key) !== rows) return undefined;
        // The file's writer may have been killed before the file was durable.
        await file.sync();
        await copy.disk.syncDirectory(dirname(copy.path));
        return header;
      });
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (error.kind !== 'missing') log.warn({ err: error }, 'rewriting the copy of identity');
      return undefined;
    }
  }

  /** One transaction, for a consistent snapshot. */
  private read(entriesOf: (db: Db) => Promise<FactEntry[]>) {
    return this.options.state.transaction(async (transaction) => {
      const db = transaction.$extendTables<IdentityTables>();
      return { epoch: await storedEpoch(db), entries: await entriesOf(db) };
    });
  }
}

const endMaxFor = (liveBytes: number) => 2 * liveBytes + slackBytes;
