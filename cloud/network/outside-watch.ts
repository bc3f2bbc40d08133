/**
 * Traffic with the outside as usage: once a minute what switches have counted since is added to the day of the floating address or router.
 *
 * Switches count on while this program is away, and begin again when they are started: what went through between the last look before and the first one after
 * costs nobody anything.
 */

import type { State } from '#cloud/state';
import { addUsage } from '#cloud/usage';
import { type Clock, isFailure, type Logger, startWorker, type Undo } from '#common';
import type { Networks } from './networks.ts';
import type { OutsideTraffic } from './outside-traffic.ts';

export interface OutsideParts {
  readonly state: State;
  /** Whether the metering service calls `take`. */
  readonly isMeasured: boolean;
  readonly networks: Pick<Networks, 'outsideTraffic'>;
  readonly clock: Clock;
  readonly log: Logger;
}

export type Crossed = Omit<OutsideTraffic, 'host'>;

const writeEveryMs = 60_000;
const keyOf = ({ host, id }: OutsideTraffic) => `${host} ${id}`;

export class OutsideWatch {
  private readonly parts: OutsideParts;
  /** What each host had counted at the last look. */
  private before: ReadonlyMap<string, OutsideTraffic> = new Map();
  private readonly untold = new Map<string, Crossed>();

  constructor(parts: OutsideParts) {
    this.parts = parts;
  }

  follow(opened: Undo): void {
    const { clock, log } = this.parts;
    const step = async () => {
      await this.write();
      return 'idle' as const;
    };
    const options = { clock, log, restRatio: 1, idleMs: writeEveryMs };
    const worker = startWorker({ name: 'outside-traffic', step }, options);
    opened.add(() => worker.stop());
  }

  async write(): Promise<void> {
    const seen = await this.parts.networks.outsideTraffic();
    const { before } = this;
    const hosts = new Set(seen.map(({ host }) => host));
    // Those of hosts that do not answer now will go on from where they were.
    const silent = [...before].filter(([, { host }]) => !hosts.has(host));
    this.before = new Map([...silent, ...seen.map((one) => [keyOf(one), one] as const)]);
    // What a host had counted before it was first looked at may have been written by an earlier process.
    const known = new Set([...before.values()].map(({ host }) => host));
    const grown = new Map<string, Crossed>();
    for (const one of seen) if (known.has(one.host)) add(grown, since(before.get(keyOf(one)), one));
    const uses = [...grown.values()].filter(isSome).map((one) => ({
      kind: 'network-traffic' as const,
      id: one.id,
      projectId: one.projectId,
      amounts: { incoming_bytes: one.incomingBytes, outgoing_bytes: one.outgoingBytes },
    }));
    try {
      await addUsage(this.parts, uses);
    } catch (error) {
      // The next look counts from the same place, unless it may have been written after all: nobody shall pay twice.
      if (!isFailure(error, 'unreachable')) this.before = before;
      throw error;
    }
    if (this.parts.isMeasured) for (const one of grown.values()) add(this.untold, one);
  }

  /** For measures, by id: what was written since the last time, nothing included. */
  take(): ReadonlyMap<string, Crossed> {
    const taken = new Map(this.untold);
    for (const one of this.before.values())
      add(taken, { ...one, incomingBytes: 0, outgoingBytes: 0 });
    this.untold.clear();
    return taken;
  }
}

const isSome = ({ incomingBytes, outgoingBytes }: Crossed) => incomingBytes + outgoingBytes > 0;

/** One that counts less than before has begun again. */
function since(last: OutsideTraffic | undefined, { host: _, ...now }: OutsideTraffic): Crossed {
  const isNew =
    last === undefined ||
    now.incomingBytes < last.incomingBytes ||
    now.outgoingBytes < last.outgoingBytes;
  return isNew
    ? now
    : {
        ...now,
        incomingBytes: now.incomingBytes - last.incomingBytes,
        outgoingBytes: now.outgoingBytes - last.outgoingBytes,
      };
}

function add(sums: Map<string, Crossed>, more: Crossed): void {
  const { id, by, projectId, incomingBytes, outgoingBytes } = more;
  const sum = sums.get(id);
  sums.set(id, {
    id,
    by,
    projectId,
    incomingBytes: (sum?.incomingBytes ?? 0) + incomingBytes,
    outgoingBytes: (sum?.outgoingBytes ?? 0) + outgoingBytes,
  });
}
