/** Implements `FencedBlobs` with full replicas. */
import { Failure, giveBack, isFailure } from '#common';
import { type BlobInfo, type BlobKey, blobReadBytesMax, type Fence } from '#wire';
import type { FencedBlobs, Journal } from '../blobs.ts';
import type { Core } from '../core.ts';
import { gather, readOrder, sendHedged } from '../gather.ts';
import { Quorum, quorumFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import { AppendWindow } from './append-window.ts';
import { blobKeyOf } from './blob-key.ts';
import type { BlobPlaces } from './blob-places.ts';
import type { BlobRepair } from './blob-repair.ts';
import { type Lookup, lookUpFenced } from './fenced-lookup.ts';
import { listAllRecords, recordBatchMax, recordKey } from './journal-records.ts';
import { JournalTrimmer } from './journal-trimmer.ts';

export class ReplicatedFencedBlobs implements FencedBlobs {
  private readonly core: Core;
  private readonly repair: BlobRepair;
  private readonly windows = new Map<string, AppendWindow>();
  private readonly trimmer: JournalTrimmer;
  private readonly places: BlobPlaces;

  constructor(core: Core, repair: BlobRepair, places: BlobPlaces) {
    this.places = places;
    this.core = core;
    this.repair = repair;
    this.trimmer = new JournalTrimmer(core);
  }

  async exists(id: string, fence?: Fence): Promise<boolean> {
    for (const key of this.places.of(id)) {
      const ask: Lookup<unknown>['ask'] = (device) => device.statBlob(key);
      const found = await this.lookUp({ hash: key.hash, fence, ask });
      if (found.some((info) => info !== undefined)) return true;
    }
    return false;
  }

  append(journal: string, index: number, record: Buffer, fence: Fence): Promise<void> {
    const { core } = this;
    return core.epochs.within(async () => {
      const { placement } = core;
      const window = this.windows.get(journal);
      const journalKey = window?.journal ?? this.keyOf(journal);
      const key = recordKey(journalKey, index);
      const replicas = core.primariesOf(key.hash);
      const quorum = new Quorum<Replica>(replicas.length);
      const [chunks, options] = [[record], { fence, isJournal: true }];
      const send = (replica: Replica) => {
        const put = () =>
          replica.call('blob', record.length, (device) => device.putBlob(key, chunks, options));
        return window === undefined ? put() : window.send(replica, record.length, put);
      };
      const sort = (replica: Replica) => quorum.yes(replica.device, replica);
      if ((await gather<void>({ quorum, replicas, send, sort })) !== 'enough')
        throw quorumFailure('blob', quorum.failures);
      window?.noteCompleted();
      const holders = () => quorum.answers.map(({ value }) => value);
      if (core.placement !== placement) await this.repair.settle(key, record.length, holders());
      else if (window === undefined && !this.windows.has(journal))
        this.openWindow(journalKey, holders().slice(0, quorum.thresholds.majority));
    });
  }

  async readJournal(journal: string, fence: Fence): Promise<Journal> {
    const key = this.keyOf(journal);
    const { prefix, hasGap } = await this.longestPrefix(key, fence);
    const records: Buffer[] = [];
    while (prefix.length > 0) {
      const reads = prefix.splice(0, recordBatchMax).map((record) => this.read(record));
      for (const record of await Promise.all(reads)) {
        if (record === undefined) return { records, isCut: true };
        records.push(record);
      }
    }
    // A record is appended only when its predecessor has been acknowledged.
    return { records, isCut: hasGap && this.core.primariesOf(key.hash).length === 1 };
  }

  async journalBlobs(journal: string): Promise<string[]> {
    const { prefix } = await this.longestPrefix(this.keyOf(journal), undefined);
    return prefix.map(({ id }) => id);
  }

  async trim(journal: string, count?: number): Promise<void> {
    this.windows.get(journal)?.close();
    await this.trimmer.trim(this.keyOf(journal), count);
  }

  close(): void {
    for (const window of this.windows.values()) window.close();
    this.trimmer.close();
  }

  private openWindow(journal: BlobKey, fastest: readonly Replica[]): void {
    const { clock } = this.core;
    const onCaughtUp = () => this.windows.delete(journal.id);
    this.windows.set(journal.id, new AppendWindow({ journal, fastest, clock, onCaughtUp }));
  }

  /** Each record may be on a different majority, so no single device need have them all. */
  private async longestPrefix(journal: BlobKey, fence: Fence | undefined) {
    const ask: Lookup<BlobInfo[]>['ask'] = (device) => listAllRecords(device, journal);
    const listings = await this.lookUp({ hash: journal.hash, fence, ask });
    const recordsById = new Map(listings.flat().map((record) => [record.id, record]));
    const prefix: BlobInfo[] = [];
    for (;;) {
      const next = recordsById.get(recordKey(journal, prefix.length).id);
      if (next === undefined) return { prefix, hasGap: prefix.length < recordsById.size };
      prefix.push(next);
    }
  }

  /**
   * Without read repair, since the reader is about to trim the journal. Undefined if the only
   * replica has failed its checksum. A read error proves no loss, because it may pass.
   */
  private async read(record: BlobInfo): Promise<Buffer | undefined> {
    const { hash, length } = record;
    const primaries = this.core.primariesOf(hash);
    const whole = Buffer.alloc(length);
    for (let offset = 0; offset < length; offset += blobReadBytesMax) {
      const readBytes = Math.min(blobReadBytesMax, length - offset);
      const { answers, failures } = await sendHedged<Buffer>({
        wheel: this.core.wheel,
        kind: 'blob',
        candidates: readOrder(primaries, hash, 'blob'),
        needed: 1,
        send: (replica) =>
          replica.call('blob', 0, (device) => device.readBlob(record, offset, readBytes)),
        late: giveBack,
      });
      const part = answers[0]?.value;
      const cause = failures[0]?.error;
      if (primaries.length === 1 && isFailure(cause, 'corrupt')) {
        if (cause.code === 'blob-corrupt') return undefined;
        throw journalUnreadable(cause);
      }
      if (part === undefined) throw quorumFailure('blob', failures);
      part.copy(whole, offset);
      giveBack(part);
    }
    return whole;
  }

  private lookUp<T>(lookup: Lookup<T>): Promise<T[]> {
    return this.core.epochs.within(() => lookUpFenced(this.core, lookup));
  }

  private keyOf(id: string): BlobKey {
    return blobKeyOf(this.core.hasher, id);
  }
}

function journalUnreadable(cause: Failure): Failure {
  const message =
    "The disk cannot read the only copy of the volume's last flushed writes. Retry later. If the error stays, copy the disk with ddrescue, and the volume opens without those writes";
  return new Failure('unreachable', 'journal-unreadable', message, { cause });
}
