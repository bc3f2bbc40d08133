/**
 * Front threads of a process: they take the HTTP work of Swift and S3 off the main thread while that is busy.
 *
 *  1. The main thread listens where the fronts will: the system spreads new connections over all who do.
 *  2. After a busy second a front is started, and another as long as all are busy. From then on the main thread ends its connections with
 *     their next answer, so that clients come to a front.
 *  3. After a quiet minute the fronts end, once nobody is connected to them.
 *
 * A front holds nothing but connections. What it is asked is answered in the main thread, by the same dialects, caches, locks and limits as ever.
 */
import { performance } from 'node:perf_hooks';
import {
  type Clock,
  type Logger,
  messageOf,
  type ServerTls,
  type Timer,
  type TrustedProxies,
} from '#common';
import type { ProxySettings } from '../settings.ts';
import type { Dialect } from './answerer.ts';
import { type Door, Front } from './front.ts';
import { FrontLoad } from './load.ts';

const lookMs = 1_000;

export interface FrontsParts {
  readonly settings: ProxySettings;
  readonly tls?: ServerTls | undefined;
  readonly proxies?: TrustedProxies | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export class Fronts {
  private readonly parts: FrontsParts;
  private readonly doors: Door[] = [];
  private readonly dialects = new Map<string, Dialect>();
  private readonly running = new Set<Front>();
  private readonly load: FrontLoad;
  private loop = performance.eventLoopUtilization();
  private timer: Timer | undefined;
  private starting: Promise<void> | undefined;
  private isLeaving = false;
  private isClosed = false;

  constructor(parts: FrontsParts) {
    this.parts = parts;
    this.load = new FrontLoad(parts.settings);
  }

  /** A dialect that the main thread serves at this address, and fronts shall. Each has its name. */
  add(door: Door, dialect: Dialect): void {
    this.doors.push(door);
    this.dialects.set(door.name, dialect);
  }

  /** Whether connections should go to a front rather than stay with the main thread. */
  readonly areOpen = (): boolean =>
    this.running.size > 0 && (!this.isLeaving || this.parts.settings.frontThreadsKept > 0);

  /** All doors are there: from now on fronts come and go. */
  watch(): void {
    this.timer = this.parts.clock.after(lookMs, () => {
      this.look();
      if (!this.isClosed) this.watch();
    });
  }

  /** Another place than the main thread's is for tests, which want to know whom they speak to. */
  async start(doors: readonly Door[] = this.doors): Promise<Front> {
    const { dialects } = this;
    const front = await Front.start({ tls: undefined, ...this.parts, doors, dialects });
    this.running.add(front);
    void front.ended.then(() => {
      this.running.delete(front);
      this.parts.log.info({ fronts: this.running.size }, 'an HTTP worker stopped');
    });
    return front;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    await this.starting;
    await Promise.all([...this.running].map((front) => front.close()));
  }

  private look(): void {
    const main = performance.eventLoopUtilization(this.loop).utilization;
    this.loop = performance.eventLoopUtilization();
    const fronts = [...this.running];
    const isShort = this.load.look(
      main,
      fronts.map((front) => front.busy()),
    );
    if (isShort && this.starting === undefined) this.starting = this.startOne();
    const { isQuiet } = this.load;
    if (isQuiet === this.isLeaving) return;
    this.isLeaving = isQuiet;
    for (const front of fronts.slice(this.parts.settings.frontThreadsKept))
      front.tell({ say: isQuiet ? 'leave' : 'stay' });
  }

  private async startOne(): Promise<void> {
    const { log } = this.parts;
    try {
      await this.start();
      log.info({ fronts: this.running.size }, 'started an HTTP worker');
    } catch (error) {
      this.load.rest();
      log.error({ err: error }, `cannot start an HTTP worker: ${messageOf(error)}`);
    }
    this.starting = undefined;
  }
}
