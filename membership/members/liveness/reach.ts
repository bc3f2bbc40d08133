/**
 * Fails the health check of a member that reaches fewer replicas than another member.
 *
 * A member with links to a majority can still lack the quorum of a partition: with three replicas,
 * a broken link and a member that is down or being refilled are enough. Device requests take no
 * detour, so clients and the controller must move to a member that does not have the broken link.
 * The verdict would show that link only after `cloud.memberTimeoutMs`, too late for clients.
 */
import type { Clock } from '#common';
import type { DeviceStatus } from '#wire';
import type { HeartbeatReports } from '../mesh/heartbeat-reports.ts';
import { quietMsMax } from '../mesh/peer.ts';
import { stateIn, type Verdict } from './verdict.ts';

export interface ReachParts {
  readonly clock: Clock;
  readonly reports: Pick<HeartbeatReports, 'add'>;
  /** The direct connections. */
  readonly peers: ReadonlyMap<string, { readonly answeredMs: number; readonly steadyMs: number }>;
  verdict(): Verdict;
  /** This member's own devices. */
  devices(): Iterable<{ status(): Promise<Pick<DeviceStatus, 'refilling'>> }>;
}

/** A member that returns connects to the others within this time. */
const steadyMsMin = 4_000;
/** A member that dies falls silent for all others within one heartbeat. */
const spreadMs = 600;
const inspectEveryMs = 500;

export class Reach {
  private readonly parts: ReachParts;
  /** By member: how many other members that member has been hearing steadily. */
  private readonly reported = new Map<string, { count: number; sentMs: number }>();
  private readonly refilling = new Set<string>();
  private isRefilling = false;
  private inspectAtMs = 0;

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
    parts.reports.add<boolean>('refilling', {
      write: () => {
        void this.inspectDevices();
        return this.isRefilling;
      },
      read: (member, isRefilling) => {
        if (isRefilling === true) this.refilling.add(member);
        else this.refilling.delete(member);
      },
    });
  }

  findProblem(): string | undefined {
    const { clock, peers } = this.parts;
    const nowMs = clock.monotonicMs();
    const silent = [...peers].filter(([, { answeredMs }]) => nowMs - answeredMs > quietMsMax);
    if (silent.length === 0) return undefined;
    const verdict = this.parts.verdict();
    // An unfit member may hold its devices until witnesses have vouched for them.
    const impaired = [...peers.keys()].filter(
      (name) => this.refilling.has(name) || stateIn(verdict, name) === 'unfit',
    );
    const names = silent.map(([name]) => name);
    if (new Set([...names, ...impaired]).size < 2) return undefined;
    const silentSinceMs = Math.max(...silent.map(([, { answeredMs }]) => answeredMs)) + quietMsMax;
    const better = [...this.reported].find(
      ([name, { count, sentMs }]) =>
        count > peers.size - silent.length &&
        sentMs > Math.max(silentSinceMs + spreadMs, nowMs - quietMsMax) &&
        stateIn(verdict, name) === 'fit',
    );
    return better && `it cannot reach ${names.join(', ')}, and ${better[0]} reaches more replicas`;
  }

  /** The answer matters only while a member misses another, so a healthy cluster is not polled. */
  private async inspectDevices(): Promise<void> {
    const { clock, peers, devices } = this.parts;
    if (clock.monotonicMs() < this.inspectAtMs) return;
    const isWhole = [...peers.keys()].every(
      (name) => this.reported.get(name)?.count === peers.size,
    );
    if (isWhole && !this.isRefilling) return;
    this.inspectAtMs = Number.POSITIVE_INFINITY;
    const results = await Promise.allSettled([...devices()].map(async (one) => one.status()));
    // A device that cannot tell its status serves no reads either.
    this.isRefilling = results.some(
      (one) => one.status === 'rejected' || one.value.refilling === true,
    );
    this.inspectAtMs = clock.monotonicMs() + inspectEveryMs;
  }
}
