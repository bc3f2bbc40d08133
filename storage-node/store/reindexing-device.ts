/**
 * Rebuilds a damaged index online.
 *
 * 1. The store closes, and requests fail as `busy` device-reindexing.
 * 2. The index is deleted and the store reopens, which replays the whole log. The replay resumes
 *    after a failure or a restart.
 * 3. `status` keeps reporting the damage and its time.
 *
 * A store that lost files closes and rejects all requests, including reads: a copy in a deleted
 * file must not count as a replica.
 */
import { type Clock, Failure, isFailure, type Logger } from '#common';
import type { DeviceService, DeviceStatus } from '#wire';
import type { DeviceStore, DiskDevice } from './device-store.ts';
import type { DeviceIdentity } from './identity.ts';
import type { ReplayProgress } from './recovery.ts';

/** Progress and cancellation of a log replay, which may take hours. */
export interface OpeningWatch {
  /** Stops the replay. The next open resumes it. */
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((progress: ReplayProgress) => void) | undefined;
}

export function percentOf({ doneBytes, totalBytes }: ReplayProgress): number {
  return Math.min(99, Math.floor((100 * doneBytes) / Math.max(1, totalBytes)));
}

export interface ReindexingParts {
  readonly open: (wipesIndex: boolean, watch: OpeningWatch) => Promise<DiskDevice>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The minimum interval between rebuilds, so that recurring damage cannot stop all service. */
const betweenMs = 60_000;
const retryMs = 1000;

function reindexing(): Failure {
  const message = 'The device is rebuilding its index. Retry later';
  return new Failure('busy', 'device-reindexing', message);
}

export class ReindexingDevice implements DeviceStore {
  readonly identity: DeviceIdentity;
  private readonly parts: ReindexingParts;
  private readonly stop = new AbortController();
  private now: DiskDevice | undefined;
  private lastStatus: DeviceStatus;
  private rebuilding: Promise<void> | undefined;
  private rebuiltMs = Number.NEGATIVE_INFINITY;
  private notice: string | undefined;
  private loss: Failure | undefined;
  private closingLost: Promise<void> | undefined;

  constructor(parts: ReindexingParts, opened: DiskDevice) {
    this.parts = parts;
    this.now = opened;
    this.identity = opened.identity;
    this.lastStatus = opened.statusNow();
  }

  damaged(reason: string): void {
    if (this.stop.signal.aborted || this.rebuilding !== undefined) return;
    this.parts.logger.error({ reason }, 'the index is damaged; rebuilding it from the log');
    this.rebuilding = this.reindex(reason)
      .catch((error: unknown) => {
        if (isFailure(error, 'unreachable'))
          this.parts.logger.error({ err: error }, 'the index cannot be rebuilt');
        else if (!isFailure(error, 'closed')) throw error;
      })
      .finally(() => {
        this.rebuilding = undefined;
      });
  }

  /** Takes the store out of service. `record` persists the loss for the next start. */
  lost(loss: Failure, record: (identity: DeviceIdentity) => Promise<void>): void {
    const { now } = this;
    if (now === undefined || this.stop.signal.aborted) return;
    this.parts.logger.error({ err: loss }, 'the device lost files and is out of service');
    this.loss = loss;
    this.now = undefined;
    this.stop.abort();
    this.closingLost = record(this.identity)
      .finally(() => now.abandon())
      .catch((error: unknown) =>
        this.parts.logger.error({ err: error }, 'the failed device did not close cleanly'),
      );
  }

  private async reindex(reason: string): Promise<void> {
    const { clock, logger } = this.parts;
    const { signal } = this.stop;
    const waitMs = this.rebuiltMs + betweenMs - clock.monotonicMs();
    if (waitMs > 0) await clock.sleep(waitMs, signal);
    // Opening a folder that was emptied or unmounted would create a new device in it.
    await this.now?.checkFiles();
    const foundAt = new Date(clock.nowUs() / 1000).toISOString();
    const notice = `its index was damaged (${reason}) at ${foundAt} and is being rebuilt`;
    this.notice = notice;
    let isWiped = false;
    const onProgress = (progress: ReplayProgress) => {
      isWiped = true;
      this.notice = `${notice}: ${percentOf(progress)} %`;
    };
    const { now } = this;
    this.now = undefined;
    if (now !== undefined) this.lastStatus = { ...now.statusNow(), state: 'failed' };
    await now?.abandon();
    while (!signal.aborted) {
      try {
        this.now = await this.parts.open(!isWiped, { signal, onProgress });
        break;
      } catch (error) {
        if (signal.aborted) return;
        logger.error({ err: error }, 'could not reopen the device');
        await clock.sleep(retryMs, signal);
      }
    }
    this.rebuiltMs = clock.monotonicMs();
    this.notice = `its index was damaged (${reason}) at ${foundAt} and was rebuilt`;
    logger.info({}, 'the index was rebuilt');
  }

  /** Requests in flight when the store closed fail with the reason for the closure. */
  private forward<T>(work: (device: DiskDevice) => Promise<T>): Promise<T> {
    const device = this.now;
    if (device === undefined) return Promise.reject(this.loss ?? reindexing());
    return work(device).catch((error: unknown) => {
      throw this.now === device ? error : (this.loss ?? reindexing());
    });
  }

  readonly readRow: DeviceService['readRow'] = (key, want) =>
    this.forward((device) => device.readRow(key, want));
  readonly acceptRow: DeviceService['acceptRow'] = (write) =>
    this.forward((device) => device.acceptRow(write));
  readonly prepareRow: DeviceService['prepareRow'] = (key, ballot) =>
    this.forward((device) => device.prepareRow(key, ballot));
  readonly scanRows: DeviceService['scanRows'] = (request) =>
    this.forward((device) => device.scanRows(request));
  readonly aggregate: DeviceService['aggregate'] = (table, partition, hash, fence) =>
    this.forward((device) => device.aggregate(table, partition, hash, fence));
  readonly putBlob: DeviceService['putBlob'] = (key, chunks, options) =>
    this.forward((device) => device.putBlob(key, chunks, options));
  readonly openBlob: DeviceService['openBlob'] = (key, options) =>
    this.forward((device) => device.openBlob(key, options));
  readonly readBlob: DeviceService['readBlob'] = (key, offset, length) =>
    this.forward((device) => device.readBlob(key, offset, length));
  readonly readBlobNow: DeviceService['readBlobNow'] = (key, offset, length) =>
    this.now?.readBlobNow(key, offset, length);
  readonly statBlob: DeviceService['statBlob'] = (key) =>
    this.forward((device) => device.statBlob(key));
  readonly deleteBlob: DeviceService['deleteBlob'] = (key) =>
    this.forward((device) => device.deleteBlob(key));
  readonly listBlobs: DeviceService['listBlobs'] = (request) =>
    this.forward((device) => device.listBlobs(request));
  readonly raiseFence: DeviceService['raiseFence'] = (fence) =>
    this.forward((device) => device.raiseFence(fence));
  readonly survey: DeviceService['survey'] = (request) =>
    this.forward((device) => device.survey(request));
  readonly compactNow: DeviceStore['compactNow'] = () =>
    this.forward((device) => device.compactNow());
  readonly feedId = (): string => this.now?.feedId() ?? '';
  readonly markRolledBack: DeviceStore['markRolledBack'] = (isFirst) =>
    this.forward((device) => device.markRolledBack(isFirst));

  async status(): Promise<DeviceStatus> {
    if (this.loss !== undefined) throw this.loss;
    const { now } = this;
    const polled = await now?.status();
    // A store that was taken out of service meanwhile would only report that it is closed.
    if (this.loss !== undefined) throw this.loss;
    const status = (this.now === now ? polled : undefined) ?? this.lastStatus;
    return this.notice === undefined ? status : { ...status, notice: this.notice };
  }

  async close(): Promise<void> {
    this.stop.abort();
    await this.rebuilding;
    await this.closingLost;
    await this.now?.close();
  }
}
