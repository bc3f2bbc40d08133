/** Repeats the steps of a ring change on the controller, and rests while there is no change. */
import {
  type Logger,
  messageOf,
  noteActivity,
  pollAfter,
  reportFailure,
  reportSuccess,
  type WorkObservers,
} from '#common';
import type { Membership } from '../membership.ts';

export interface ChangeLoopParts {
  readonly membership: Membership;
  readonly log: Logger;
  readonly observers: WorkObservers;
  advance(signal: AbortSignal): Promise<void>;
  isRunning(): boolean;
  isPaused(): boolean;
}

const stepMs = 200;
const idleMs = 1000;

export class ChangeLoop {
  lastError: string | undefined;
  /** Ends a rest. */
  wake = () => {};
  private readonly parts: ChangeLoopParts;
  private closing = new AbortController();
  private stepping = new AbortController();
  private running: Promise<void> = Promise.resolve();

  constructor(parts: ChangeLoopParts) {
    this.parts = parts;
  }

  start(): void {
    this.closing = new AbortController();
    this.running = this.run(this.closing.signal);
  }

  async stop(): Promise<void> {
    this.closing.abort();
    this.interrupt();
    await this.running;
  }

  /** Ends the running step, which is then repeated. */
  interrupt(): void {
    this.stepping.abort();
    this.wake();
  }

  private async run(signal: AbortSignal): Promise<void> {
    const { membership, log, observers, advance, isRunning, isPaused } = this.parts;
    while (!signal.aborted && !membership.isFollower) {
      const stepping = new AbortController();
      this.stepping = stepping;
      try {
        await advance(stepping.signal);
        this.lastError = undefined;
        reportSuccess(observers, { name: 'ring change' });
      } catch (error) {
        if (stepping.signal.aborted) continue;
        this.lastError = messageOf(error);
        reportFailure(observers, { name: 'ring change' }, error);
        log.warn({ err: error }, 'ring change step failed; retrying');
      }
      if (!isRunning() && this.lastError === undefined) await this.rest(signal);
      else {
        if (!isPaused()) noteActivity(observers);
        const isIdle = membership.isMember && !isRunning();
        await membership.clock.sleep(isIdle ? idleMs : stepMs, signal).catch(() => undefined);
      }
    }
  }

  /** Ends when a change is recorded, at the latest. */
  private async rest(signal: AbortSignal): Promise<void> {
    const { membership, observers } = this.parts;
    const ended = Promise.withResolvers<void>();
    const timer = pollAfter({ clock: membership.clock, observers }, idleMs, ended.resolve);
    this.wake = ended.resolve;
    if (!signal.aborted) await ended.promise;
    timer.cancel();
  }
}
