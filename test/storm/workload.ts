/** What the clients of a storm share: their routes, the history, and how they retry. */
import { type Clock, Failure, type Random, unlessLate } from '#common';
import type { CloudInfo } from '#core/control/calls/call-results';
import { type HistoryWriter, timeOf, type Wait, type Write } from './history.ts';
import { isSuccess, mayTakeEffect, type Reply, type Route } from './route.ts';

/** Resolves to undefined if it succeeded, and otherwise to the error. */
export type Attempt = () => Promise<string | undefined>;

export interface ClientPlan {
  readonly everyMs: number;
  /** When the next attempt begins beside one that has no response. Infinity never hedges. */
  readonly hedgeMs: number;
  /** Recorded with the client's waits. */
  readonly label: Pick<Wait, 'service' | 'via' | 'bucket'>;
  nextOperation(): Attempt;
}

export interface WorkloadParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly history: HistoryWriter;
  readonly info: CloudInfo;
  readonly shared: Route;
  readonly members: readonly Route[];
}

const retryMs = 250;
/** From then on a client hedges half as often, so that it does not keep a slow cluster slow. */
const backOffAfterMs = 5_000;
/** Shorter waits would only fill the history. */
const recordedWaitMsMin = 100;
const errorsMax = 12;
/** After the storm, an operation may go on for longer than any limit on pauses. */
const lastOperationMsMax = 35_000;
const readBackMsMax = 60_000;

export class Workload {
  readonly parts: WorkloadParts;
  readonly routes: readonly Route[];
  private readonly running = new Set<Promise<unknown>>();
  private readonly errors: unknown[] = [];
  private stoppedMs = Infinity;
  private readBackEndMs: number | undefined;

  constructor(parts: WorkloadParts) {
    this.parts = parts;
    this.routes = [parts.shared, ...parts.members];
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.parts.random.below(items.length)];
    if (item !== undefined) return item;
    throw new Failure('bug', 'nothing-to-pick', 'A client has no choice. Report this as a bug');
  }

  /** Starts a client that retries each operation until it succeeds, and records its waits. */
  startClient(plan: ClientPlan): void {
    this.track(this.loop(plan.everyMs, () => this.persist(plan)));
  }

  /** Starts an operation every so often, whether or not the one before has ended. */
  startEvery(everyMs: number, operation: () => Promise<unknown>): void {
    this.track(this.loop(everyMs, async () => this.track(operation())));
  }

  async stop(): Promise<void> {
    this.stoppedMs = this.parts.history.nowMs();
    while (this.running.size > 0) await Promise.all(this.running);
    if (this.errors.length > 0) throw this.errors[0];
  }

  /** Sends a write, and records it unless it certainly had no effect. Returns the reply. */
  async write(
    change: Pick<Write, 'via' | 'key' | 'value' | 'expects'>,
    send: () => Promise<Reply>,
  ): Promise<{ readonly reply: Reply; readonly outcome: Write['outcome'] | undefined }> {
    const { history } = this.parts;
    const startMs = history.nowMs();
    const reply = await send();
    const outcome = outcomeOf(reply, change.expects);
    if (outcome !== undefined)
      history.add({ type: 'write', ...change, outcome, startMs, endMs: history.nowMs() });
    return { reply, outcome };
  }

  /** Sends a read, and records it if `decode` finds values in the reply. */
  async read(
    via: string,
    send: () => Promise<Reply>,
    decode: (reply: Reply) => Record<string, string | null> | undefined,
  ): ReturnType<Attempt> {
    const { history } = this.parts;
    const startMs = history.nowMs();
    const reply = await send();
    const found = decode(reply);
    if (found === undefined) return reply.summary;
    history.add({ type: 'read', via, found, startMs, endMs: history.nowMs() });
    return undefined;
  }

  /** The final read of a key. All of them together may spend a minute on retries. */
  async readBack(key: string, attempt: Attempt): Promise<void> {
    const { clock, history } = this.parts;
    for (; ; await clock.sleep(retryMs)) {
      const isLast = history.nowMs() > (this.readBackEndMs ?? Infinity);
      const error = await attempt();
      if (error === undefined) return;
      if (isLast) return history.violation('lost', `${key} is unreadable after the storm`, [error]);
      this.readBackEndMs ??= history.nowMs() + readBackMsMax;
    }
  }

  private async loop(everyMs: number, step: () => Promise<unknown>): Promise<void> {
    const { clock, random } = this.parts;
    await clock.sleep(random.unit() * everyMs);
    while (this.stoppedMs === Infinity) {
      await step();
      await clock.sleep(everyMs);
    }
  }

  private async persist({ hedgeMs, label, nextOperation }: ClientPlan): Promise<void> {
    const { clock, history } = this.parts;
    const [attempt, startMs] = [nextOperation(), history.nowMs()];
    const success = Promise.withResolvers<true>();
    const errors: string[] = [];
    let endMs: number | undefined;
    const note = (error: string | undefined) => {
      if (error === undefined) {
        endMs ??= history.nowMs();
        success.resolve(true);
      } else if (errors.at(-1)?.endsWith(error) !== true)
        errors.push(`${timeOf(history.header, history.nowMs())} ${error}`);
      return true;
    };
    while (endMs === undefined && history.nowMs() < this.stoppedMs + lastOperationMsMax) {
      const running = attempt().then(note);
      // An attempt that lost the race may still take effect, so the history must get its record.
      this.track(running);
      const ended = Promise.race([running, success.promise]);
      const limitMs = history.nowMs() - startMs < backOffAfterMs ? hedgeMs : 2 * hedgeMs;
      const hasEnded = await (limitMs === Infinity ? ended : unlessLate(clock, limitMs, ended));
      if (hasEnded && endMs === undefined) await clock.sleep(retryMs);
    }
    endMs ??= history.nowMs();
    if (endMs - startMs >= recordedWaitMsMin)
      history.add({ type: 'wait', ...label, startMs, endMs, errors: errors.slice(-errorsMax) });
  }

  private track(work: Promise<unknown>): void {
    const tracked = work
      .catch((error: unknown) => this.errors.push(error))
      .finally(() => this.running.delete(tracked));
    this.running.add(tracked);
  }
}

function outcomeOf(reply: Reply, expects: Write['expects']): Write['outcome'] | undefined {
  if (isSuccess(reply)) return 'ok';
  // S3 answers 404 to `If-Match` on a missing key.
  if (expects !== undefined && (reply.status === 412 || (reply.status === 404 && expects !== null)))
    return 'condition-failed';
  return mayTakeEffect(reply) ? 'unknown' : undefined;
}
