/**
 * Wraps a store so that its callers never wait for a bad disk.
 *
 * - While the disk is set aside, requests fail as `unreachable`. Those in flight fail at the next
 *   tick; like any request past its deadline, they may still take effect.
 * - `status` falls back to the last result.
 * - `close` abandons a hung disk, which leaves the store as a crash would.
 */
import { Failure, type Logger } from '#common';
import type { BlobWriter, DeviceStatus } from '#wire';
import type { DeviceStore } from '../store/device-store.ts';
import type { DiskCalls } from './disk-calls.ts';
import { tickMs } from './shared-disk.ts';

export interface WatchedStoreParts {
  /** For messages, such as `d2`. */
  readonly name: string;
  readonly calls: DiskCalls;
  readonly log: Logger;
  describe(): Pick<DeviceStatus, 'disk' | 'notice'>;
  /** Called once. `isAbandoned`: the store is still waiting for its disk. */
  onClosed(isAbandoned: boolean): void;
}

const statusMsMax = 800;
/** `close` gives up when one call has waited this long, even if the disk is not marked hung. */
const closeCallMsMax = 10_000;

const noCounts = { usedBytes: 0, deadBytes: 0, rows: 0, blobs: 0, quarantined: 0 };

export function watchedStore(store: DeviceStore, parts: WatchedStoreParts): DeviceStore {
  const requests = new Requests(parts);
  const guarded = <T>(work: () => Promise<T>) => requests.run(work);
  const status = new LastStatus(store, parts);
  let closing: Promise<void> | undefined;
  return {
    get identity() {
      return store.identity;
    },
    readRow: (key, want) => guarded(() => store.readRow(key, want)),
    acceptRow: (write) => guarded(() => store.acceptRow(write)),
    prepareRow: (key, ballot) => guarded(() => store.prepareRow(key, ballot)),
    scanRows: (request) => guarded(() => store.scanRows(request)),
    aggregate: (...values) => guarded(() => store.aggregate(...values)),
    putBlob: (key, chunks, options) => guarded(() => store.putBlob(key, chunks, options)),
    openBlob: async (key, options) =>
      watchedWriter(await guarded(() => store.openBlob(key, options)), requests),
    readBlob: (key, offset, length) => guarded(() => store.readBlob(key, offset, length)),
    readBlobNow: (key, offset, length) =>
      parts.calls.shared.isSetAside ? undefined : store.readBlobNow?.(key, offset, length),
    statBlob: (key) => guarded(() => store.statBlob(key)),
    deleteBlob: (key) => guarded(() => store.deleteBlob(key)),
    listBlobs: (request) => guarded(() => store.listBlobs(request)),
    raiseFence: (fence) => guarded(() => store.raiseFence(fence)),
    survey: (request) => guarded(() => store.survey(request)),
    feedId: () => store.feedId(),
    compactNow: () => guarded(() => store.compactNow()),
    markRolledBack: (isFirst) => guarded(() => store.markRolledBack(isFirst)),
    status: () => status.get(),
    close: () => {
      closing ??= close(store, parts).finally(() => requests.end());
      return closing;
    },
  };
}

function watchedWriter(writer: BlobWriter, requests: Requests): BlobWriter {
  let step: Promise<unknown> = Promise.resolve();
  let failure: unknown;
  const run = async (work: () => Promise<void>) => {
    // A blob that lacks a part must never be committed, even if the disk has recovered.
    if (failure !== undefined) throw failure;
    try {
      await requests.run(() => {
        const started = work();
        step = started;
        return started;
      });
    } catch (error) {
      failure = error;
      throw error;
    }
  };
  const abort = async () => {
    // The store frees the writer's file once the disk recovers, even if the caller has left.
    const aborted = Promise.allSettled([step]).then(() => writer.abort());
    await Promise.allSettled([requests.run(() => aborted)]);
  };
  return {
    append: (chunks, onReleased) => run(() => writer.append(chunks, onReleased)),
    commit: () =>
      run(() => writer.commit()).catch((error: unknown) => {
        // Callers forget a writer after its commit, and a writer whose commit was refused still
        // holds memory.
        void abort();
        throw error;
      }),
    abort,
  };
}

interface Request {
  readonly reject: (error: unknown) => void;
  older: Request | undefined;
  newer: Request | undefined;
}

/** The requests in flight, in a linked list to avoid hashing. */
class Requests {
  readonly end: () => void;
  private readonly parts: WatchedStoreParts;
  private newest: Request | undefined;

  constructor(parts: WatchedStoreParts) {
    this.parts = parts;
    const stop = parts.calls.onTick(() => {
      if (parts.calls.shared.isSetAside) this.failAll();
      return this.newest !== undefined;
    });
    this.end = () => {
      stop();
      if (parts.calls.shared.health === 'hung') this.failAll();
    };
  }

  run<T>(work: () => Promise<T>): Promise<T> {
    const { calls } = this.parts;
    // Quorums count this code as a request that had no effect.
    if (calls.shared.isSetAside) return Promise.reject(this.failure('device-aside'));
    calls.keepTicking();
    return new Promise((resolve, reject) => {
      const started = work();
      const request: Request = { reject, older: this.newest, newer: undefined };
      if (this.newest !== undefined) this.newest.newer = request;
      this.newest = request;
      started.then(
        (result) => {
          this.unlink(request);
          resolve(result);
        },
        (error: unknown) => {
          this.unlink(request);
          reject(error);
        },
      );
    });
  }

  /** Does nothing if the request is no longer in the list. */
  private unlink(request: Request): void {
    const { older, newer } = request;
    if (older !== undefined) older.newer = newer;
    if (newer !== undefined) newer.older = older;
    if (this.newest === request) this.newest = older;
    request.older = undefined;
    request.newer = undefined;
  }

  private failAll(): void {
    for (let request = this.newest; request !== undefined; request = this.newest) {
      this.unlink(request);
      request.reject(this.failure('deadline-passed'));
    }
  }

  private failure(code: 'device-aside' | 'deadline-passed'): Failure {
    const { name, calls } = this.parts;
    const message = `Device ${name} is set aside because its disk is ${calls.shared.health}. See \`pileus status\``;
    return new Failure('unreachable', code, message);
  }
}

class LastStatus {
  private readonly store: DeviceStore;
  private readonly parts: WatchedStoreParts;
  private last: DeviceStatus = { state: 'failed', totalBytes: 0, freeBytes: 0, ...noCounts };
  /** One call at a time, so that none pile up behind a hung disk. */
  private polling: Promise<unknown> | undefined;

  constructor(store: DeviceStore, parts: WatchedStoreParts) {
    this.store = store;
    this.parts = parts;
    // The next caller polls again and receives any failure.
    void Promise.allSettled([this.poll()]);
  }

  async get(): Promise<DeviceStatus> {
    const { shared } = this.parts.calls;
    if (!shared.isSetAside && shared.health !== 'hung') await this.poll();
    return {
      ...this.last,
      ...(shared.isSetAside && { state: 'failed' }),
      ...this.parts.describe(),
    };
  }

  private poll(): Promise<unknown> {
    if (this.polling !== undefined) return this.polling;
    const { calls } = this.parts;
    const answered = this.store
      .status()
      .then((status) => {
        this.last = status;
      })
      .finally(() => {
        this.polling = undefined;
      });
    const isLate = (ticks: number) =>
      ticks * tickMs >= statusMsMax && calls.shared.waitedMs >= statusMsMax;
    this.polling = endsBefore(answered, calls, isLate);
    return this.polling;
  }
}

async function close(store: DeviceStore, { calls, log, onClosed }: WatchedStoreParts) {
  const { shared } = calls;
  let isAbandoned = false;
  try {
    const isStuck = () => shared.waitedMs >= (shared.health === 'hung' ? 1000 : closeCallMsMax);
    isAbandoned = !(await endsBefore(store.close(), calls, isStuck));
    if (isAbandoned) log.warn({}, 'the disk does not answer; the next start will replay the log');
  } catch (error) {
    if (shared.health === 'healthy') throw error;
    log.warn(
      { err: error },
      'the device did not close cleanly; the next start will replay the log',
    );
  } finally {
    onClosed(isAbandoned);
  }
}

/** False if `isLate` holds at a tick before `work` has ended. */
function endsBefore(
  work: Promise<void>,
  calls: DiskCalls,
  isLate: (ticks: number) => boolean,
): Promise<boolean> {
  const late = Promise.withResolvers<boolean>();
  let ticks = 0;
  const stop = calls.onTick(() => {
    if (isLate(++ticks)) late.resolve(false);
    return true;
  });
  calls.keepTicking();
  return Promise.race([work.then(() => true), late.promise]).finally(stop);
}
