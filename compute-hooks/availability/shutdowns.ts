/** Distinguishes guests that shut down from those that ended with their machine. */
import type { Clock } from '#common';
import type { CallHandler } from '#wire';
import type { GuestState, Hypervisor } from '../drivers/driver.ts';
import { watchCall } from '../remote/serve-hypervisor.ts';
import { GuestIdShape, read } from '../remote/shapes.ts';

/** A machine that goes down may end its guests just before this process. */
const outlivedMs = 2_000;
const rememberedMax = 10_000;
/** After `stopGuests`, the guests boot again if this process still runs after this long. */
const stoppingMs = 60_000;

type Guests = Pick<Hypervisor, 'watch' | 'list' | 'stop'>;

export class GuestShutdowns {
  private readonly hypervisor: Guests;
  private readonly clock: Clock;
  private readonly ended = new Map<string, Promise<void>>();
  private readonly listeners = new Set<(state: GuestState) => void>();
  private stoppingUntilMs = Number.NEGATIVE_INFINITY;

  constructor(hypervisor: Guests, clock: Clock) {
    this.hypervisor = hypervisor;
    this.clock = clock;
    hypervisor.watch((state) => {
      if (state.power === 'off' && !this.isStopping) this.record(state);
    });
  }

  get isStopping(): boolean {
    return this.clock.monotonicMs() < this.stoppingUntilMs;
  }

  /** Replaces the hypervisor's, and leaves out the guests that end with their machine. */
  readonly watch: Hypervisor['watch'] = (listener) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };

  readonly hasShutDown = async (id: string): Promise<boolean | 'host-stopping'> => {
    await this.ended.get(id);
    return this.ended.has(id) || (this.isStopping && 'host-stopping');
  };

  /** For a controller in another process. They replace `watch` of `hypervisorCalls`. */
  get calls(): Readonly<Record<string, CallHandler>> {
    return {
      watch: watchCall(this),
      'has-shut-down': (args) => this.hasShutDown(read(GuestIdShape, args).id),
    };
  }

  /** Guests that end from now on still count as running, so they boot when the host is back. */
  beginStop(graceMs: number): void {
    this.stoppingUntilMs = this.clock.monotonicMs() + graceMs + stoppingMs;
  }

  /** For `pileus down --all`: presses each power button, and cuts the power after `graceMs`. */
  async stopGuests(graceMs: number): Promise<void> {
    this.beginStop(graceMs);
    const running = (await this.hypervisor.list()).filter(({ power }) => power !== 'off');
    for (const { id } of running) this.ended.delete(id);
    await Promise.all(running.map(({ id }) => this.hypervisor.stop(id, { graceMs })));
  }

  private record(state: GuestState): void {
    const { ended } = this;
    const { promise, resolve } = Promise.withResolvers<void>();
    const [oldest = ''] = ended.keys();
    if (ended.size >= rememberedMax) ended.delete(oldest);
    ended.set(state.id, promise);
    this.clock.after(outlivedMs, () => {
      resolve();
      if (ended.has(state.id)) for (const listener of this.listeners) listener(state);
    });
  }
}
