/**
 * Streams one blob to several devices in parallel. The writer waits until a quorum has accepted
 * each chunk.
 *
 * A device that lags too far (`StreamLag`) also blocks the writer, but only for its grace period
 * plus a third of the stream's time. It is then dropped like a failed device, and repaired later.
 */
import { assert, Failure } from '#common';
import type { Core } from './core.ts';
import { blobWriteFailure, mayTurnOutFull } from './quorum.ts';
import type { Replica } from './replica.ts';
import { ReplicaStream, type ReplicaStreamParts } from './replica-stream.ts';
import type { Deadline } from './timer-wheel.ts';

/** The grace time that a stream regains per millisecond in which no straggler blocks it. */
const forgivenShare = 0.5;
/** A node with at least this fraction of another's throughput is busy, not slow. */
const paceShareMin = 0.25;
/** Above 500 Mbit/s, which is what each of two nodes gets of a 1 Gbit/s link. */
const fastBytesPerMs = 80_000;

export class ReplicaStreams {
  readonly all: readonly ReplicaStream[];
  readonly stragglers: Replica[] = [];
  private readonly core: Core;
  private readonly needed: number;
  /** This stream's part of the total. */
  private lagBytes = 0;
  private recheck: (() => void) | undefined;
  private isCommitted = false;
  /** Runs while only stragglers block the writer. */
  private grace: Deadline | undefined;
  private heldMs = 0;
  private accountedMs = 0;

  constructor(
    core: Core,
    streams: readonly Omit<ReplicaStreamParts, 'progress'>[],
    needed: number,
  ) {
    this.core = core;
    this.needed = needed;
    const progress = () => this.update();
    this.all = streams.map((parts) => new ReplicaStream({ ...parts, progress }));
  }

  get isFast(): boolean {
    return this.all.every(
      ({ replica }) => !replica.isRemote || replica.uploadBytesPerMs > fastBytesPerMs,
    );
  }

  get holders(): Replica[] {
    return this.all.filter((stream) => stream.committed).map(({ replica }) => replica);
  }

  /** Resolves when a quorum has processed all chunks, and there is memory for more. */
  caughtUp(): Promise<void> {
    const lag = this.core.streamLag;
    return this.reached(
      () =>
        this.lagBytes === 0 ||
        (this.lagBytes <= lag.streamBytesMax && lag.totalBytes <= lag.totalBytesMax),
    );
  }

  /** Beyond the quorum, stragglers get their grace period until `isEnough`. */
  async commit(isEnough: () => boolean = () => true): Promise<void> {
    for (const stream of this.all) stream.commit();
    this.heldMs = 0;
    await this.reached(isEnough);
    // Invariant: a blob is acknowledged only when a quorum has it on disk.
    assert(this.holders.length >= this.needed, 'a quorum has committed the blob');
    this.isCommitted = true;
  }

  abort(): void {
    if (this.isCommitted) return;
    const aborted = new Failure('closed', 'blob-aborted', 'The blob write was aborted');
    for (const stream of this.all) stream.drop(aborted);
    this.update();
  }

  private reached(mayProceed: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.recheck = () => {
        const failures = this.all.flatMap(({ failure }) => failure ?? []);
        const blocking = this.all.length - this.needed + 1;
        const isLost = failures.length >= blocking;
        if (isLost && mayTurnOutFull(failures, blocking) && this.slowest() !== undefined) return;
        if (!isLost && this.all.filter((stream) => stream.isCaughtUp).length < this.needed) return;
        const slowest = isLost || mayProceed() ? undefined : this.slowest();
        if (slowest !== undefined) {
          this.beginGrace(slowest);
          return;
        }
        this.endGrace();
        this.recheck = undefined;
        if (isLost) reject(blobWriteFailure(failures, blocking));
        else resolve();
      };
      this.update();
    });
  }

  private slowest(): ReplicaStream | undefined {
    return this.all
      .filter((stream) => stream.failure === undefined && !stream.isCaughtUp)
      .sort((one, other) => other.lagBytes - one.lagBytes)[0];
  }

  private beginGrace(stream: ReplicaStream): void {
    if (this.grace !== undefined) return;
    this.account(-forgivenShare);
    this.grace = this.core.wheel.add(stream.replica.graceMs - this.heldMs, () => {
      this.endGrace();
      if (this.isOverloaded(stream)) this.heldMs = 0;
      else if (stream.failure === undefined && !stream.isCaughtUp) {
        this.stragglers.push(stream.replica);
        stream.drop(stream.replica.leaveBehind());
      }
      this.update();
    });
  }

  /** With many streams every device is late at some time. Dropping them would degrade all blobs. */
  private isOverloaded({ replica, lagBytes }: ReplicaStream): boolean {
    const isWithinLimit = lagBytes > 0 && lagBytes <= this.core.streamLag.streamBytesMax;
    return isWithinLimit && replica.isMakingProgress && this.keepsPace(replica);
  }

  /** Compares throughput, not latency: queues form at the slowest node, however small the gap. */
  private keepsPace(replica: Replica): boolean {
    if (!replica.isRemote) return replica.isSteady;
    const others = this.all
      .filter((stream) => stream.isCaughtUp && stream.replica.isRemote)
      .map((stream) => stream.replica.uploadBytesPerMs);
    if (others.length > 0) return replica.uploadBytesPerMs > paceShareMin * Math.min(...others);
    const { streamLag, settings } = this.core;
    return replica.uploadBytesPerMs * settings.stragglerWaitMs > streamLag.streamBytesMax;
  }

  private endGrace(): void {
    if (this.grace === undefined) return;
    this.grace.cancel();
    this.grace = undefined;
    this.account(1);
  }

  private account(share: number): void {
    const nowMs = this.core.clock.monotonicMs();
    this.heldMs = Math.max(0, this.heldMs + share * (nowMs - this.accountedMs));
    this.accountedMs = nowMs;
  }

  private update(): void {
    const lagBytes = this.all.reduce((most, stream) => Math.max(most, stream.lagBytes), 0);
    this.core.streamLag.totalBytes += lagBytes - this.lagBytes;
    this.lagBytes = lagBytes;
    this.recheck?.();
  }
}

/** Returns a function that calls `run` at its `count`-th call. */
export function afterCalls(count: number, run: () => void): () => void {
  let missing = count;
  return () => {
    missing -= 1;
    if (missing === 0) run();
  };
}
