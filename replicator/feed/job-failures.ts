/** Tracks the failures of one destination, and when each may be retried. */
import {
  type Clock,
  isFailure,
  type Logger,
  messageOf,
  printable,
  reportFailure,
  reportSuccess,
  type Work,
  type WorkObservers,
} from '#common';

interface Failed {
  readonly text: string | undefined;
  readonly delayMs: number;
  readonly retryAtMs: number;
}

/** Names beyond this are retried by every pass over the backlog. */
const namesMax = 10_000;
const shownMax = 5;
const textLengthMax = 400;
const deferredPollsMax = 20;
const defaultRetryMsMax = 60_000;
/** The prefix of work that concerns no single object. */
export const wholeJob = '\0';

export class JobFailures {
  private readonly parts: {
    readonly clock: Clock;
    readonly log: Logger;
    readonly observers: WorkObservers;
  };
  private readonly work: Work;
  private readonly firstDelayMs: number;
  private readonly names = new Map<string, Failed>();
  private pause: Pick<Failed, 'text' | 'retryAtMs'> | undefined;

  constructor(parts: JobFailures['parts'], work: Work, firstDelayMs: number) {
    this.parts = parts;
    this.work = work;
    this.firstDelayMs = firstDelayMs;
  }

  get isPaused(): boolean {
    return this.pause !== undefined && this.parts.clock.monotonicMs() < this.pause.retryAtMs;
  }

  /** The destination has not answered since it was paused. */
  get isProbing(): boolean {
    return this.pause !== undefined;
  }

  isDue(name: string): boolean {
    return this.parts.clock.monotonicMs() >= (this.names.get(name)?.retryAtMs ?? 0);
  }

  list(): string[] {
    const texts = this.pause?.text === undefined ? [] : [this.pause.text];
    for (const { text } of this.names.values())
      if (text !== undefined && texts.push(text) === shownMax) break;
    return texts;
  }

  succeeded(name: string): void {
    const hadFailed = this.names.delete(name) || this.isProbing;
    this.endProbing(name);
    if (hadFailed && this.list().length === 0) reportSuccess(this.parts.observers, this.work);
  }

  failed(name: string, error: unknown, retryMsMax = defaultRetryMsMax): void {
    const { clock, log, observers } = this.parts;
    const { retryAfterMs, isDeferred } = isFailure(error) ? error.facts : {};
    const reason = isFailure(error) ? error.sentence : messageOf(error);
    const isOfObject = retryAfterMs === undefined && !name.startsWith(wholeJob);
    const message = printable(isOfObject ? `${name.slice(0, 100)}: ${reason}` : reason);
    const text = isDeferred === true ? undefined : message.slice(0, textLengthMax);
    if (!isFailure(error)) log.error({ err: error, ...this.work }, 'replication failed');
    else if (text !== undefined && this.list().length === 0)
      log.warn({ ...this.work, reason: text }, 'replication failed; will retry');
    if (text !== undefined) reportFailure(observers, this.work, new Error(text));
    if (retryAfterMs !== undefined) {
      const retryAtMs = clock.monotonicMs() + Number(retryAfterMs);
      this.pause = { text, retryAtMs: Math.max(retryAtMs, this.pause?.retryAtMs ?? 0) };
      return;
    }
    this.endProbing(name);
    if (this.names.size < namesMax || this.names.has(name)) {
      const lastMs = this.names.get(name)?.delayMs ?? this.firstDelayMs;
      const delayMs = Math.min(
        2 * lastMs,
        isDeferred === true ? deferredPollsMax * this.firstDelayMs : retryMsMax,
      );
      this.names.set(name, { text, delayMs, retryAtMs: clock.monotonicMs() + delayMs });
    }
  }

  clear(): void {
    if (!this.isProbing && this.names.size === 0) return;
    this.names.clear();
    this.pause = undefined;
    reportSuccess(this.parts.observers, this.work);
  }

  private endProbing(name: string): void {
    if (!this.isPaused && !name.startsWith(wholeJob)) this.pause = undefined;
  }
}
