/** The main thread's end of one HTTP worker. */
import type { EventLoopUtilization } from 'node:perf_hooks';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import {
  type Clock,
  Failure,
  type KeyAndCertificate,
  type Logger,
  messageOf,
  type ProxyConfig,
  type ServerTls,
  type TrustedProxies,
} from '#common';
import type { ProxySettings } from '../settings.ts';
import { Answerer, type Dialect } from './answerer.ts';

export interface Listener {
  readonly name: string;
  readonly address: { readonly host: string; readonly port: number };
}

/** What a worker is started with. */
export interface WorkerStart {
  readonly port: MessagePort;
  readonly listeners: readonly Listener[];
  readonly settings: ProxySettings;
  readonly pair: KeyAndCertificate | undefined;
  readonly proxies: ProxyConfig | undefined;
}

export type Order =
  | { readonly say: 'certificate'; readonly pair: KeyAndCertificate }
  /** To take no connection for longer than a request, and to end when there is none. */
  | { readonly say: 'leave' }
  | { readonly say: 'stay' }
  /** To let requests in flight finish, and end. */
  | { readonly say: 'close' };

export interface HttpWorkerParts {
  readonly listeners: readonly Listener[];
  readonly dialects: ReadonlyMap<string, Dialect>;
  readonly settings: ProxySettings;
  readonly tls: ServerTls | undefined;
  readonly proxies?: TrustedProxies | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Of V8's young generation: requests leave much that is short-lived. */
const youngMib = 32;

export class HttpWorker {
  /** Where it listens, in the order of the listeners. */
  readonly ports: readonly number[];
  readonly ended: Promise<void>;
  private readonly worker: Worker;
  private loop: EventLoopUtilization;

  private constructor(worker: Worker, ports: readonly number[], ended: Promise<void>) {
    this.worker = worker;
    this.ports = ports;
    this.ended = ended;
    this.loop = worker.performance.eventLoopUtilization();
  }

  /** Resolves when it listens. */
  static async start(parts: HttpWorkerParts): Promise<HttpWorker> {
    const { listeners, settings, log, tls } = parts;
    const { port1, port2 } = new MessageChannel();
    const answerer = new Answerer({ ...parts, port: port1 });
    const start: WorkerStart = {
      port: port2,
      listeners,
      settings,
      pair: tls?.pair,
      proxies: parts.proxies?.config,
    };
    const worker = new Worker(new URL('./worker-thread.ts', import.meta.url), {
      workerData: start,
      transferList: [port2],
      // Flags of the process (a profiler, `--eval`) are not for this thread.
      execArgv: [],
      resourceLimits: { maxYoungGenerationSizeMb: youngMib },
    });
    const unfollow = tls?.follow((pair) =>
      worker.postMessage({ say: 'certificate', pair } satisfies Order),
    );
    worker.on('error', (error) => {
      log.error({ err: error }, `an HTTP worker failed: ${messageOf(error)}`);
    });
    const ended = new Promise<void>((resolve) => {
      worker.once('exit', () => {
        unfollow?.();
        answerer.close();
        port1.close();
        resolve();
      });
    });
    const listening = new Promise<readonly number[]>((resolve) => worker.once('message', resolve));
    const ports = await Promise.race([listening, ended]);
    if (ports === undefined)
      throw new Failure(
        'unreachable',
        'no-front',
        'An HTTP worker exited during startup. See the preceding log entry, or set proxy.httpWorkers to 0',
      );
    // It is the main thread that keeps the process alive.
    worker.unref();
    port1.unref();
    return new HttpWorker(worker, ports, ended);
  }

  /** The share of the time since it was asked last that the thread was busy. */
  busy(): number {
    const { performance } = this.worker;
    const { utilization } = performance.eventLoopUtilization(this.loop);
    this.loop = performance.eventLoopUtilization();
    return utilization;
  }

  tell(order: Order): void {
    this.worker.postMessage(order);
  }

  /** Lets requests in flight finish, for a while. */
  async close(): Promise<void> {
    this.worker.ref();
    this.tell({ say: 'close' });
    await this.ended;
  }
}
