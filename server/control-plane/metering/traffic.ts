/**
 * Traffic as usage: once a minute what was counted since is added to the day of its project. The monitors take the same amounts for their measures.
 *
 * What was not yet written when a process is killed has cost nobody anything; at a regular end all of it is written.
 */
import type { State } from '#cloud/state';
import { addUsage, type CountedUse } from '#cloud/usage';
import { type Clock, isFailure, type Logger, startWorker, type Undo } from '#common';
import { accountOf } from '#proxy/authenticator';
import { type Traffic, type TrafficByContainer, TrafficCounts } from '#proxy/traffic';

export interface TrafficParts {
  readonly state: State;
  readonly clock: Clock;
  readonly log: Logger;
  /** Whether measures are taken, and so will ask for it. */
  readonly isMeasured: boolean;
}

export interface ObjectTrafficParts extends TrafficParts {
  /** Takes what S3 and Swift have counted. */
  collect(): Promise<TrafficByContainer>;
}

type Containers = ReadonlyMap<string, Traffic>;

const writeEveryMs = 60_000;
const prefix = accountOf('');
/** In one transaction. */
const accountsAtOnce = 200;

export class ObjectTraffic {
  /** Collected and not yet written. */
  private readonly counts = new TrafficCounts();
  /** What no measure tells of yet. */
  private readonly untold = new TrafficCounts();
  private readonly parts: ObjectTrafficParts;

  constructor(parts: ObjectTrafficParts) {
    this.parts = parts;
  }

  /** Begins to write; what is opened later may still be counted while it closes. */
  follow(opened: Undo): void {
    const { clock, log } = this.parts;
    let isFirst = true;
    const worker = startWorker(
      {
        name: 'object-traffic',
        step: async () => {
          if (!isFirst) await this.write();
          isFirst = false;
          return 'idle';
        },
      },
      { clock, log, restRatio: 1, idleMs: writeEveryMs },
    );
    opened.add(async () => {
      await worker.stop();
      await this.write();
    });
  }

  async write(): Promise<void> {
    this.counts.add(await this.parts.collect());
    const taken = [...this.counts.take()];
    for (let at = 0; at < taken.length; at += accountsAtOnce) {
      const next = at + accountsAtOnce;
      const some = taken.slice(at, next);
      try {
        await addUsage(this.parts, some.flatMap(useOf));
      } catch (error) {
        // Whether the answer of a database that went away was a yes nobody knows, and nobody shall pay twice.
        this.counts.add(taken.slice(isFailure(error, 'unreachable') ? next : at));
        throw error;
      }
      if (this.parts.isMeasured) this.untold.add(some);
    }
  }

  /** For measures: all that was written since the last time. */
  take(): TrafficByContainer {
    return this.untold.take();
  }
}

/** Accounts of services belong to no project alone. */
function useOf([account, containers]: readonly [string, Containers]): readonly CountedUse[] {
  if (!account.startsWith(prefix)) return [];
  const projectId = account.slice(prefix.length);
  const { requests, incomingBytes, outgoingBytes } = sumOf(containers.values());
  const amounts = { requests, incoming_bytes: incomingBytes, outgoing_bytes: outgoingBytes };
  return [{ kind: 'object-traffic', id: projectId, projectId, amounts }];
}

export function sumOf(all: Iterable<Traffic>): Traffic {
  const sum = { requests: 0, incomingBytes: 0, outgoingBytes: 0 };
  for (const one of all) {
    sum.requests += one.requests;
    sum.incomingBytes += one.incomingBytes;
    sum.outgoingBytes += one.outgoingBytes;
  }
  return sum;
}
