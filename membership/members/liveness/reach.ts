/**
 * Fails the health check of a member that reaches fewer replicas than another.
 *
 * A member with links to a majority can still lack the quorum of a partition: with three replicas,
 * a broken link and a member that is down are enough. Device requests take no detour, so clients
 * and the controller must move to a member that does not have the broken link. The verdict would
 * show that link only after `cloud.memberTimeoutMs`, which is too late for clients.
 */
import type { Clock } from '#common';
import type { HeartbeatReports } from '../mesh/heartbeat-reports.ts';
import { quietMsMax } from '../mesh/peer.ts';
import { stateIn, type Verdict } from './verdict.ts';

export interface ReachParts {
  readonly clock: Clock;
  readonly reports: Pick<HeartbeatReports, 'add'>;
  /** The direct connections. */
  readonly peers: ReadonlyMap<string, { readonly answeredMs: number; readonly steadyMs: number }>;
  verdict(): Verdict;
}

/** A member that returns connects to the others within this time. */
const steadyMsMin = 4_000;
/** A member that dies falls silent for all others within one heartbeat. */
const spreadMs = 600;

export class Reach {
  private readonly parts: ReachParts;
  /** By member: how many others it has been hearing steadily. */
  private readonly reported = new Map<string, { count: number; sentMs: number }>();

  constructor(parts: ReachParts) {
    this.parts = parts;
    parts.reports.add<number>('reach', {
      write: () => {
        const nowMs = parts.clock.monotonicMs();
        return [...parts.peers.values()].filter(
          ({ answeredMs, steadyMs }) =>
            nowMs - answeredMs <= quietMsMax && nowMs - steadyMs >= steadyMsMin,
        ).length;
      },
      read: (member, count = 0, sentMs) => void this.reported.set(member, { count, sentMs }),
    });
  }

  findProblem(): string | undefined {
    const { clock, peers } = this.parts;
    const nowMs = clock.monotonicMs();
    const silent = [...peers].filter(([, { answeredMs }]) => nowMs - answeredMs > quietMsMax);
    if (silent.length === 0) return undefined;
    const verdict = this.parts.verdict();
    // An unfit member may be one whose devices are being refilled.
    const unfit = [...peers.keys()].filter((name) => stateIn(verdict, name) === 'unfit');
    const names = silent.map(([name]) => name);
    if (new Set([...names, ...unfit]).size < 2) return undefined;
    const silentSinceMs = Math.max(...silent.map(([, { answeredMs }]) => answeredMs)) + quietMsMax;
    const better = [...this.reported].find(
      ([name, { count, sentMs }]) =>
        count > peers.size - silent.length &&
        sentMs > Math.max(silentSinceMs + spreadMs, nowMs - quietMsMax) &&
        stateIn(verdict, name) === 'fit',
    );
    return better && `it cannot reach ${names.join(', ')}, and ${better[0]} reaches more replicas`;
  }
}
