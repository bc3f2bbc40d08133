/** Deletes journals. Missed deletions are retried, or repair would restore the records. */
import { isFailure, type Timer } from '#common';
import type { BlobKey } from '#wire';
import type { Core } from '../core.ts';
import { gather } from '../gather.ts';
import { Quorum, quorumFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import { listRecords, recordBatchMax, recordKey } from './journal-records.ts';

const retryMs = 10_000;
/**
 * The oldest missed deletions are kept, since a failed device lacks the later records. Garbage
 * collection does the rest.
 */
const unfinishedMax = 1024;

export class JournalTrimmer {
  private readonly core: Core;
  /** By device. */
  private readonly unfinished = new Map<number, BlobKey[]>();
  private timer: Timer | undefined;
  private isClosed = false;

  constructor(core: Core) {
    this.core = core;
  }

  async trim(journal: BlobKey, count: number | undefined): Promise<void> {
    const replicas = this.core.primariesOf(journal.hash);
    const quorum = new Quorum<void>(replicas.length);
    const send = (replica: Replica) =>
      trimOn(replica, journal, count).catch((error: unknown) => {
        this.retryLater(replica.device, journal);
        throw error;
      });
    const sort = ({ device }: Replica) => quorum.yes(device, undefined);
    const verdict = await gather<void>({ quorum, replicas, send, sort });
    if (verdict !== 'enough') throw quorumFailure('blob', quorum.failures);
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private retryLater(device: number, journal: BlobKey): void {
    const journals = this.unfinished.get(device) ?? [];
    if (journals.length < unfinishedMax) journals.push(journal);
    this.unfinished.set(device, journals);
    this.schedule();
  }

  private schedule(): void {
    if (this.isClosed || this.unfinished.size === 0) return;
    this.timer ??= this.core.clock.after(retryMs, async () => {
      for (const [device, journals] of [...this.unfinished]) await this.retry(device, journals);
      this.timer = undefined;
      this.schedule();
    });
  }

  private async retry(device: number, journals: BlobKey[]): Promise<void> {
    try {
      for (let [journal] = journals; journal !== undefined; [journal] = journals) {
        const primaries = this.core.primariesOf(journal.hash);
        // The failed device first: repair may have copied its records to the others.
        const failed = primaries.filter((replica) => replica.device === device);
        for (const replica of new Set([...failed, ...primaries])) await trimOn(replica, journal);
        journals.shift();
      }
      this.unfinished.delete(device);
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      this.core.log.debug({ err: error, device }, 'could not trim a journal; retrying');
    }
  }
}

async function trimOn(replica: Replica, journal: BlobKey, count?: number): Promise<void> {
  const records =
    count === undefined
      ? await replica.call('scan', 0, (device) => listRecords(device, journal))
      : Array.from({ length: count }, (_, index) => recordKey(journal, index));
  while (records.length > 0) {
    const keys = records.splice(0, recordBatchMax);
    await replica.call('blob', 0, (device) =>
      Promise.all(keys.map((key) => device.deleteBlob(key))),
    );
  }
}
