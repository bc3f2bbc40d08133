/** Keeps the control plane's process running, and knows what it can be asked at each moment. */
import { Failure, isFailure, messageOf } from '#common';
import type { CloudInfo, ProcessLine } from '../cloud-types.ts';
import { type ChildParts, ControlChild } from './control-child.ts';
import type { Handover, ServedControlPlane } from './handover.ts';

/** `opened`: its services take calls. `listening`: its API takes requests too. */
export type Stage = 'opened' | 'listening';

export interface ProcessParts extends ChildParts {
  /** False at the cloud's first start, where a control plane that fails ends the start with its failure. */
  readonly retriesFirstStart: boolean;
}

const unresponsiveMs = 5_000;
/** One that lived so long, and did not fail to start, is restarted at once. */
const steadyMs = 5_000;
const pauseMsMax = 15_000;

export class ControlProcess {
  /** Settles when the API listens for the first time. */
  readonly started: Promise<CloudInfo>;
  private readonly parts: ProcessParts;
  private readonly first = Promise.withResolvers<CloudInfo>();
  private readonly handover = Promise.withResolvers<() => Handover>();
  private readonly closing = new AbortController();
  private readonly waiting = new Set<() => void>();
  private readonly running: Promise<void>;
  private child: ControlChild | undefined;
  private served: ServedControlPlane | undefined;
  private isListening = false;
  private hasListened = false;
  private restarts = 0;
  private lastEnd: string | undefined;

  /** The process loads its program while the data plane opens. */
  constructor(parts: ProcessParts) {
    this.parts = parts;
    this.started = this.first.promise;
    // A start that fails earlier never asks.
    this.started.catch(() => undefined);
    this.running = this.run();
  }

  hand(handover: () => Handover): void {
    this.handover.resolve(handover);
  }

  find(stage: Stage): ServedControlPlane | undefined {
    const isThere = stage === 'opened' || this.isListening;
    return isThere && !this.isUnresponsive ? this.served : undefined;
  }

  /** Fails `busy`, with the cause, when it is not there within `waitMs` or the caller has left. */
  async get(
    stage: Stage,
    waitMs: number,
    isAbandoned?: () => boolean,
  ): Promise<ServedControlPlane> {
    const { clock } = this.parts;
    const endMs = clock.monotonicMs() + waitMs;
    for (;;) {
      const served = this.find(stage);
      if (served !== undefined) return served;
      const leftMs = endMs - clock.monotonicMs();
      if (leftMs <= 0 || this.closing.signal.aborted || isAbandoned?.()) throw this.unavailable();
      await this.nextChange(Math.min(leftMs, 1_000));
    }
  }

  unavailable(): Failure {
    return new Failure('busy', 'services-starting', `The ${this.problem()}`);
  }

  line(): ProcessLine {
    const { restarts, lastEnd, child } = this;
    const state = this.isUnresponsive
      ? 'unresponsive'
      : child === undefined
        ? 'stopped'
        : this.isListening
          ? 'running'
          : 'starting';
    return { name: 'control plane', state, pid: child?.pid, restarts, lastEnd };
  }

  /** For when it does not answer. */
  problem(): string {
    const { child, lastEnd, parts } = this;
    if (this.closing.signal.aborted) return 'control plane is stopping';
    if (this.isListening)
      return `control plane (pid ${child?.pid}) is not responding; it is restarted after ${parts.stallMsMax / 1000} s of that`;
    return lastEnd === undefined
      ? 'control plane is starting'
      : `control plane is being restarted: it ${lastEnd}`;
  }

  async close(): Promise<void> {
    this.closing.abort();
    this.changed();
    await this.child?.stop();
    await this.running;
  }

  private get isUnresponsive(): boolean {
    return (this.child?.silentMs ?? 0) >= unresponsiveMs;
  }

  private async run(): Promise<void> {
    const { log, retriesFirstStart } = this.parts;
    const { signal } = this.closing;
    for (let pauseMs = 0; !signal.aborted; this.restarts++) {
      const { end, failure, livedMs } = await this.live();
      if (signal.aborted) return;
      this.lastEnd = end;
      if (!this.hasListened && !retriesFirstStart)
        return this.first.reject(
          failure ?? new Failure('unreachable', 'start-failed', `The control plane ${end}`),
        );
      const wasSteady = failure === undefined && livedMs >= steadyMs;
      pauseMs = wasSteady ? 0 : Math.min(pauseMsMax, 2 * pauseMs + 250);
      log.error({ err: failure, pauseMs }, `the control plane ${end}; restarting it`);
      await this.nextChange(pauseMs);
    }
  }

  private async live() {
    const startedMs = this.parts.clock.monotonicMs();
    const child = new ControlChild(this.parts);
    this.child = child;
    let failure: unknown;
    const starting = this.start(child).catch(async (error: unknown) => {
      if (!isFailure(error) || error.code !== 'process-ended') failure = error;
      await child.stop();
    });
    const how = await child.ended;
    const livedMs = this.parts.clock.monotonicMs() - startedMs;
    this.child = this.served = undefined;
    this.isListening = false;
    await starting;
    const end = failure === undefined ? how : `failed to start: ${messageOf(failure)}`;
    return { end, failure, livedMs };
  }

  private async start(child: ControlChild): Promise<void> {
    const root = await child.root;
    const handover = await Promise.race([this.handover.promise, child.ended]);
    if (typeof handover === 'string') return;
    const served = await root.open(handover());
    if (this.child !== child) return;
    this.served = served;
    this.changed();
    await served.listen();
    const info = await served.info();
    if (this.child !== child) return;
    this.isListening = true;
    this.hasListened = true;
    this.changed();
    this.first.resolve(info);
    await served.startWork();
  }

  private changed(): void {
    for (const wake of this.waiting) wake();
  }

  private nextChange(waitMsMax: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        timer.cancel();
        this.waiting.delete(wake);
        resolve();
      };
      const timer = this.parts.clock.after(waitMsMax, wake);
      this.waiting.add(wake);
    });
  }
}
