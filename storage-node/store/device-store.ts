/** A store on disk: validates requests, checks free space, and dispatches to its components. */

import { type Clock, type Metrics, type RunningJob, type StepOutcome, startJob } from '#common';
import {
  type AcceptOutcome,
  type Aggregate,
  type BlobInfo,
  type BlobKey,
  type BlobListRequest,
  type BlobWriteOptions,
  type BlobWriter,
  blobBytesMax,
  type DeviceScanReply,
  type DeviceScanRequest,
  type DeviceService,
  type DeviceStatus,
  type Fence,
  type PrepareOutcome,
  type Row,
  type RowKey,
  type RowParts,
  type RowWrite,
  type ScanPage,
  type ScanRequest,
  type Version,
} from '#wire';
import {
  checkBlobKey,
  checkBlobLength,
  checkBlobList,
  checkBlobRead,
  checkBlobWrite,
  checkFence,
  checkPartition,
  checkRowKey,
  checkRowWrite,
  checkScan,
  checkVersion,
  totalLength,
} from '../checks.ts';
import { checkDeviceScan } from '../device-scan.ts';
import { refusalOf } from '../failures.ts';
import { cleanKey } from '../index/keys.ts';
import { Admission, type Need } from '../space/admission.ts';
import { classOfBlob, classOfRow } from '../space/reserve.ts';
import { asDeviceFailure } from '../space/space.ts';
import { type BackgroundPacer, backgroundPacerOf } from './background-pacer.ts';
import { readBlobNow } from './blobs/read-now.ts';
import { unwatchDevice, watchDevice } from './device-metrics.ts';
import type { DeviceDependencies, DeviceParts } from './device-parts.ts';
import type { DeviceIdentity } from './identity.ts';
import { checkpoint } from './open-index.ts';
import { encodeCleanClose } from './open-slots.ts';
import { Upkeep } from './upkeep.ts';

/** An open store, which the caller must close. */
export interface DeviceStore extends DeviceService {
  readonly identity: DeviceIdentity;
  /** Compacts until no file qualifies, without the pacing of the background worker. */
  compactNow(): Promise<void>;
  /** Empty while the change feed is off. */
  feedId(): string;
  /** Durably starts a refill. Only the first store's marker stands for the device. */
  markRolledBack(isFirst: boolean): Promise<void>;
  close(): Promise<void>;
}

/** How long a write waits for compaction: well within `rowTimeoutMs` and `blobTimeoutMs`. */
const [rowWaitMsMax, blobWaitMsMax] = [3000, 8000];

/** A promise may use the reserve too, because a conditional delete starts with one. */
const deletion: Need = { bytes: 1, classOf: () => 'deletion', waitMsMax: 0 };

const needOfBlob = (bytes: number, options: BlobWriteOptions, wholeBytes = bytes): Need => ({
  bytes,
  wholeBytes,
  classOf: () => classOfBlob(options),
  waitMsMax: blobWaitMsMax,
});

const strayRetryMs = 60_000;
const dayMs = 86_400_000;

export class DiskDevice implements DeviceStore {
  readonly identity: DeviceIdentity;
  readonly name: string;
  private readonly parts: DeviceParts;
  private readonly clock: Clock;
  private readonly admission: Admission;
  private readonly upkeep: Upkeep;
  private readonly strayJob: RunningJob | undefined;
  private readonly metrics: Metrics;
  private readonly backgroundPacer: BackgroundPacer;
  /** Derived from the time of opening, and small enough to be summed over a device's stores. */
  private readonly firstMark: number;
  private readonly stop = new AbortController();

  constructor(parts: DeviceParts, around: DeviceDependencies) {
    this.parts = parts;
    this.identity = parts.identity;
    this.name = around.name;
    this.clock = around.clock;
    this.metrics = around.metrics;
    this.firstMark = 1 + (around.clock.latestUs() % 2 ** 44);
    const { clock, logger: log, observers, folder: subject } = around;
    const { space, ledger, strays } = parts;
    const liveBytes = () => ({
      'freeing-row': ledger.liveBytes - ledger.files.tombstoneBytes - ledger.blobRecordGrowthBytes,
      'freeing-blob': ledger.counters.blobFileBytes + ledger.blobRecordGrowthBytes,
    });
    const reclaim = () => this.upkeep.reclaim();
    this.admission = new Admission({ space, clock, liveBytes, reclaim });
    this.backgroundPacer = around.backgroundPacer ?? backgroundPacerOf(around.metrics);
    this.upkeep = new Upkeep(parts, { ...around, backgroundPacer: this.backgroundPacer });
    if (!strays.isDone) {
      const recovery = {
        name: 'stray-blob-files',
        job: 'recovery',
        step: (signal: AbortSignal) => this.removeStrays(signal),
        progress: () => strays.progress(),
      };
      const idleMs = () => (strays.isDone ? dayMs : strayRetryMs);
      this.strayJob = startJob(recovery, { clock, log, observers, subject, restRatio: 0, idleMs });
    }
    watchDevice(around.metrics, this);
  }

  private async removeStrays(signal: AbortSignal): Promise<StepOutcome> {
    const { strays } = this.parts;
    if (!strays.isDone && !signal.aborted) await this.paced(() => strays.step());
    return strays.isDone ? 'idle' : 'busy';
  }

  checkFiles(): Promise<void> {
    return this.parts.guard.check();
  }

  private checkReadable(): void {
    if (this.parts.space.closed) throw refusalOf('closed');
  }

  async readRow(key: RowKey, want: RowParts): Promise<Row | undefined> {
    checkRowKey(key);
    this.checkReadable();
    this.parts.refill.check();
    this.upkeep.noteRead();
    const { rows } = this.parts;
    const reading = rows.read(key, want.body);
    if (want.historySince === undefined) return reading;
    return rows.history.addTo(key, await reading, want.historySince);
  }

  async acceptRow(write: RowWrite): Promise<AcceptOutcome> {
    checkRowWrite(write);
    const { committer, rows, refill, pacer, format } = this.parts;
    refill.checkWrite(write, this.clock);
    const bytes = write.body.length + write.meta.length + 1;
    const classOf = async () => classOfRow(write, await rows.sizeOf(write.key));
    return await this.admission.run({ bytes, classOf, waitMsMax: rowWaitMsMax }, async () => {
      if (!format.allows(write.version)) await format.upgrade();
      committer.checkSpace();
      this.backgroundPacer.served();
      pacer.beginWrite();
      try {
        const isRefilling = refill.active;
        const outcome = await rows.accept(write, isRefilling);
        return isRefilling && outcome.outcome === 'ok' ? { ...outcome, refilling: true } : outcome;
      } finally {
        pacer.endWrite();
      }
    });
  }

  async prepareRow(key: RowKey, ballot: Version): Promise<PrepareOutcome> {
    checkRowKey(key);
    checkVersion(ballot);
    const { refill, format, committer, rows } = this.parts;
    // Promises that were lost with the previous disk cannot be honored.
    refill.check();
    return await this.admission.run(deletion, async () => {
      if (!format.allows(ballot)) await format.upgrade();
      committer.checkSpace();
      return await rows.prepare(key, ballot);
    });
  }

  async scanRows(request: ScanRequest): Promise<ScanPage> {
    checkScan(request);
    this.checkReadable();
    this.parts.refill.check();
    const { pacer, scans, rows } = this.parts;
    return pacer.pace(request.limit, () => rows.scans.scan(request, scans));
  }

  async aggregate(
    table: string,
    partition: string,
    hash: number,
    fence?: Fence,
  ): Promise<Aggregate> {
    checkPartition(table, partition, hash);
    this.checkReadable();
    this.parts.refill.check();
    if (fence !== undefined) checkFence(fence);
    return this.parts.rows.aggregate(table, partition, hash, fence);
  }

  async putBlob(key: BlobKey, chunks: readonly Buffer[], options: BlobWriteOptions): Promise<void> {
    checkBlobWrite(key, options);
    const bytes = totalLength(chunks);
    checkBlobLength(bytes);
    if (options.fence !== undefined) this.parts.refill.check();
    await this.writeBlobBytes(needOfBlob(bytes, options), () => {
      this.parts.committer.checkSpace();
      this.backgroundPacer.served();
      return this.parts.blobs.put(key, chunks, options);
    });
  }

  private writeBlobBytes(need: Need, write: () => Promise<void>): Promise<void> {
    const { pacer } = this.parts;
    return this.admission.run(need, async () => {
      pacer.beginWrite();
      try {
        await write();
      } finally {
        pacer.endWrite();
      }
    });
  }

  async openBlob(key: BlobKey, options: BlobWriteOptions): Promise<BlobWriter> {
    checkBlobWrite(key, options);
    if (options.fence !== undefined) this.parts.refill.check();
    const bytes = options.lengthHint ?? 0;
    await this.admission.check(needOfBlob(bytes, options));
    this.backgroundPacer.served();
    const bounded = bytes > blobBytesMax ? { ...options, lengthHint: blobBytesMax } : options;
    const writer = await this.parts.blobs.open(key, bounded);
    let refusal: unknown;
    let appendedBytes = 0;
    return {
      append: async (chunks, onReleased) => {
        if (refusal !== undefined) throw refusal;
        const append = () => writer.append(chunks, onReleased);
        const partBytes = totalLength(chunks);
        appendedBytes += partBytes;
        // The announced length reserves no space, and may be absent.
        const need = needOfBlob(partBytes, options, Math.max(bytes, appendedBytes));
        await this.writeBlobBytes(need, append).catch((error: unknown) => {
          // A blob that lacks a part must never be committed.
          refusal = error;
          throw error;
        });
      },
      commit: async () => {
        if (refusal !== undefined) throw refusal;
        await writer.commit().catch((error: unknown) => {
          throw this.admission.noted(error);
        });
        this.admission.noteWritten();
      },
      abort: () => writer.abort(),
    };
  }

  async readBlob(key: BlobKey, offset: number, length: number): Promise<Buffer> {
    checkBlobRead(key, offset, length);
    this.checkReadable();
    const { blobs, refill } = this.parts;
    this.upkeep.noteRead();
    if (refill.active && (await blobs.stat(key)) === undefined) refill.check();
    return blobs.read(key, { offset, length });
  }

  readBlobNow(key: BlobKey, offset: number, length: number): Buffer | undefined {
    if (this.parts.space.closed) return undefined;
    this.upkeep.noteRead();
    return readBlobNow(this.parts.blobs.options, key, offset, length);
  }

  async statBlob(key: BlobKey): Promise<BlobInfo | undefined> {
    checkBlobKey(key);
    this.checkReadable();
    const info = await this.parts.blobs.stat(key);
    if (info === undefined) this.parts.refill.check();
    return info;
  }

  async deleteBlob(key: BlobKey): Promise<void> {
    checkBlobKey(key);
    await this.admission.run(deletion, () => {
      this.parts.committer.checkSpace();
      return this.parts.blobs.delete(key);
    });
  }

  async listBlobs(request: BlobListRequest): Promise<readonly BlobInfo[]> {
    checkBlobList(request);
    this.checkReadable();
    return this.parts.scans.within(() => this.parts.blobs.list(request));
  }

  async raiseFence(fence: Fence): Promise<number> {
    checkFence(fence);
    const { committer, fences } = this.parts;
    return await this.admission.run(deletion, () => {
      committer.checkSpace();
      return fences.raise(fence, committer);
    });
  }

  async status(): Promise<DeviceStatus> {
    const { space } = this.parts;
    if (space.closed) return this.statusNow();
    await this.checkFiles();
    await space.check();
    if (space.pressure > 0) this.upkeep.wake();
    return this.statusNow();
  }

  /** The status without a fresh poll of the free space. */
  statusNow(): DeviceStatus {
    const { space, log, ledger, slots, refill, index } = this.parts;
    const logBytes = log.sizeBytes;
    const blobBytes = ledger.counters.blobFileBytes + slots.freeBytes;
    const { rows, blobs, quarantined } = ledger.counters;
    return {
      state: space.state,
      totalBytes: space.totalBytes,
      freeBytes: space.freeBytes,
      usedBytes: logBytes + blobBytes,
      deadBytes: Math.max(0, log.writtenBytes - ledger.liveBytes) + slots.freeBytes,
      indexBytes: index.sizeBytes,
      ballastBytes: space.ballastBytes,
      changeMark: this.firstMark + this.parts.committer.commits,
      rows,
      blobs,
      quarantined: quarantined + this.parts.badSectors.count,
      ...(ledger.healed > 0 ? { healed: ledger.healed } : {}),
      ...(refill.active ? { refilling: true } : {}),
      ...(refill.lacksFragments ? { lacksFragments: true } : {}),
      ...(refill.active && refill.isRolledBack ? { rolledBack: true } : {}),
    };
  }

  async survey(request: DeviceScanRequest): Promise<DeviceScanReply> {
    checkDeviceScan(request);
    this.checkReadable();
    if (request.what === 'feed') this.parts.refill.check();
    const answer = () => this.parts.deviceScans.answer(request);
    try {
      return request.what === 'scrub' ? await this.paced(answer) : await answer();
    } catch (error) {
      throw asDeviceFailure(error);
    } finally {
      // The scrub includes the index, and may schedule a compaction.
      if (request.what === 'scrub' || this.parts.feed.needsSweep) this.upkeep.wake();
    }
  }

  private paced<T>(work: () => Promise<T>): Promise<T> {
    const run = () => {
      // The device may have closed during the wait.
      this.checkReadable();
      return work();
    };
    const { clock, stop } = this;
    return this.backgroundPacer.take(run, {
      clock,
      signal: stop.signal,
      restRatio: () => this.upkeep.restRatio(),
    });
  }

  async markRolledBack(isFirst: boolean): Promise<void> {
    const { refill, feed } = this.parts;
    this.checkReadable();
    await (isFirst ? refill.beginAfterRollback() : refill.inherit());
    // The readers of the change feed hold cursors beyond its restored end. The next feed has a new
    // ID, which tells them that they have missed changes.
    await feed.stop();
  }

  feedId(): string {
    return this.parts.feed.id;
  }

  async compactNow(): Promise<void> {
    while (!this.stop.signal.aborted && (await this.parts.compaction.step()) === 'busy');
  }

  async close(): Promise<void> {
    const { space, committer, index, log, slots } = this.parts;
    await this.end(async () => {
      if (!committer.isIndexed || !log.isTruncated || space.trouble !== undefined) return;
      await space.makeRoom(0);
      await index.apply(new Map([[cleanKey, encodeCleanClose(slots, committer.lastBatch)]]));
      await checkpoint(index, committer.lastBatch);
    });
  }

  /** Closes without a checkpoint, for an index that will be discarded. */
  abandon(): Promise<void> {
    return this.end(async () => {});
  }

  private async end(last: () => Promise<void>): Promise<void> {
    const { space, committer, compaction, index, log, slots } = this.parts;
    if (space.closed) return;
    space.closed = true;
    this.parts.guard.isClosed = true;
    this.stop.abort();
    unwatchDevice(this.metrics, this);
    await Promise.all([this.upkeep.stop(), this.strayJob?.stop()]);
    await compaction.close();
    await space.close();
    await committer.close();
    try {
      await last();
    } finally {
      // A failed checkpoint only slows the next start, but everything must still be closed.
      await slots.close().finally(async () => {
        await log.close().finally(() => index.close());
      });
    }
  }
}
