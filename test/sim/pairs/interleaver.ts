/**
 * Stops one request between two of its database accesses, and lets another run meanwhile. A *point*
 * is the moment before a transaction or a call of the block gateway, or after a statement outside
 * of a transaction.
 */
import type { KyselyPlugin } from 'kysely';
import { pollUntil, systemClock } from '#common';
import type { State } from '#core/state';

export type Point = 'read' | 'write' | 'transaction' | 'gateway';

/**
 * The other request may be waiting for the stopped one, which therefore continues when the process
 * has been idle this long. That only selects an interleaving: every one must give a valid result.
 */
const blockedAfterMs = 120;

export class Interleaver {
  private listener: ((point: Point) => Promise<void> | undefined) | undefined;
  private progressAtMs = 0;

  wrap(state: State): State {
    const reads = new WeakSet<object>();
    const plugin: KyselyPlugin = {
      transformQuery: ({ node, queryId }) => {
        if (node.kind === 'SelectQueryNode') reads.add(queryId);
        else reads.delete(queryId);
        return node;
      },
      transformResult: async ({ result, queryId }) => {
        await this.reach(reads.has(queryId) ? 'read' : 'write');
        return result;
      },
    };
    return {
      ...state,
      db: state.db.withPlugin(plugin),
      transaction: async (work, options) => {
        await this.reach('transaction');
        return await state.transaction(work, options);
      },
    };
  }

  /** Each method of `gateway` must be asynchronous. */
  wrapCalls<T extends object>(gateway: T): T {
    return new Proxy(gateway, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== 'function') return member;
        return async (...call: unknown[]) => {
          await this.reach('gateway');
          return await member.apply(target, call);
        };
      },
    });
  }

  /** Returns the points that `work` passes. */
  async trace(work: () => Promise<void>): Promise<Point[]> {
    const points: Point[] = [];
    this.listener = (point) => void points.push(point);
    await work();
    this.listener = undefined;
    return points;
  }

  /** Starts `second` when `first` is at this point, or after it if it has fewer points. */
  async interleave(at: number, first: () => Promise<void>, second: () => Promise<void>) {
    let passed = 0;
    let intruder: Promise<void> | undefined;
    this.listener = () => {
      if (passed++ !== at) return undefined;
      intruder = second();
      return this.untilDoneOrBlocked(intruder);
    };
    await first();
    this.listener = undefined;
    await (intruder ?? second());
  }

  private async reach(point: Point): Promise<void> {
    if (point !== 'read') this.progressAtMs = idleMs();
    await this.listener?.(point);
  }

  private async untilDoneOrBlocked(work: Promise<void>): Promise<void> {
    let isDone = false;
    const done = () => {
      isDone = true;
    };
    // `interleave` reports a failure.
    work.then(done, done);
    this.progressAtMs = idleMs();
    await pollUntil(
      { clock: systemClock, everyMs: 5, limitMs: Infinity },
      () => isDone || idleMs() - this.progressAtMs > blockedAfterMs,
    );
  }
}

const idleMs = () => performance.eventLoopUtilization().idle;
