/**
 * The background jobs and failing work of the processes that are linked to the controller. They are
 * polled, so a frozen process does not delay `status`.
 */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import {
  type Clock,
  errorLengthMax,
  type FailingWork,
  isFailure,
  type JobStatus,
  type Logger,
} from '#common';
import type { CallHandler, RpcClient } from '#wire';

export interface NodeWork extends FailingWork {
  readonly node: string;
}

export interface NodeJob extends JobStatus {
  readonly node: string;
}

type Peer = Pick<RpcClient, 'call' | 'ended'>;

export const jobsReportedMax = 200;
const pollMs = 5000;
const answerMsMax = 30_000;
const reportedMax = 100;

const Text = Type.String({ maxLength: errorLengthMax });
const Time = Type.String({ pattern: '^\\d{4}-\\d\\d-\\d\\dT[\\d:.]{12}Z$' });
const Report = Type.Array(
  Type.Object({
    name: Text,
    subject: Type.Optional(Text),
    lastError: Text,
    remedy: Text,
    since: Time,
    failures: Type.Integer(),
    dependsOnProject: Type.Optional(Type.Boolean()),
  }),
  { maxItems: reportedMax },
);

const Jobs = Type.Array(
  Type.Object({
    name: Text,
    subject: Type.Optional(Text),
    state: Type.Enum(['running', 'paused', 'idle']),
    done: Type.Optional(Type.Number()),
    total: Type.Optional(Type.Number()),
    unit: Type.Optional(Text),
    pausedBecause: Type.Optional(Type.String()),
    startedAt: Type.Optional(Time),
    expectedEndAt: Type.Optional(Time),
    lastEndedAt: Type.Optional(Time),
  }),
  { maxItems: jobsReportedMax },
);

/** The calls that a connected process serves. */
export const workCalls = (health: {
  failing(): readonly FailingWork[];
}): Readonly<Record<string, CallHandler>> => ({
  'failing-work': async () => health.failing().slice(0, reportedMax),
});

export class PeerWork {
  private readonly clock: Clock;
  private readonly log: Logger;
  private readonly reports = new Map<object, readonly NodeWork[]>();
  private readonly jobReports = new Map<object, readonly NodeJob[]>();

  constructor(clock: Clock, log: Logger) {
    this.clock = clock;
    this.log = log;
  }

  failing(): NodeWork[] {
    return [...this.reports.values()].flat();
  }

  jobs(): NodeJob[] {
    return [...this.jobReports.values()].flat();
  }

  /** Polls until the connection ends. A call that the peer does not implement is not repeated. */
  async follow(node: string, client: Peer): Promise<void> {
    await Promise.all([
      this.poll({ node, client, call: 'failing-work' }, this.reports, (answer) => {
        Value.Assert(Report, answer);
        return answer.map((work) => ({ ...work, node }));
      }),
      this.poll({ node, client, call: 'jobs' }, this.jobReports, (answer) => {
        Value.Assert(Jobs, answer);
        return answer.map((job) => ({ ...job, node }));
      }),
    ]);
  }

  private async poll<T>(
    { node, client, call }: { node: string; client: Peer; call: string },
    reports: Map<object, T>,
    parse: (answer: unknown) => T,
  ): Promise<void> {
    const ended = new AbortController();
    void client.ended.then(() => ended.abort());
    try {
      for (;;) {
        await this.clock.sleep(pollMs, ended.signal);
        const signal = AbortSignal.timeout(answerMsMax);
        try {
          reports.set(client, parse(await client.call(call, {}, { signal })));
        } catch (error) {
          // A slow node keeps its last report.
          if (!signal.aborted && !isFailure(error, 'busy')) throw error;
        }
      }
    } catch (error) {
      if (!ended.signal.aborted)
        this.log.info({ node, call, err: error }, 'the node does not report its background work');
    } finally {
      reports.delete(client);
    }
  }
}
