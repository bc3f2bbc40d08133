/**
 * Records the external traffic of floating IPs and routers as usage, once a minute. Traffic between
 * the last poll before a restart and the first poll after it is not billed.
 */

import { type Clock, isFailure, type Logger, startJob, type WorkObservers } from '#common';
import type { State } from '#core/state';
import { addUsage } from '#core/usage';
import type { ExternalTraffic } from './external-traffic.ts';
import type { Networks } from './networks.ts';

export interface ExternalTrafficParts {
  readonly state: State;
  /** Whether the metering service calls `take`. */
  readonly isMeasured: boolean;
  readonly networks: Pick<Networks, 'outsideTraffic'>;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

export type ExternalTrafficTotal = Omit<ExternalTraffic, 'host'>;

const writeEveryMs = 60_000;
const keyOf = ({ host, id }: ExternalTraffic) => `${host} ${id}`;

export class ExternalTrafficMeter {
  private readonly parts: ExternalTrafficParts;
  /** The counters of each host at the last poll. */
  private before: ReadonlyMap<string, ExternalTraffic> = new Map();
  private readonly unreported = new Map<string, ExternalTrafficTotal>();

  constructor(parts: ExternalTrafficParts) {
    this.parts = parts;
  }

  follow(opened: AsyncDisposableStack): void {
    const { clock, log, observers } = this.parts;
    const step = async () => {
      await this.write();
      return 'idle' as const;
    };
    const options = { clock, log, observers, restRatio: 1, idleMs: writeEveryMs };
    const job = startJob({ name: 'outside-traffic', step }, options);
    opened.defer(() => job.stop());
  }

  async write(): Promise<void> {
    const seen = await this.parts.networks.outsideTraffic();
    const { before } = this;
    const hosts = new Set(seen.map(({ host }) => host));
    // Keep the counters of hosts that did not respond.
    const silent = [...before].filter(([, { host }]) => !hosts.has(host));
    this.before = new Map([...silent, ...seen.map((one) => [keyOf(one), one] as const)]);
    // A host's first poll is only a baseline: an earlier process may have billed those bytes.
    const known = new Set([...before.values()].map(({ host }) => host));
    const grown = new Map<string, ExternalTrafficTotal>();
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
      // Retry at the next poll, unless the commit may have succeeded: never bill twice.
      if (!isFailure(error, 'unreachable')) this.before = before;
      throw error;
    }
    if (this.parts.isMeasured) for (const one of grown.values()) add(this.unreported, one);
  }

  /** The traffic recorded since the last call, by resource ID. Idle resources have zeros. */
  take(): ReadonlyMap<string, ExternalTrafficTotal> {
    const taken = new Map(this.unreported);
    for (const one of this.before.values())
      add(taken, { ...one, incomingBytes: 0, outgoingBytes: 0 });
    this.unreported.clear();
    return taken;
  }
}

const isSome = ({ incomingBytes, outgoingBytes }: ExternalTrafficTotal) =>
  incomingBytes + outgoingBytes > 0;

/** A counter that has decreased was reset by a restart of the switch. */
function since(
  last: ExternalTraffic | undefined,
  { host: _, ...now }: ExternalTraffic,
): ExternalTrafficTotal {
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

function add(sums: Map<string, ExternalTrafficTotal>, more: ExternalTrafficTotal): void {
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
