/** The failing background work of the processes that are linked to the controller. They are polled, so a frozen one does not delay `status`. */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, errorLengthMax, type FailingWork, isFailure, type Logger } from '#common';
import type { Asking, CallHandler } from '#wire';

export interface NodeWork extends FailingWork {
  /** The process that runs it. */
  readonly node: string;
}

const pollMs = 5000;
const answerMsMax = 30_000;
const reportedMax = 100;

const Text = Type.String({ maxLength: errorLengthMax });
const Report = Type.Array(
  Type.Object({
    name: Text,
    subject: Type.Optional(Text),
    lastError: Text,
    remedy: Text,
    since: Type.String({ pattern: '^\\d{4}-\\d\\d-\\d\\dT[\\d:.]{12}Z$' }),
    failures: Type.Integer(),
    dependsOnProject: Type.Optional(Type.Boolean()),
  }),
  { maxItems: reportedMax },
);

/** What a linked process serves. */
export const workCalls = (health: {
  failing(): readonly FailingWork[];
}): Readonly<Record<string, CallHandler>> => ({
  'failing-work': async () => health.failing().slice(0, reportedMax),
});

export class PeerWork {
  private readonly clock: Clock;
  private readonly log: Logger;
  private readonly reports = new Map<object, readonly NodeWork[]>();

  constructor(clock: Clock, log: Logger) {
    this.clock = clock;
    this.log = log;
  }

  failing(): NodeWork[] {
    return [...this.reports.values()].flat();
  }

  /** Polls until the connection ends. A process of an earlier version does not know the call, and is asked once. */
  async follow(node: string, asking: Pick<Asking, 'call' | 'ended'>): Promise<void> {
    const ended = new AbortController();
    void asking.ended.then(() => ended.abort());
    try {
      for (;;) {
        await this.clock.sleep(pollMs, ended.signal);
        await this.poll(node, asking);
      }
    } catch (error) {
      if (!ended.signal.aborted)
        this.log.info({ node, err: error }, 'the node does not report its background work');
    } finally {
      this.reports.delete(asking);
    }
  }

  private async poll(node: string, asking: Pick<Asking, 'call'>): Promise<void> {
    const signal = AbortSignal.timeout(answerMsMax);
    try {
      const answer = await asking.call('failing-work', {}, { signal });
      Value.Assert(Report, answer);
      this.reports.set(
        asking,
        answer.map((work) => ({ ...work, node })),
      );
    } catch (error) {
      // The last report stands while the node is slow.
      if (!signal.aborted && !isFailure(error, 'busy')) throw error;
    }
  }
}
