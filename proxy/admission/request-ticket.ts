/**
 * One request's way through admission. Before each step (its start, a chunk of a body, a part) it
 * waits for its rate limits, and then in its tenant's queue.
 *
 * A request gives up its slot before it waits for anything but its own work: a client, a limit or
 * another step. So no wait can depend on the waiter.
 */

import { Buffer } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#common';
import type { RateLimit, Spending } from '#objects';
import type { Exchange, Reply } from '../exchange.ts';
import type { Admission } from './admission.ts';
import type { RefusalReason, WaitReason } from './admission-meters.ts';
import { nobody, type Payer } from './find-payer.ts';
import { inPieces } from './in-pieces.ts';
import { runningBytesMax, type Slot } from './tenant-queues.ts';
import type { BodyPace, Ticket } from './ticket.ts';

/** A new request is refused if it would wait longer for a limit. Clients give up after a minute. */
const backlogMsMax = 20_000;
/** No step counts as larger, so that a tenant can always run four. */
export const stepBytesMax = runningBytesMax / 4;
const piecesPerSecond = 64;
const pieceBytesMin = 16 * 1024;
const recheckMs = 1_000;
const oneRequest: Spending = { requests: 1, bytes: 0 };
const nothing: Spending = { requests: 0, bytes: 0 };

export class RequestTicket implements Ticket, BodyPace {
  private readonly admission: Admission;
  private readonly exchange: Pick<Exchange, 'queuedMs' | 'trace' | 'keepAlive'>;
  private readonly payer: Payer;
  private isLimited = false;
  private slot: Slot | undefined;
  /** What a stranger pays once it has been allowed something. */
  private owed = nothing;
  /** The steps that wait, and since when any has. */
  private waiting = 0;
  private waitingSinceMs = 0;

  constructor(
    admission: Admission,
    exchange: Pick<Exchange, 'queuedMs' | 'trace' | 'keepAlive'>,
    payer: Payer,
  ) {
    this.admission = admission;
    this.exchange = exchange;
    this.payer = payer;
  }

  /**
   * `bytes` of the body have arrived with the head, and the step holds `heldBytes`. Fails `busy`
   * far beyond a rate limit.
   */
  begin(bytes = 0, heldBytes = bytes): Promise<void> | undefined {
    this.isLimited = this.payer.limits().length > 0;
    return this.isLimited ? this.beginLimited(bytes, heldBytes) : this.step(heldBytes);
  }

  /** A refusal is queued too, or a client that retries at once would get ahead by it. */
  async refuse(reason: RefusalReason, message: string): Promise<never> {
    this.admission.meters.refused[reason].value += 1;
    await this.step(0);
    throw new Failure('busy', 'too-many-waiting', message);
  }

  /** Pays for the reply, which must be sent as it is returned. */
  end(reply: Reply, isSent: boolean): Reply | Promise<Reply> {
    this.pause();
    const { status, body = '' } = reply;
    const isWhole = typeof body === 'string' || Buffer.isBuffer(body);
    const paid = isWhole ? reply : { ...reply, body: this.stream(body, true) };
    const bytes = isWhole && isSent ? body.length : 0;
    const sent = { requests: 0, bytes: status < 300 ? bytes : 0 };
    if (!this.isLimited || !this.mustPay() || (sent.bytes === 0 && this.owed === nothing))
      return paid;
    return this.spend(sent).then(() => paid);
  }

  pause(): void {
    if (this.slot !== undefined) this.admission.queues.release(this.slot);
    this.slot = undefined;
  }

  chunkBytes(wanted: number): number {
    const isPaced = this.isContended() || this.payer.limits().length > 0;
    return isPaced ? Math.min(wanted, stepBytesMax) : wanted;
  }

  received(bytes: number): Promise<void> | undefined {
    if (this.payer.limits().length === 0) return this.step(bytes);
    return this.spend({ requests: 0, bytes }).then(() => this.step(bytes));
  }

  async part<T>(work: () => Promise<T>, bytes = 0): Promise<T> {
    const { parts, queues } = this.admission;
    const { tenant } = this.payer;
    await this.spend(oneRequest);
    if (!parts.tryEnter(tenant)) await this.queued(parts.enter(tenant));
    let slot: Slot | undefined;
    try {
      const taken = this.take(bytes);
      slot = taken instanceof Promise ? await this.queued(taken) : taken;
      return await work();
    } finally {
      if (slot !== undefined) queues.release(slot);
      parts.leave(tenant);
    }
  }

  async next(): Promise<void> {
    await this.spend(oneRequest);
    await this.step(0);
  }

  paced(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    return this.stream(chunks, false);
  }

  private async beginLimited(bytes: number, heldBytes: number): Promise<void> {
    if (!(await this.spend({ requests: 1, bytes }, backlogMsMax))) {
      await this.refuse(
        'rate-limit',
        'The rate limit of the project or bucket is exceeded. Retry with lower concurrency, or ask for a higher limit',
      );
    }
    await this.step(heldBytes);
  }

  /** Each read counts as the chunk before it, whose size is known. */
  private stream(source: AsyncIterable<Buffer>, isSent: boolean): AsyncIterable<Buffer> {
    return {
      [Symbol.asyncIterator]: () => {
        const whole = source[Symbol.asyncIterator]();
        const chunks = isSent ? inPieces(whole, () => this.pieceBytes()) : whole;
        let bytes = 0;
        return {
          next: async () => {
            if (bytes > 0) await this.step(bytes);
            const next = await chunks.next();
            if (isSent) this.pause();
            bytes = next.done === true ? 0 : next.value.length;
            if (isSent && bytes > 0) await this.spend({ requests: 0, bytes });
            return next;
          },
          return: async () => (await chunks.return?.()) ?? { done: true, value: undefined },
        };
      },
    };
  }

  /** A chunk waits for all its bytes, and a client gives up if it gets none for a minute. */
  private pieceBytes(): number {
    const rates = this.payer.limits().map(({ bytes }) => bytes ?? Number.POSITIVE_INFINITY);
    return Math.max(pieceBytesMin, Math.floor(Math.min(...rates) / piecesPerSecond));
  }

  /** Waits for the rate limits. False if they are further behind than `msMax`. */
  private async spend(amount: Spending, msMax: number | null = null): Promise<boolean> {
    this.pause();
    const limits = this.payer.limits();
    if (limits.length === 0) return true;
    const { requests, bytes } = this.owed;
    const total = { requests: requests + amount.requests, bytes: bytes + amount.bytes };
    const [paid, owed] = this.mustPay() ? [total, nothing] : [nothing, total];
    this.owed = owed;
    const waitMs = await this.admission.quotas.spend(limits, paid, msMax);
    if (waitMs !== null && waitMs > 0)
      await this.queued(this.sleepUnder(limits, waitMs), 'rate-limit');
    return waitMs !== null;
  }

  private mustPay(): boolean {
    return !this.payer.isStranger || this.exchange.trace?.isAllowed === true;
  }

  /** Ends early if the limits change, so that lifting a low one takes effect soon. */
  private async sleepUnder(limits: readonly RateLimit[], waitMs: number): Promise<void> {
    for (let leftMs = waitMs; leftMs > 0; leftMs -= recheckMs) {
      this.exchange.keepAlive?.();
      await this.admission.clock.sleep(Math.min(leftMs, recheckMs));
      if (leftMs > recheckMs && !isDeepStrictEqual(limits, this.payer.limits())) return;
    }
  }

  private step(bytes: number): Promise<void> | undefined {
    this.pause();
    const taken = this.take(bytes);
    if (taken instanceof Promise)
      return this.queued(taken).then((slot) => {
        this.pause();
        this.slot = slot;
      });
    this.slot = taken;
    return undefined;
  }

  /** Undefined while the tenant is alone. */
  private take(bytes: number): Slot | Promise<Slot> | undefined {
    if (!this.isContended()) return undefined;
    return this.admission.queues.take(this.payer.tenant, Math.min(bytes, stepBytesMax));
  }

  private isContended(): boolean {
    // Probes and scanners must not put the bounds on a project that is alone.
    if (this.payer === nobody) return true;
    const { contention, clock } = this.admission;
    return contention.note(this.payer.tenant, clock.monotonicMs());
  }

  private async queued<T>(waiting: Promise<T>, reason: WaitReason = 'fair-queuing'): Promise<T> {
    const { exchange, admission } = this;
    if (this.waiting++ === 0) this.waitingSinceMs = admission.clock.monotonicMs();
    const result = await waiting;
    if (--this.waiting > 0) return result;
    const waitedMs = admission.clock.monotonicMs() - this.waitingSinceMs;
    exchange.queuedMs = (exchange.queuedMs ?? 0) + waitedMs;
    admission.meters.waitedSeconds[reason].value += waitedMs / 1000;
    return result;
  }
}
