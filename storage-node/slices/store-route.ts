/**
 * A worker's route to a store that can move between workers. Calls wait while the store moves.
 * During a long move they are refused as store-moving at intervals, so that callers can tell a move
 * from a device that does not answer, and call again.
 */
import { type Clock, Failure, type Timer, unlessLate } from '#common';
import type { BlobWriter, DeviceService, DeviceStatus } from '#wire';

/** The time in which calls and streamed blobs in progress must end, or the store stays. */
const drainMsMax = 300;
/** Well below the callers' timeout, which must leave time for the call itself. */
const waitMsMax = 2000;
/** A move that takes longer counts as hung, and calls fail until it ends. */
export const moveMsMax = 30_000;

interface Pause {
  /** Resolves with the refusal for the calls that have waited, if the move goes on. */
  readonly ended: PromiseWithResolvers<Failure | undefined>;
  readonly timer: Timer;
}

export class StoreRoute {
  readonly service: DeviceService;
  private readonly clock: Clock;
  private target: DeviceService | Failure = hung();
  private paused: Pause | undefined;
  private isHung = false;
  /** Calls and open blob writers. */
  private inUse = 0;
  private drained: PromiseWithResolvers<true> | undefined;
  private lastStatus: DeviceStatus | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
    this.service = {
      readRow: (key, want) => this.run((to) => to.readRow(key, want)),
      acceptRow: (write) => this.run((to) => to.acceptRow(write)),
      prepareRow: (key, ballot) => this.run((to) => to.prepareRow(key, ballot)),
      scanRows: (request) => this.run((to) => to.scanRows(request)),
      aggregate: (...values) => this.run((to) => to.aggregate(...values)),
      putBlob: (key, chunks, options) => this.run((to) => to.putBlob(key, chunks, options)),
      openBlob: (key, options) =>
        this.run(async (to) => this.counted(await to.openBlob(key, options))),
      readBlob: (key, offset, length) => this.run((to) => to.readBlob(key, offset, length)),
      readBlobNow: (key, offset, length) =>
        this.paused !== undefined || this.target instanceof Failure
          ? undefined
          : this.target.readBlobNow?.(key, offset, length),
      statBlob: (key) => this.run((to) => to.statBlob(key)),
      deleteBlob: (key) => this.run((to) => to.deleteBlob(key)),
      listBlobs: (request) => this.run((to) => to.listBlobs(request)),
      raiseFence: (fence) => this.run((to) => to.raiseFence(fence)),
      survey: (request) => this.run((to) => to.survey(request)),
      status: () => this.status(),
    };
  }

  /** Holds new calls back. True if the store is then unused by this worker. */
  async pause(): Promise<boolean> {
    if (!this.isHung) this.paused ??= this.hold(moveMsMax);
    if (this.inUse === 0) return true;
    this.drained ??= Promise.withResolvers();
    return (await unlessLate(this.clock, drainMsMax, this.drained.promise)) === true;
  }

  leadTo(target: DeviceService | Failure): void {
    this.target = target;
    this.paused?.timer.cancel();
    this.paused?.ended.resolve(undefined);
    this.paused = undefined;
    this.isHung = false;
  }

  private hold(leftMs: number): Pause {
    const ended = Promise.withResolvers<Failure | undefined>();
    const timer = this.clock.after(waitMsMax, () => {
      if (leftMs > waitMsMax) {
        this.paused = this.hold(leftMs - waitMsMax);
        ended.resolve(moving());
      } else {
        this.leadTo(hung());
        this.isHung = true;
      }
    });
    return { ended, timer };
  }

  private run<T>(call: (store: DeviceService) => Promise<T>): Promise<T> {
    const { paused, target } = this;
    if (paused !== undefined)
      return paused.ended.promise.then((refusal) =>
        refusal === undefined ? this.run(call) : Promise.reject(refusal),
      );
    if (target instanceof Failure) return Promise.reject(target);
    const result = call(target);
    this.inUse += 1;
    result.then(this.release, this.release);
    return result;
  }

  private readonly release = (): void => {
    if (--this.inUse > 0) return;
    this.drained?.resolve(true);
    this.drained = undefined;
  };

  private counted(writer: BlobWriter): BlobWriter {
    this.inUse += 1;
    let isOpen = true;
    const end = () => {
      if (isOpen) this.release();
      isOpen = false;
    };
    return {
      append: (chunks, onReleased) => writer.append(chunks, onReleased),
      commit: () => writer.commit().finally(end),
      abort: () => writer.abort().finally(end),
    };
  }

  /** A move must not make the device look unresponsive. */
  private async status(): Promise<DeviceStatus> {
    if (this.paused === undefined || this.lastStatus === undefined)
      this.lastStatus = await this.run((to) => to.status());
    return this.lastStatus;
  }
}

const moving = (): Failure =>
  new Failure('busy', 'store-moving', 'A store of the device is moving to another worker. Retry');

/** Not `unreachable`: rows would go to a handoff, where the next read does not look. */
const hung = (): Failure =>
  new Failure(
    'busy',
    'too-many-waiting',
    'A store of the device is moving to another worker. If this lasts, check its disk',
  );
