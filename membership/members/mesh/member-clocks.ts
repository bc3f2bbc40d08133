/** Compares the members' clocks in heartbeats, and gives this member's timekeeper the result. */
import { Failure, noteActivity, onGrid, pollAfter } from '#common';
import {
  type ClockOffset,
  type ClockProblems,
  gapNote,
  renderOffset,
  unconfirmedClusterProblem,
  wrongClockProblem,
} from '../../clock/clock-problems.ts';
import {
  agreeingClocks,
  type ClockVerdict,
  type Comparison,
  compareClocks,
  type MemberClock,
} from '../../clock/compare-clocks.ts';
import type { ClusterClocks } from '../../clock/process-clock.ts';
import type { ClockReading, Timekeeper } from '../../clock/timekeeper.ts';
import { isQuorum } from '../../record/replicated-record.ts';
import type { MemberCore } from '../member-core.ts';

interface Sample {
  readonly reading: ClockReading;
  /** This machine's monotonic time in the middle of the round trip. */
  readonly atUs: number;
}

const compareEveryMs = 500;
const sampleUsMax = 10_000_000;
/** How long a starting member waits for the rest once a quorum has answered. */
const stragglersUsMax = 2_000_000;

export class MemberClocks implements ClusterClocks {
  private readonly core: MemberCore;
  private readonly keeper: Timekeeper;
  private readonly samples = new Map<string, Sample>();
  private verdict: ClockVerdict | undefined;
  private quorumSinceUs: number | undefined;

  constructor(core: MemberCore, keeper: Timekeeper) {
    this.core = core;
    this.keeper = keeper;
    keeper.joinOthers();
    core.reports.add<ClockReading>('clock', {
      write: () => this.watched(keeper.check()),
      read: (member, reading, sentMs) => this.read(member, reading, sentMs),
    });
    core.healthChecks.push(() => this.whyNotServing());
    this.tick();
  }

  offsets(): ClockOffset[] {
    const { own, others } = this.comparison(this.keeper.machine.monotonicUs());
    const timeUs = own.exactUs ?? own.wallUs;
    return [own, ...others]
      .map(({ name, wallUs }) => ({
        name,
        offsetSeconds: Math.round((wallUs - timeUs) / 1000) / 1000,
      }))
      .sort((one, other) => one.name.localeCompare(other.name));
  }

  /** Each member reports its own clock. */
  problems(): ClockProblems {
    const { own } = this.compare();
    const { keeper, verdict } = this;
    if (verdict === undefined) return {};
    if (verdict.isConfirmed)
      return keeper.isOff ? { outages: [wrongClockProblem(own.name, keeper.offsetUs)] } : {};
    if (own.history === 'gap') return { notes: [gapNote(keeper.offsetUs)] };
    const offset = `the clock of ${own.name} is ${renderOffset(keeper.offsetUs)} the last confirmed time. Remedy: compare the members' clocks with \`pileus clock\``;
    return { outages: [unconfirmedClusterProblem, ...(keeper.isOff ? [offset] : [])] };
  }

  /** One machine's clock is not enough, even with the operator's word. */
  confirm(): void {
    const comparison = this.comparison(this.keeper.machine.monotonicUs());
    const { own, others } = comparison;
    if (agreeingClocks(comparison)?.members.includes(own) !== true) {
      const message = `The clock of ${own.name} cannot be confirmed, because most members are unreachable or show another time. Correct the clocks that are wrong; \`pileus clock\` lists them`;
      throw new Failure('conflict', 'clocks-disagree', message);
    }
    this.keeper.confirm(Math.max(...[own, ...others].map(({ confirmations }) => confirmations)));
    this.compare();
  }

  private whyNotServing(): string | undefined {
    const { keeper, verdict } = this;
    if (!keeper.isOff) return undefined;
    if (verdict === undefined) return 'it has not compared its clock with the other members yet';
    // If most clocks are wrong, all members go on serving by the last confirmed time.
    if (!verdict.hasQuorum) return undefined;
    return `its clock is ${renderOffset(keeper.offsetUs)} the cluster's time`;
  }

  private read(member: string, reading: ClockReading | undefined, sentMs: number): void {
    const roundTripUs = (this.core.clock.monotonicMs() - sentMs) * 1000;
    // The error of a sample is up to half of its round trip.
    if (reading === undefined || roundTripUs > this.keeper.toleranceUs / 2) return;
    this.watched(reading);
    const isFirst = !this.samples.has(member);
    const atUs = this.keeper.machine.monotonicUs() - roundTripUs / 2;
    this.samples.set(member, { reading, atUs });
    if (isFirst) this.compare();
  }

  /**
   * An idle member compares rarely. A clock that disagrees with another ends the idle period at
   * once.
   */
  private watched(reading: ClockReading): ClockReading {
    const { wallUs, exactUs, history } = reading;
    const { machine, toleranceUs } = this.keeper;
    const differs = (timeUs: number | null) =>
      timeUs === null || Math.abs(wallUs - timeUs) > toleranceUs;
    if (history !== 'steady' || differs(exactUs) || differs(machine.wallUs()))
      noteActivity(this.core.observers);
    return reading;
  }

  private tick(): void {
    if (this.core.closing.signal.aborted) return;
    pollAfter(this.core, onGrid(this.core.clock, compareEveryMs), () => this.tick());
    this.compare();
  }

  private compare(): Comparison {
    const nowUs = this.keeper.machine.monotonicUs();
    const comparison = this.comparison(nowUs);
    const verdict = compareClocks(comparison);
    if (verdict !== undefined) {
      this.verdict = verdict;
      this.keeper.adopt(verdict, nowUs);
    }
    return comparison;
  }

  private comparison(nowUs: number): Comparison {
    const { mesh, record } = this.core;
    const own = { ...this.keeper.check(), name: mesh.self.name };
    const others: MemberClock[] = [];
    for (const [name, { reading, atUs }] of this.samples) {
      const ageUs = nowUs - atUs;
      if (ageUs > sampleUsMax || !mesh.others.has(name)) this.samples.delete(name);
      else {
        const exactUs = reading.exactUs === null ? null : reading.exactUs + ageUs;
        others.push({ ...reading, name, exactUs, wallUs: reading.wallUs + ageUs });
      }
    }
    const isEnough = (names: readonly string[]) =>
      isQuorum(record.state.accepted, (name) => names.includes(name));
    if (isEnough([own.name, ...this.samples.keys()])) this.quorumSinceUs ??= nowUs;
    const hasWaited =
      this.samples.size === mesh.others.size ||
      nowUs - (this.quorumSinceUs ?? nowUs) > stragglersUsMax;
    const { toleranceUs } = this.keeper;
    return { own, others, toleranceUs, hasWaited, isQuorum: isEnough };
  }
}
