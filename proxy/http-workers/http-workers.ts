/**
 * HTTP workers of a process: they take the HTTP work of Swift and S3 off the main thread while that is busy.
 *
 *  1. The main thread listens where the workers will: the system spreads new connections over all who do.
 *  2. After a busy second a worker is started, and another as long as all are busy. From then on the main thread ends its connections with
 *     their next answer, so that clients come to a worker.
 *  3. After a quiet minute the workers end, once nobody is connected to them.
 *
 * A worker holds nothing but connections. What it is asked is answered in the main thread, by the same dialects, caches, locks and limits as ever.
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
import { HttpWorker, type Listener } from './http-worker.ts';
import { WorkerLoad } from './load.ts';

const lookMs = 1_000;

export interface HttpWorkersParts {
  readonly settings: ProxySettings;
  readonly tls?: ServerTls | undefined;
  readonly proxies?: TrustedProxies | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export class HttpWorkers {
  private readonly parts: HttpWorkersParts;
  private readonly listeners: Listener[] = [];
  private readonly dialects = new Map<string, Dialect>();
  private readonly running = new Set<HttpWorker>();
  private readonly load: WorkerLoad;
  private loop = performance.eventLoopUtilization();
  private timer: Timer | undefined;
  private starting: Promise<void> | undefined;
  private isLeaving = false;
  private isClosed = false;

  constructor(parts: HttpWorkersParts) {
    this.parts = parts;
    this.load = new WorkerLoad(parts.settings);
  }

  /** A dialect that the main thread serves at this address, and workers shall. Each has its name. */
  add(listener: Listener, dialect: Dialect): void {
    this.listeners.push(listener);
    this.dialects.set(listener.name, dialect);
  }

  /** Whether connections should go to a worker rather than stay with the main thread. */
  readonly areOpen = (): boolean =>
    this.running.size > 0 && (!this.isLeaving || this.parts.settings.httpWorkersMin > 0);

  /** All listeners are there: from now on workers come and go. */
  watch(): void {
    this.timer = this.parts.clock.after(lookMs, () => {
      this.look();
      if (!this.isClosed) this.watch();
    });
  }

  /** Another place than the main thread's is for tests, which want to know whom they speak to. */
  async start(listeners: readonly Listener[] = this.listeners): Promise<HttpWorker> {
    const { dialects } = this;
    const worker = await HttpWorker.start({ tls: undefined, ...this.parts, listeners, dialects });
    this.running.add(worker);
    void worker.ended.then(() => {
      this.running.delete(worker);
      this.parts.log.info({ workers: this.running.size }, 'an HTTP worker stopped');
    });
    return worker;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    await this.starting;
    await Promise.all([...this.running].map((worker) => worker.close()));
  }

  private look(): void {
    const main = performance.eventLoopUtilization(this.loop).utilization;
    this.loop = performance.eventLoopUtilization();
    const workers = [...this.running];
    const isShort = this.load.look(
      main,
      workers.map((worker) => worker.busy()),
    );
    if (isShort && this.starting === undefined) this.starting = this.startOne();
    const { isQuiet } = this.load;
    if (isQuiet === this.isLeaving) return;
    this.isLeaving = isQuiet;
    for (const worker of workers.slice(this.parts.settings.httpWorkersMin))
      worker.tell({ say: isQuiet ? 'leave' : 'stay' });
  }

  private async startOne(): Promise<void> {
    const { log } = this.parts;
    try {
      await this.start();
      log.info({ workers: this.running.size }, 'started an HTTP worker');
    } catch (error) {
      this.load.rest();
      log.error({ err: error }, `cannot start an HTTP worker: ${messageOf(error)}`);
    }
    this.starting = undefined;
  }
}
