/**
 * An open volume that can change its thread, together with its NBD connections. A move:
 *   1. Start the target's engine. Upload most segments while writes continue, more slowly.
 *   2. Wait until no call is in progress, and hold back new calls.
 *   3. Park each connection at the end of a request, once all its replies are sent.
 *   4. Upload the rest, checkpoint, and close the volume. The head row still names this gateway.
 *   5. Open the volume in the target under a new epoch, and continue the connections there.
 * Until step 4 has succeeded, a failure leaves the volume where it was. After that, the main thread
 * opens the volume if the target cannot.
 *
 * Invariant: between steps 4 and 5 the cluster has every acknowledged write. At any other time the
 * unstored writes are in one thread's shared memory, where the next process finds them.
 */

import { type Failure, Gate, isFailure, retry, unlessLate } from '#common';
import { closeSocket } from '#common/threads/socket-handover';
import { isHandedOver } from '../engine/closer.ts';
import type { Engine } from '../engine/engine.ts';
import type { VolumeHead } from '../engine/head/head.ts';
import type { Pin } from '../engine/points/pin-rows.ts';
import type { PinRequest } from '../engine/points/pinning.ts';
import { closed } from '../engine/segments/segments.ts';
import type { Volume } from '../engine/volume.ts';
import type { DetachedSocket, MovableConnection } from '../nbd/exports.ts';
import { extraContexts } from '../nbd/handshake.ts';
import type { Movable, VolumeClient } from '../volumes/holder/held-volume.ts';
import { isBusyOrUnreachable } from '../volumes/open-volumes.ts';
import type { DataKeys } from './calls.ts';
import { cannotMove, handOver, reopen, unwrapKeys } from './hand-over.ts';
import { RemoteVolume } from './remote-volume.ts';
import type { WorkerEngines } from './worker-engines.ts';

export interface MovableVolumeParts {
  readonly engine: Engine;
  readonly workers: WorkerEngines;
  /**
   * All the volume's clients, including those that are still in their handshake or do not use NBD.
   */
  clientCount(): number;
  /** Reports a disconnect that a worker has yet to carry out. */
  onDisconnect(done: Promise<void>): void;
  /** Resolves when there is no such disconnect. */
  disconnected(): Promise<void>;
  onMove(): void;
  onClose(): void;
}

interface Placed {
  readonly client: VolumeClient;
  /** The connection's socket, while the socket is in this thread. */
  here: MovableConnection | undefined;
  there: { readonly volume: RemoteVolume; readonly id: number } | undefined;
  /** False until a thread has served the connection. */
  isServed: boolean;
}

export class MovableVolume implements Movable {
  readonly id: string;
  thread = 0;
  failed: Failure | undefined;
  private readonly parts: MovableVolumeParts;
  private readonly ending = new AbortController();
  private readonly placed = new Set<Placed>();
  private readonly moves = new Gate({ name: 'volume-moves', inFlightMax: 1, waitingMax: 4096 });
  private readonly calls = new Set<Promise<unknown>>();
  private current: Volume | RemoteVolume;
  private local: Volume | undefined;
  /** Pending from step 2 to the end of a move. */
  private pause: Promise<void> | undefined;
  private closings = 0;
  private isClosed = false;

  constructor(volume: Volume, parts: MovableVolumeParts) {
    this.id = volume.id;
    this.parts = parts;
    this.current = volume;
    this.settleIn(0, volume);
  }

  get volume(): Volume {
    if (this.local === undefined) throw closed();
    return this.local;
  }

  get head(): VolumeHead {
    return this.current.head;
  }

  get epoch(): number {
    return this.current.epoch;
  }

  get sizeBytes(): number {
    return this.current.sizeBytes;
  }

  get lease(): Movable['lease'] {
    return this.current.lease;
  }

  get ended(): AbortSignal {
    return this.ending.signal;
  }

  /** Whether all the volume's clients can follow it to a worker. */
  get canLeave(): boolean {
    const { placed } = this;
    const followers = [...placed].filter(({ client }) => canFollow(client));
    return this.failed === undefined && followers.length === this.parts.clientCount();
  }

  /** The totals of the volume's `IoMeter`. Undefined without a connection. */
  get counts(): readonly number[] | undefined {
    const [first] = this.placed;
    return first?.client.terms.attachment.meter?.totals();
  }

  readonly flush = () => this.call(() => this.current.flush());
  readonly settle = () => this.call(() => this.current.settle());
  readonly stats = () => this.call(async () => this.current.stats());
  readonly space = () => this.call(async () => this.current.space());
  readonly pin = (request: PinRequest) => this.call(() => this.current.pin(request));
  readonly releasePin = (pin: Pin) => this.call(() => this.current.releasePin(pin));
  readonly dropDrafts = () => this.call(() => this.current.dropDrafts());
  readonly isCleaning = () => this.call(() => this.current.isCleaning());
  readonly isWaitingForSpace = () => this.call(() => this.current.isWaitingForSpace());
  readonly close = () => this.end('close');
  readonly discard = () => this.end('discard');
  readonly refresh = () => this.call(() => this.poll());

  /** Like `refresh`, but does not wait for a move. */
  async poll(): Promise<void> {
    if (this.current instanceof RemoteVolume) await this.current.refresh();
  }

  change(change: (head: VolumeHead) => VolumeHead): Promise<VolumeHead> {
    return this.call(() => this.current.change(change));
  }

  async recall(): Promise<Volume> {
    await this.moveTo(0, { isRequired: true });
    return this.volume;
  }

  serve(client: VolumeClient): void {
    const placed: Placed = { client, here: client.connection, there: undefined, isServed: false };
    this.placed.add(placed);
    client.writer.gone.addEventListener('abort', () => {
      this.placed.delete(placed);
      placed.here?.destroy();
      if (placed.there !== undefined)
        this.parts.onDisconnect(placed.there.volume.disconnect(placed.there.id));
    });
    this.placeNew(placed).catch((error: unknown) => {
      client.connection.destroy();
      if (!isFailure(error) || error.kind === 'bug') throw error;
      const fields = { err: error, volumeId: this.id };
      this.parts.engine.context.log.warn(fields, 'could not serve a new NBD connection');
    });
  }

  moveTo(thread: number, { isRequired = false } = {}): Promise<void> {
    return this.moves.within(async () => {
      if (thread === this.thread) return;
      const { workers } = this.parts;
      await workers.reserve(thread);
      try {
        await this.current.windDown();
        await this.whilePaused(() => this.move(thread, isRequired));
      } finally {
        await this.current.endWindDown();
        workers.release(thread);
      }
    });
  }

  private async move(thread: number, isRequired: boolean): Promise<void> {
    const { engine, onMove } = this.parts;
    if (this.failed !== undefined) throw this.failed;
    if (thread !== 0 && !this.canLeave) throw cannotMove(this.id, 'a client cannot follow it');
    const keys = await unwrapKeys(engine.context.keys, this.head);
    await this.takeOut(isRequired);
    try {
      await this.openIn(thread, keys);
    } catch (error) {
      if (isFailure(error)) this.fail(error);
      for (const { client } of [...this.placed]) client.connection.destroy();
      throw error;
    }
    await Promise.all([...this.placed].flatMap((one) => (one.isServed ? this.place(one) : [])));
    onMove();
  }

  /** Afterwards all sockets are in this thread, and serve no request. */
  private async takeOut(isRequired: boolean): Promise<void> {
    const { current } = this;
    const served = [...this.placed].filter(({ isServed }) => isServed);
    if (!(current instanceof RemoteVolume)) {
      const connections = served.flatMap(({ here }) => here ?? []);
      const { context } = this.parts.engine;
      return await handOver({ context, volume: current, connections, isRequired });
    }
    const sockets = new Map<number, DetachedSocket>(await current.handOver(isRequired));
    for (const placed of served.filter((one) => this.placed.has(one))) {
      const { id = 0 } = placed.there ?? {};
      const socket = sockets.get(id);
      sockets.delete(id);
      placed.there = undefined;
      if (socket === undefined) placed.client.connection.destroy();
      else placed.here = placed.client.connection.continueOn(socket);
    }
    for (const { descriptor } of sockets.values()) closeSocket(descriptor);
  }

  /** Clients wait while the cluster is unreachable, as they would for the lease. */
  private async openIn(thread: number, keys: DataKeys): Promise<void> {
    const { engine, workers } = this.parts;
    const { clock, settings, log } = engine.context;
    const { head } = this;
    try {
      if (thread !== 0)
        return this.settleIn(thread, await workers.open(thread, { head, keys, owner: this }));
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      log.warn(
        { err: error, volumeId: this.id, worker: thread },
        'a worker could not open a volume',
      );
    }
    const policy = {
      clock,
      firstMs: 20,
      maxMs: settings.retryMsMax,
      attemptsMax: Number.POSITIVE_INFINITY,
      isRetryable: (error: unknown) => this.closings === 0 && isBusyOrUnreachable(error),
    };
    this.settleIn(0, await retry(policy, () => reopen(engine, { head, slice: 0, keys })));
  }

  private settleIn(thread: number, volume: Volume | RemoteVolume): void {
    const { workers } = this.parts;
    if (volume !== this.current) workers.depart(this.thread, this);
    workers.arrive(thread, this);
    this.thread = thread;
    this.current = volume;
    this.local = volume instanceof RemoteVolume ? undefined : volume;
    const follow = () => {
      if (volume.failed !== undefined && !isHandedOver(volume.failed)) this.fail(volume.failed);
    };
    volume.ended.addEventListener('abort', follow);
    follow();
  }

  private fail(failure: Failure): void {
    this.failed ??= failure;
    this.ending.abort(failure);
  }

  private async placeNew(placed: Placed): Promise<void> {
    // The connection that this connection replaces must have ended in its worker.
    if (this.thread !== 0 || this.pause !== undefined) await this.parts.disconnected();
    const tryToPlace = async () => {
      if (this.failed !== undefined && this.local === undefined) throw this.failed;
      if (this.thread !== 0 && !canFollow(placed.client)) return false;
      await this.place(placed);
      return true;
    };
    while (!(await this.call(tryToPlace))) await this.recall();
  }

  private async place(placed: Placed): Promise<void> {
    const { current } = this;
    placed.isServed = true;
    if (!(current instanceof RemoteVolume)) return placed.here?.transmit();
    const socket = placed.here?.detach();
    if (socket === undefined) return placed.client.connection.destroy();
    const { id, served } = current.serve(placed.client, socket);
    placed.here = undefined;
    placed.there = { volume: current, id };
    await served;
  }

  private async end(how: 'close' | 'discard'): Promise<void> {
    this.closings++;
    try {
      await this.call(() => this.current[how]());
    } finally {
      this.closings--;
    }
    if (this.isClosed) return;
    this.isClosed = true;
    this.parts.workers.depart(this.thread, this);
    this.parts.onClose();
  }

  private async call<T>(work: () => Promise<T>): Promise<T> {
    while (this.pause !== undefined) await this.pause;
    const running = work();
    this.calls.add(running);
    try {
      return await running;
    } finally {
      this.calls.delete(running);
    }
  }

  private async whilePaused(work: () => Promise<void>): Promise<void> {
    const { clock, settings } = this.parts.engine.context;
    const untilMs = clock.monotonicMs() + settings.closeTimeoutMs;
    while (this.calls.size > 0) {
      const leftMs = untilMs - clock.monotonicMs();
      if (leftMs <= 0) throw cannotMove(this.id, 'another operation is in progress');
      await unlessLate(clock, leftMs, Promise.allSettled(this.calls));
    }
    const resumed = Promise.withResolvers<void>();
    this.pause = resumed.promise;
    try {
      await work();
    } finally {
      this.pause = undefined;
      resumed.resolve();
    }
  }
}

/** Sessions that fence each other and dirty bitmaps need state that only the main thread has. */
function canFollow({ session, terms }: VolumeClient): boolean {
  return session.isIndependent && extraContexts(terms.contexts).length === 0;
}
