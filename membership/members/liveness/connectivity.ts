/**
 * Exchanges the members' reports in heartbeats, and keeps the verdict that follows from them.
 *
 * An answer carries the member's own report and those of the members that it reaches directly. A
 * report thus travels at most two links, and ends when the heartbeats of its member do.
 */
import type { Clock } from '#common';
import { version } from '../../version.ts';
import type { HeartbeatReports } from '../mesh/heartbeat-reports.ts';
import type { Heartbeat } from '../mesh/short-heartbeats.ts';
import {
  decideVerdict,
  type Link,
  type MemberReport,
  stateIn,
  type Verdict,
  type VerdictInput,
} from './verdict.ts';

export interface ConnectivityParts {
  readonly self: string;
  readonly clock: Clock;
  readonly reports: HeartbeatReports;
  /** The direct connections, with their latest answers. */
  readonly peers: ReadonlyMap<string, { readonly last: Heartbeat | undefined }>;
  cluster(): Omit<VerdictInput, 'reports'>;
  isLeading(): boolean;
  whyNotServing(): string | undefined;
  decided(verdict: Verdict): void;
}

const reportName = 'connectivity';
/** Bounds the work in a large cluster, where dozens of heartbeats arrive in a second. */
const cachedMs = 100;
/** A shorter problem, such as a lease that lapses under load, is not reported. */
const problemAfterMs = 2_000;
/** A link counts as broken after failing for this long, and as repaired after working as long. */
const linkSettlesMs = 3_000;

export class Connectivity {
  private readonly parts: ConnectivityParts;
  private readonly failures = new Map<string, { link: Link; firstMs: number; lastMs: number }>();
  private latest: Verdict;
  private firsthand: readonly MemberReport[] = [];
  private decidedMs = Number.NEGATIVE_INFINITY;
  private problemSinceMs: number | undefined;

  constructor(parts: ConnectivityParts) {
    this.parts = parts;
    this.latest = decideVerdict({ ...parts.cluster(), reports: new Map() });
    parts.reports.add<readonly MemberReport[]>(reportName, {
      write: () => {
        this.verdict();
        return this.firsthand;
      },
      read: () => void this.verdict(),
    });
  }

  verdict(): Verdict {
    if (this.parts.clock.monotonicMs() - this.decidedMs >= cachedMs) this.decide();
    return this.latest;
  }

  /** Called when a connection, the members or the leadership have changed. */
  decide(): void {
    const { clock, peers, cluster, decided } = this.parts;
    this.decidedMs = clock.monotonicMs();
    const firsthand = [this.ownReport()];
    const secondhand: MemberReport[] = [];
    for (const [name, { last }] of peers) {
      if (last === undefined) continue;
      const [own, ...others] = (last.reports?.[reportName] ?? []) as readonly MemberReport[];
      firsthand.push({
        name,
        misses: [],
        isLeading: last.isLeading,
        ...own,
        version: last.version,
      });
      secondhand.push(...others);
    }
    this.firsthand = firsthand;
    const reports = new Map([...secondhand, ...firsthand].map((one) => [one.name, one]));
    const verdict = decideVerdict({ ...cluster(), reports });
    this.latest = { ...verdict, brokenLinks: this.settle(verdict) };
    decided(this.latest);
  }

  private ownReport(): MemberReport {
    const { self, peers, isLeading, whyNotServing } = this.parts;
    const problem = whyNotServing();
    this.problemSinceMs =
      problem === undefined ? undefined : (this.problemSinceMs ?? this.decidedMs);
    const isLasting = this.decidedMs - (this.problemSinceMs ?? this.decidedMs) >= problemAfterMs;
    return {
      name: self,
      version,
      misses: [...peers].flatMap(([name, { last }]) => (last === undefined ? name : [])),
      isLeading: isLeading(),
      ...(problem !== undefined && isLasting && { problem }),
    };
  }

  /** The links of a member that starts or dies change one by one, which is no broken link. */
  private settle(verdict: Verdict): Link[] {
    const { failures, decidedMs: nowMs } = this;
    for (const [key, { link, lastMs }] of failures)
      if (nowMs - lastMs > linkSettlesMs || link.some((end) => stateIn(verdict, end) === 'down'))
        failures.delete(key);
    for (const link of verdict.brokenLinks) {
      const firstMs = failures.get(link.join())?.firstMs ?? nowMs;
      failures.set(link.join(), { link, firstMs, lastMs: nowMs });
    }
    return [...failures]
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .flatMap(([, { link, firstMs, lastMs }]) =>
        lastMs - firstMs >= linkSettlesMs ? [link] : [],
      );
  }
}
