/**
 * Records S3 and Swift traffic as usage once a minute, and passes the same amounts to metering. An
 * orderly stop writes everything; after a kill the unwritten traffic is not billed.
 */

import { type Clock, isFailure, type Logger, startJob, type WorkObservers } from '#common';
import { BucketTraffic } from '#core/dashboard/history/bucket-traffic';
import type { State } from '#core/state';
import { addUsage, type CountedUse } from '#core/usage';
import { accountOf } from '#proxy/authenticator';
import { type Traffic, type TrafficByContainer, TrafficCounts } from '#proxy/traffic';

export interface ObjectTrafficParts {
  readonly state: State;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  /** Whether the metering service calls `take`. */
  readonly isMeasured: boolean;
  /** Returns and resets the counters of S3 and Swift. */
  collect(): Promise<TrafficByContainer>;
}

type Containers = ReadonlyMap<string, Traffic>;

const writeEveryMs = 60_000;
const prefix = accountOf('');
/** However many graphs are open, the members are asked for their counters at most this often. */
const collectEveryMs = 5_000;
/** Per transaction. */
const accountsAtOnce = 200;

export class ObjectTraffic {
  /** Collected and not yet written. */
  private readonly counts = new TrafficCounts();
  /** Written, and not yet taken by metering. */
  private readonly unreported = new TrafficCounts();
  private readonly parts: ObjectTrafficParts;
  private readonly history: BucketTraffic;
  private collectedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ObjectTrafficParts) {
    this.parts = parts;
    this.history = new BucketTraffic(parts.clock);
  }

  /** The last write is at the close, so it includes components that were opened later. */
  follow(opened: AsyncDisposableStack): void {
    const { clock, log, observers } = this.parts;
    let isFirst = true;
    const job = startJob(
      {
        name: 'object-traffic',
        step: async () => {
          if (!isFirst) await this.write();
          isFirst = false;
          return 'idle';
        },
      },
      { clock, log, observers, restRatio: 1, idleMs: writeEveryMs },
    );
    opened.defer(async () => {
      await job.stop();
      await this.write();
    });
  }

  async write(): Promise<void> {
    await this.collect();
    const taken = [...this.counts.take()];
    for (let at = 0; at < taken.length; at += accountsAtOnce) {
      const next = at + accountsAtOnce;
      const some = taken.slice(at, next);
      try {
        await addUsage(this.parts, some.flatMap(useOf));
      } catch (error) {
        // If the database was unreachable the commit may have succeeded: never bill twice.
        this.counts.add(taken.slice(isFailure(error, 'unreachable') ? next : at));
        throw error;
      }
      if (this.parts.isMeasured) this.unreported.add(some);
    }
  }

  /** The traffic written since the last call. */
  take(): TrafficByContainer {
    return this.unreported.take();
  }

  /** The history of each bucket, up to a few seconds ago. */
  async recent(): Promise<Pick<BucketTraffic, 'report'>> {
    if (this.parts.clock.monotonicMs() - this.collectedMs >= collectEveryMs) await this.collect();
    return this.history;
  }

  private async collect(): Promise<void> {
    this.collectedMs = this.parts.clock.monotonicMs();
    const taken = await this.parts.collect();
    this.counts.add(taken);
    this.history.add(taken);
  }
}

/** Service accounts belong to no project and are not billed. */
function useOf([account, containers]: readonly [string, Containers]): readonly CountedUse[] {
  if (!account.startsWith(prefix)) return [];
  const projectId = account.slice(prefix.length);
  const { requests, incomingBytes, outgoingBytes } = sumTraffic(containers.values());
  const amounts = { requests, incoming_bytes: incomingBytes, outgoing_bytes: outgoingBytes };
  return [{ kind: 'object-traffic', id: projectId, projectId, amounts }];
}

export function sumTraffic(all: Iterable<Traffic>): Traffic {
  const sum = { requests: 0, incomingBytes: 0, outgoingBytes: 0 };
  for (const one of all) {
    sum.requests += one.requests;
    sum.incomingBytes += one.incomingBytes;
    sum.outgoingBytes += one.outgoingBytes;
  }
  return sum;
}
