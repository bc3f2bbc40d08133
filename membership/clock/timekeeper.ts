/**
 * Keeps a process's timeline (docs/decisions/0102-confirmed-time.md). It notices steps of the
 * system clock. A single machine judges these steps by itself; a member or a node is told the
 * result of a comparison with the others.
 */
import type { MachineTime } from '#common/system/machine-time';
import type { Timeline } from '#common/time/timeline';

/** docs/formats/clock-record.md */
export interface ClockRecord {
  readonly bootId: string;
  readonly uptimeUs: number;
  readonly wallUs: number;
  readonly timeUs: number;
  readonly isExact: boolean;
  readonly isSteady: boolean;
  readonly confirmations: number;
}

export interface ClockSettings {
  readonly clockSkewMaxMs: number;
  readonly clockGapMaxMs: number;
}

/**
 * `steady`: the system clock has not stepped away from the timeline. `gap`: the system clock is
 * much later than the record of an earlier boot, which is no fault if the machine was off for that
 * long.
 */
export type ClockHistory = 'steady' | 'gap' | 'jumped';

/** A machine's clocks at one moment, as members exchange them. */
export interface ClockReading {
  readonly wallUs: number;
  /** The timeline, if it has run without a break since a confirmed time. */
  readonly exactUs: number | null;
  readonly history: ClockHistory;
  /** By NTP. Checked only while the clock is not steady. */
  readonly isSynchronized: boolean;
  /** How often an operator has confirmed the time. The timelines of a higher count prevail. */
  readonly confirmations: number;
}

/** The result of a comparison with other machines. */
export interface AgreedTime {
  /** Undefined if they have no common time. */
  readonly timeUs: number | undefined;
  readonly isConfirmed: boolean;
  /** The system clock gives the current time although it is not confirmed. */
  readonly usesSystemClock?: boolean;
  readonly confirmations?: number;
}

export interface TimekeeperParts {
  readonly machine: MachineTime;
  readonly settings: ClockSettings;
  readonly record: ClockRecord | undefined;
  /** False for a machine that has others to compare its clock with. */
  readonly isAlone: boolean;
  publish(timeline: Timeline): void;
}

/** Uptime has a resolution of 10 ms, and the process may be descheduled between two readings. */
const suspendUsMin = 1_000_000;

export class Timekeeper {
  readonly machine: MachineTime;
  readonly toleranceUs: number;
  isAlone: boolean;
  private readonly parts: TimekeeperParts;
  /**
   * The origin of the timeline. Unless the timeline is exact, the origin is a lower bound, or
   * -Infinity without a record.
   */
  private originUs = Number.NEGATIVE_INFINITY;
  private isExact = false;
  private isSteady = true;
  private wasCompared = false;
  private isAgreed = false;
  private isOverruled = false;
  private usesSystemClock = false;
  private confirmations = 0;
  /** The system clock minus the monotonic clock, at the last look. It changes only by a step. */
  private wallOriginUs: number;
  private suspendedUs: number;

  constructor(parts: TimekeeperParts) {
    const { machine, record } = parts;
    this.parts = parts;
    this.machine = machine;
    this.isAlone = parts.isAlone;
    this.toleranceUs = parts.settings.clockSkewMaxMs * 1000;
    const [uptimeUs, monotonicUs] = [machine.uptimeUs(), machine.monotonicUs()];
    this.suspendedUs = uptimeUs - monotonicUs;
    this.wallOriginUs = machine.wallUs() - monotonicUs;
    if (record !== undefined) {
      const isSameBoot =
        record.bootId !== '' && record.bootId === machine.bootId && record.uptimeUs <= uptimeUs;
      const passedUs = isSameBoot ? uptimeUs - record.uptimeUs : 0;
      this.originUs = record.timeUs + passedUs - monotonicUs;
      this.isExact = isSameBoot && record.isExact;
      this.isSteady = record.isSteady;
      this.confirmations = record.confirmations;
      if (isSameBoot) this.wallOriginUs = record.wallUs + passedUs - monotonicUs;
    }
    this.check();
  }

  /** How far the system clock is ahead of the timeline; 0 if there is no timeline yet. */
  get offsetUs(): number {
    return Number.isFinite(this.originUs) ? this.wallOriginUs - this.originUs : 0;
  }

  get isOff(): boolean {
    return Math.abs(this.offsetUs) > this.toleranceUs;
  }

  get isConfirmed(): boolean {
    if (this.isAlone) return this.isExact && !this.isOff;
    return this.isAgreed && (this.isOverruled || !this.isOff);
  }

  /** Looks at the clocks, and publishes the timeline. */
  check(): ClockReading {
    this.observe();
    const isSynchronized = this.history() !== 'steady' && this.machine.isSynchronized();
    // NTP ends the doubt about a gap. NTP may also have caused a jump, so members do not rely on
    // NTP after a jump.
    const history = isSynchronized && !this.isExact ? 'steady' : this.history();
    if (this.isAlone && (history === 'steady' || isSynchronized)) this.takeSystemClock();
    this.publish();
    const { confirmations } = this;
    const monotonicUs = this.machine.monotonicUs();
    return {
      wallUs: Math.round(this.wallOriginUs + monotonicUs),
      exactUs: this.isExact ? Math.round(this.originUs + monotonicUs) : null,
      history: this.isAlone && this.isConfirmed ? 'steady' : history,
      isSynchronized,
      confirmations,
    };
  }

  /** `timeUs` is the time at which the machine's monotonic clock read `atUs`. */
  adopt(agreed: AgreedTime, atUs: number): void {
    if (agreed.timeUs !== undefined) {
      this.isSteady = this.history() === 'steady';
      this.originUs = agreed.timeUs - atUs;
      this.isExact = true;
      if (!this.isOff) this.takeSystemClock();
    }
    this.isAlone = false;
    this.wasCompared = true;
    this.isAgreed = agreed.isConfirmed;
    this.isOverruled = agreed.isConfirmed && this.isOff;
    this.usesSystemClock = agreed.usesSystemClock === true;
    this.confirmations = Math.max(this.confirmations, agreed.confirmations ?? 0);
    this.publish();
  }

  /** A single machine becomes a member. Its time stays as certain as it was. */
  joinOthers(): void {
    if (!this.isAlone) return;
    this.isAgreed = this.isConfirmed;
    this.usesSystemClock = !this.isAgreed;
    this.isAlone = false;
  }

  /** A node that has never been told the time stops waiting for it. */
  goAlone(): void {
    if (this.wasCompared) return;
    this.isAlone = true;
    this.check();
  }

  /** The operator vouches for the system clock. */
  confirm(confirmations = this.confirmations): void {
    this.observe();
    this.takeSystemClock();
    this.isAgreed = true;
    this.confirmations = confirmations + 1;
    this.publish();
  }

  /** Undefined while there is nothing to record. */
  record(): ClockRecord | undefined {
    this.observe();
    if (!Number.isFinite(this.originUs)) return undefined;
    const { machine, isExact, isSteady, confirmations } = this;
    const [uptimeUs, monotonicUs] = [machine.uptimeUs(), machine.monotonicUs()];
    return {
      bootId: machine.bootId,
      uptimeUs,
      wallUs: Math.round(this.wallOriginUs + monotonicUs),
      timeUs: Math.round(this.originUs + monotonicUs),
      isExact,
      isSteady,
      confirmations,
    };
  }

  private observe(): void {
    const { machine } = this;
    const [uptimeUs, monotonicUs] = [machine.uptimeUs(), machine.monotonicUs()];
    const sleptUs = uptimeUs - monotonicUs - this.suspendedUs;
    if (sleptUs > suspendUsMin) {
      this.suspendedUs += sleptUs;
      this.originUs += sleptUs;
      this.wallOriginUs += sleptUs;
    }
    const wallOriginUs = machine.wallUs() - machine.monotonicUs();
    if (Math.abs(wallOriginUs - this.wallOriginUs) > this.toleranceUs) this.isSteady = false;
    this.wallOriginUs = wallOriginUs;
  }

  private history(): ClockHistory {
    if (!this.isOff) return 'steady';
    if (this.isExact) return this.isSteady && !this.isAlone ? 'steady' : 'jumped';
    if (this.offsetUs < 0) return 'jumped';
    return this.offsetUs > this.parts.settings.clockGapMaxMs * 1000 ? 'gap' : 'steady';
  }

  private takeSystemClock(): void {
    this.originUs = this.wallOriginUs;
    this.isExact = true;
    this.isSteady = true;
    this.isOverruled = false;
  }

  private publish(): void {
    // Before its first comparison, a member prefers its record only to a clock that is doubtful.
    const prefersTimeline = this.isExact || this.history() !== 'steady';
    this.parts.publish({
      originUs: Math.max(this.originUs, Number.MIN_SAFE_INTEGER),
      toleranceUs: this.toleranceUs,
      overrules: this.isOverruled,
      isConfirmed: this.isAlone ? this.isExact : this.isAgreed,
      isFollowed: !this.isAlone && !this.usesSystemClock && prefersTimeline,
    });
  }
}
