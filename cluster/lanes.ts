/**
 * Streams one blob to several devices in parallel. The writer waits until a quorum has accepted each chunk and no device lags too far (`StreamLag`).
 * A device that fails or times out is dropped, and the replicator repairs its copy.
 */
import { Failure, isFailure } from '#common';
import type { BlobKey, BlobWriteOptions, BlobWriter } from '#wire';
import { deviceSuspended } from './handoff.ts';
import { quorumFailure, type ReplicaFailure } from './quorum.ts';
import type { Replica } from './replica.ts';

/** What the streams of a process keep in memory for their slowest devices. */
export interface StreamLag {
  readonly streamBytesMax: number;
  /** Above this total, a stream takes its next chunk only when all its devices have caught up. */
  readonly totalBytesMax: number;
  totalBytes: number;
}

export class Lanes {
  readonly all: readonly Lane[];
  private readonly needed: number;
  private readonly lag: StreamLag;
  /** This stream's part of the total. */
  private lagBytes = 0;
  private recheck: (() => void) | undefined;

  /** `needed` is the quorum. */
  constructor(
    lanes: readonly Omit<LaneParts, 'progress'>[],
    { needed, lag }: { readonly needed: number; readonly lag: StreamLag },
  ) {
    this.needed = needed;
    this.lag = lag;
    const progress = () => this.update();
    this.all = lanes.map((parts) => new Lane({ ...parts, progress }));
  }

  /** Resolves when enough lanes have done all that they were given. */
  caughtUp(): Promise<void> {
    const hasMemory = () => this.lagBytes === 0 || this.lag.totalBytes <= this.lag.totalBytesMax;
    return this.reached((lane) => lane.lagSteps === 0 && hasMemory());
  }

  async commit(): Promise<void> {
    for (const lane of this.all) lane.commit();
    await this.reached((lane) => lane.committed);
  }

  async abort(): Promise<void> {
    await Promise.all(this.all.map((lane) => lane.abort()));
  }

  private reached(there: (lane: Lane) => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.recheck = () => {
        const failures = this.failures();
        if (this.all.length - failures.length < this.needed) {
          this.recheck = undefined;
          reject(quorumFailure('blob', failures));
          return;
        }
        const done = this.all.filter((lane) => lane.failure === undefined && there(lane)).length;
        if (done < this.needed || this.lagBytes > this.lag.streamBytesMax) return;
        this.recheck = undefined;
        resolve();
      };
      this.update();
    });
  }

  private update(): void {
    const lagBytes = this.all.reduce((most, lane) => Math.max(most, lane.lagBytes), 0);
    this.lag.totalBytes += lagBytes - this.lagBytes;
    this.lagBytes = lagBytes;
    this.recheck?.();
  }

  private failures(): ReplicaFailure[] {
    return this.all.flatMap(({ failure }) => (failure === undefined ? [] : [failure]));
  }
}

/** Runs once it was called so often. */
export function afterCalls(count: number, run: () => void): () => void {
  let missing = count;
  return () => {
    missing -= 1;
    if (missing === 0) run();
  };
}

export interface LaneParts {
  readonly replica: Replica;
  readonly key: BlobKey;
  readonly options: BlobWriteOptions;
  readonly spare: () => Replica | undefined;
  readonly progress: () => void;
}

/** One replica's copy: its steps one after the other, until one fails. */
class Lane {
  failure: ReplicaFailure | undefined;
  committed = false;
  lagBytes = 0;
  lagSteps = 0;
  private readonly parts: LaneParts;
  replica: Replica;
  private writer: BlobWriter | undefined;
  private tail: Promise<void> = Promise.resolve();

  constructor(parts: LaneParts) {
    this.parts = parts;
    this.replica = parts.replica;
    this.step(0, () => this.open());
  }

  append(chunks: readonly Buffer[], bytes: number, released: (() => void) | undefined): void {
    this.step(bytes, () => this.onWriter(bytes, (writer) => writer.append(chunks, released)));
  }

  commit(): void {
    this.step(0, async () => {
      await this.onWriter(0, (writer) => writer.commit());
      this.committed = true;
      this.writer = undefined;
    });
  }

  abort(): Promise<void> {
    this.step(0, () =>
      this.fail(new Failure('closed', 'blob-aborted', 'The blob write was aborted')),
    );
    return this.tail;
  }

  private step(bytes: number, run: () => Promise<void>): void {
    if (this.failure !== undefined) return;
    this.lagBytes += bytes;
    this.lagSteps += 1;
    this.tail = this.tail.then(async () => {
      if (this.failure === undefined) await this.attempt(run);
      this.lagBytes -= bytes;
      this.lagSteps -= 1;
      this.parts.progress();
    });
  }

  private async attempt(run: () => Promise<void>): Promise<void> {
    try {
      await run();
    } catch (error) {
      await this.fail(error);
    }
  }

  private async open(): Promise<void> {
    const { key, options, spare } = this.parts;
    for (let first = true; ; first = false) {
      const other = first && this.replica.aside ? spare() : undefined;
      if (other !== undefined) this.replica = other;
      try {
        this.writer = await this.replica.call('blob', 0, (device) => device.openBlob(key, options));
        return;
      } catch (error) {
        const next = isFailure(error, 'denied') ? undefined : spare();
        if (next === undefined) throw error;
        this.replica = next;
      }
    }
  }

  private onWriter(bytes: number, run: (writer: BlobWriter) => Promise<void>): Promise<void> {
    const { writer } = this;
    if (writer === undefined) return Promise.reject(deviceSuspended(this.replica.device));
    return this.replica.call('blob', bytes, () => run(writer));
  }

  private async fail(error: unknown): Promise<void> {
    const { writer } = this;
    this.failure = { device: this.replica.device, error };
    this.writer = undefined;
    // Not waited for: a device that hangs would hold up the caller's abort as well.
    if (writer !== undefined) void writer.abort();
  }
}
