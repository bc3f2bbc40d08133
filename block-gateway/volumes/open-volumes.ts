/** The gateway's open volumes. Local users share one instance, which closes when idle. */
import { type Clock, Failure, isFailure, type Logger, type Timer } from '#common';
import type { BlockGatewaySettings } from '../settings.ts';
import { type HeldVolume, isMovable } from './holder/held-volume.ts';
import type { OpenVolume } from './service.ts';

export interface OpenVolumesOptions {
  readonly clock: Clock;
  readonly settings: BlockGatewaySettings;
  readonly log: Logger;
  readonly open: (id: string) => Promise<HeldVolume>;
  /** Called after a failed open or close that may have left this gateway in the head row. */
  readonly onLeft: (id: string) => void;
}

interface Held {
  readonly opening: Promise<HeldVolume>;
  /** Set once `opening` has resolved. */
  volume?: HeldVolume;
  /** Counts clients and the gateway's own short operations, such as releasing a snapshot. */
  users: number;
  clients: number;
  /** Called when `users` reaches 0, or a client arrives. */
  readonly unused: (() => void)[];
  idle: Timer | undefined;
}

export class OpenVolumes {
  private readonly options: OpenVolumesOptions;
  private readonly held = new Map<string, Held>();
  private readonly closings = new Map<string, Promise<void>>();
  private closed = false;

  constructor(options: OpenVolumesOptions) {
    this.options = options;
  }

  get count(): number {
    return this.held.size;
  }

  volumes(): HeldVolume[] {
    return [...this.held.values()].flatMap(({ volume }) => volume ?? []);
  }

  find(id: string): HeldVolume | undefined {
    return this.held.get(id)?.volume;
  }

  clientsOf(id: string): number {
    return this.held.get(id)?.clients ?? 0;
  }

  /** Discards a fenced instance, without touching the head row. */
  async dropLost(id: string): Promise<void> {
    const held = this.held.get(id);
    if (held !== undefined) await this.closeHeld(id, held, 'lost');
  }

  has(id: string): boolean {
    return this.held.has(id) || this.closings.has(id);
  }

  checkUnused(id: string): void {
    const users = this.clientsOf(id);
    if (users === 0) return;
    const message = `Volume ${id} is in use. Detach it, or disconnect its clients, and try again`;
    const facts = { volumeId: id, users };
    throw new Failure('conflict', 'volume-in-use', message, { facts, worded: true });
  }

  async open(id: string): Promise<OpenVolume<HeldVolume>> {
    const held = await this.take(id);
    held.clients++;
    // Work that waits for the volume to close must fail now, not when the client leaves.
    for (const notify of held.unused.splice(0)) notify();
    try {
      const volume = await held.opening;
      if (isMovable(volume)) await volume.refresh();
      let released = false;
      const release = () => {
        if (released) return;
        released = true;
        held.clients--;
        this.release(id, held);
      };
      return { volume, release };
    } catch (error) {
      held.clients--;
      this.drop(id, held, error);
      throw error;
    }
  }

  private async take(id: string): Promise<Held> {
    // A volume that failed to close remains open.
    while (this.closings.has(id)) await this.closings.get(id)?.catch(() => undefined);
    if (this.closed)
      throw new Failure('closed', 'gateway-closed', 'The gateway is stopping. Retry later');
    const held = this.held.get(id) ?? this.begin(id);
    held.users++;
    held.idle?.cancel();
    return held;
  }

  /** After a failed open, the head row may name this gateway already. */
  private drop(id: string, held: Held, error: unknown): void {
    if (this.held.get(id) === held) {
      this.held.delete(id);
      if (!this.closed && isBusyOrUnreachable(error)) this.options.onLeft(id);
    }
    this.leave(held);
  }

  private leave(held: Held): void {
    held.users--;
    if (held.users === 0) for (const notify of held.unused.splice(0)) notify();
  }

  private begin(id: string): Held {
    if (this.held.size >= this.options.settings.openVolumesMax) {
      const message = 'Too many volumes are open. Detach some, or connect through another member';
      throw new Failure('busy', 'too-many-volumes', message, { facts: { open: this.held.size } });
    }
    const held: Held = {
      opening: this.options.open(id).then((volume) => {
        held.volume = volume;
        return volume;
      }),
      users: 0,
      clients: 0,
      unused: [],
      idle: undefined,
    };
    this.held.set(id, held);
    return held;
  }

  /** Holds the volume open for one of the gateway's own operations. */
  async within<T>(id: string, work: (volume: HeldVolume) => Promise<T>): Promise<T> {
    const held = await this.take(id);
    let volume: HeldVolume;
    try {
      volume = await held.opening;
    } catch (error) {
      this.drop(id, held, error);
      throw error;
    }
    try {
      return await work(volume);
    } finally {
      this.release(id, held);
    }
  }

  /** Fails if a client has the volume open. Waits for other users, and delays new opens. */
  async whileClosed<T>(id: string, work: () => Promise<T>): Promise<T> {
    for (;;) {
      await this.closings.get(id);
      this.checkUnused(id);
      const held = this.held.get(id);
      if (held === undefined && !this.closings.has(id)) break;
      if (held !== undefined && held.users > 0)
        await new Promise<void>((resolve) => held.unused.push(resolve));
      else await this.end(id);
    }
    const done = work();
    const gate = done.then(
      () => undefined,
      () => undefined,
    );
    this.closings.set(
      id,
      gate.finally(() => this.closings.delete(id)),
    );
    return await done;
  }

  private release(id: string, held: Held): void {
    this.leave(held);
    this.rest(id, held);
  }

  /** Schedules the idle close. */
  private rest(id: string, held: Held): void {
    if (held.users > 0 || this.held.get(id) !== held) return;
    const idle = this.options.clock.after(this.options.settings.idleCloseMs, () => {
      this.closeIdle(id, held, idle).catch((error: unknown) => {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        this.options.log.warn({ err: error, volumeId: id }, 'a volume could not be closed');
      });
    });
    held.idle = idle;
  }

  private async closeIdle(id: string, held: Held, idle: Timer): Promise<void> {
    const volume = await held.opening;
    const isWaiting = (await volume.isWaitingForSpace()) || (await volume.isCleaning());
    if (held.users > 0 || held.idle !== idle || this.held.get(id) !== held) return;
    if (isWaiting) this.rest(id, held);
    else await this.closeHeld(id, held);
  }

  /** Closes the volume even if it is in use. With `unwanted`, unstored data may be discarded. */
  async end(id: string, what?: 'unwanted'): Promise<void> {
    if (what === 'unwanted') await this.closings.get(id)?.catch(() => undefined);
    const held = this.held.get(id);
    if (held !== undefined) await this.closeHeld(id, held, what);
    await this.closings.get(id);
  }

  private closeHeld(id: string, held: Held, what?: 'unwanted' | 'lost'): Promise<void> {
    held.idle?.cancel();
    this.held.delete(id);
    const closing = held.opening
      .then(
        async (volume) => {
          await (what === undefined ? this.closeOrKeep(id, held, volume) : volume.discard());
          if (what === 'lost') return;
          const { gateway, state } = volume.head;
          if (gateway !== '' && state === 'ready' && !this.closed) this.options.onLeft(id);
        },
        // There is nothing to close, and the opener has received the error.
        () => undefined,
      )
      .finally(() => this.closings.delete(id));
    this.closings.set(id, closing);
    return closing;
  }

  /** If closing fails, the volume stays open: its memory has the only copy of some writes. */
  private async closeOrKeep(id: string, held: Held, volume: HeldVolume): Promise<void> {
    try {
      await volume.close();
    } catch (error) {
      if (!this.closed) {
        this.held.set(id, held);
        this.rest(id, held);
      }
      throw error;
    }
  }

  async close(): Promise<void> {
    this.closed = true;
    const open = [...this.held].map(([id, held]) => this.closeHeld(id, held));
    const outcomes = await Promise.allSettled([...open, ...this.closings.values()]);
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }
}

export function isBusyOrUnreachable(error: unknown): boolean {
  return isFailure(error, 'busy') || isFailure(error, 'unreachable');
}
