/** Supervises the control plane between `start` and `stop`, and tracks its start stage. */
import { backoffMs, Failure, isFailure, messageOf } from '#common';
import type { HttpTarget } from '#common/http/forwarding';
import type { CloudInfo } from '#core/control/calls/call-results';
import type { ControlPlaneProcess, Stage } from '#membership/members/member-parts';
import type { ProcessStatus } from '#membership/status/cloud-status';
import type { ObjectApi } from '../interfaces/plane-interfaces.ts';
import type { ChildParts, ControlInput, ControlPlaneInstance } from './control-child.ts';
import type { ServedControlPlane } from './handover.ts';

export interface ControlSupervisorParts extends ChildParts {
  spawn(): ControlPlaneInstance;
  /** If false, a control plane that fails before it first listens fails the cloud's start. */
  readonly retriesFirstStart: boolean;
}

const unresponsiveMs = 5_000;
/** An instance that started and ran for this long is restarted without a pause. */
const steadyMs = 5_000;
/** Less `firstMs`, this gives pauses of 0, 250, 750 and up to 15,000 ms. */
const restartBackoff = { firstMs: 250, maxMs: 15_250 };
/** A planned stop waits this long for requests that were just forwarded. */
const arrivalMs = 500;

export class ControlPlaneSupervisor implements ControlPlaneProcess {
  /** Settles when the API listens for the first time. */
  readonly started: Promise<CloudInfo>;
  /** Counted since the API last listened. */
  failedStarts = 0;
  private readonly parts: ControlSupervisorParts;
  private readonly first = Promise.withResolvers<CloudInfo>();
  private readonly handover = Promise.withResolvers<() => ControlInput>();
  private readonly firstIdentity = Promise.withResolvers<void>();
  private readonly objectApi = Promise.withResolvers<ObjectApi>();
  private readonly closing = new AbortController();
  private readonly waiting = new Set<() => void>();
  private running: Promise<void> = Promise.resolve();
  /** Undefined while the control plane is stopped or stopping. */
  private enabled: AbortController | undefined;
  private child: ControlPlaneInstance | undefined;
  private served: ServedControlPlane | undefined;
  private isListening = false;
  private hasListened = false;
  private restarts = 0;
  private lastEnd: string | undefined;

  constructor(parts: ControlSupervisorParts) {
    this.parts = parts;
    this.started = this.first.promise;
    // If the start fails earlier, nothing awaits this promise.
    this.started.catch(() => undefined);
  }

  get directApi(): HttpTarget | undefined {
    return this.child?.api;
  }

  /** May come before `allowOpening`: the process loads its program while the data plane opens. */
  start(): void {
    if (this.enabled !== undefined || this.closing.signal.aborted) return;
    this.enabled = new AbortController();
    this.failedStarts = 0;
    const { signal } = this.enabled;
    this.running = this.running.then(() => this.run(signal));
  }

  /** New requests wait until the next start. */
  async stop(how: 'orderly' | 'kill'): Promise<void> {
    const { running, child } = this;
    this.enabled?.abort();
    this.enabled = undefined;
    this.changed();
    if (how === 'orderly' && this.isListening && !this.closing.signal.aborted)
      await this.parts.clock.sleep(arrivalMs);
    await child?.stop(how);
    await running;
  }

  /** Every start waits for this before it opens the database. */
  allowOpening(input: () => ControlInput): void {
    this.handover.resolve(input);
  }

  /** Fails as `started` does. */
  async identityOpened(): Promise<void> {
    await Promise.race([this.firstIdentity.promise, this.started]);
  }

  /** Every start waits for this before it opens the services. */
  allowServices(objectApi: ObjectApi): void {
    this.objectApi.resolve(objectApi);
  }

  find(stage: Stage): ServedControlPlane | undefined {
    const isThere = stage === 'opened' || (this.isListening && this.enabled !== undefined);
    return isThere && !this.isUnresponsive ? this.served : undefined;
  }

  /** Fails with `busy` if the stage is not reached within `waitMs`, or if the caller has left. */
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

  line(): ProcessStatus {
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

  problem(): string {
    const { child, lastEnd, parts } = this;
    if (this.closing.signal.aborted) return 'control plane is stopping';
    if (this.enabled === undefined) return 'control plane is restarting';
    if (this.isListening)
      return `control plane (pid ${child?.pid}) is not responding; it is restarted after ${parts.stallMsMax / 1000} s of that`;
    return lastEnd === undefined
      ? 'control plane is starting'
      : `control plane is being restarted: it ${lastEnd}`;
  }

  async close(): Promise<void> {
    this.closing.abort();
    await this.stop('orderly');
  }

  private get isUnresponsive(): boolean {
    return (this.child?.silentMs ?? 0) >= unresponsiveMs;
  }

  private async run(signal: AbortSignal): Promise<void> {
    const { log, retriesFirstStart } = this.parts;
    for (let quickEnds = 0; !signal.aborted; this.restarts++) {
      const { end, failure, livedMs } = await this.live();
      if (signal.aborted) return;
      this.lastEnd = end;
      if (!this.hasListened && !retriesFirstStart)
        return this.first.reject(
          failure ?? new Failure('unreachable', 'start-failed', `The control plane ${end}`),
        );
      const wasSteady = failure === undefined && livedMs >= steadyMs;
      quickEnds = wasSteady ? 0 : quickEnds + 1;
      const pauseMs = backoffMs(quickEnds, restartBackoff) - restartBackoff.firstMs;
      log.error({ err: failure, pauseMs }, `the control plane ${end}; restarting it`);
      await this.nextChange(pauseMs);
    }
  }

  private async live() {
    const startedMs = this.parts.clock.monotonicMs();
    const child = this.parts.spawn();
    this.child = child;
    let failure: unknown;
    const starting = this.open(child).catch(async (error: unknown) => {
      if (!isFailure(error) || error.code !== 'process-ended') failure = error;
      await child.stop('orderly');
    });
    const how = await child.ended;
    const livedMs = this.parts.clock.monotonicMs() - startedMs;
    if (!this.isListening) this.failedStarts += 1;
    this.child = this.served = undefined;
    this.isListening = false;
    await starting;
    const end = failure === undefined ? how : `failed to start: ${messageOf(failure)}`;
    return { end, failure, livedMs };
  }

  private async open(child: ControlPlaneInstance): Promise<void> {
    const handover = await Promise.race([this.handover.promise, child.ended]);
    if (typeof handover === 'string' || this.enabled === undefined) return;
    const openServices = await child.open(handover());
    this.firstIdentity.resolve();
    const objectApi = await Promise.race([this.objectApi.promise, child.ended]);
    if (typeof objectApi === 'string' || this.enabled === undefined) return;
    const served = await openServices(objectApi);
    if (this.child !== child) return;
    this.served = served;
    this.changed();
    await served.listen();
    const info = await served.info();
    if (this.child !== child) return;
    this.isListening = true;
    this.hasListened = true;
    this.failedStarts = 0;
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
