/**
 * The time that a process trusts, against which it checks the system clock at every reading. A
 * timeline advances with the monotonic clock, so a step of the system clock does not move it.
 * `membership/clock/` sets it (docs/operator/clocks.md).
 */
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

export interface Timeline {
  /** The trusted time at which the machine's monotonic clock read zero. */
  readonly originUs: number;
  /** A system clock within this distance agrees with the timeline. */
  readonly toleranceUs: number;
  readonly isConfirmed: boolean;
  /** The current time is the timeline's while the system clock disagrees. */
  readonly isFollowed: boolean;
  /** The cluster has confirmed the timeline against the system clock. */
  readonly overrules: boolean;
}

export interface MachineClocks {
  wallUs(): number;
  /** The same in all threads and processes of the machine. */
  monotonicUs(): number;
}

/** For a process that has no timekeeper, such as a command. */
export const trustingTimeline: Timeline = {
  originUs: 0,
  toleranceUs: Number.POSITIVE_INFINITY,
  isConfirmed: true,
  isFollowed: false,
  overrules: false,
};

const [confirmed, followed, overrules] = [1, 2, 4];
const cellBytes = 24;

/** Reads a machine's clocks against a timeline, which may be in shared memory. */
export class CheckedTime {
  private readonly clocks: MachineClocks;
  /** The origin, the tolerance and the flags. All zero stands for `trustingTimeline`. */
  private readonly cell: Float64Array;

  constructor(clocks: MachineClocks, memory: ArrayBufferLike = new ArrayBuffer(cellBytes)) {
    this.clocks = clocks;
    this.cell = new Float64Array(memory);
  }

  get timeline(): Timeline {
    const [originUs = 0, toleranceUs = 0] = this.cell;
    if (toleranceUs === 0) return trustingTimeline;
    return {
      originUs,
      toleranceUs,
      isConfirmed: this.has(confirmed),
      isFollowed: this.has(followed),
      overrules: this.has(overrules),
    };
  }

  set timeline(next: Timeline) {
    const flags =
      (next.isConfirmed ? confirmed : 0) |
      (next.isFollowed ? followed : 0) |
      (next.overrules ? overrules : 0);
    // Another thread must not read a flag together with an origin for which it does not hold.
    this.cell[2] = flags & (this.cell[2] ?? 0);
    this.cell[0] = next.originUs;
    this.cell[2] = flags;
    this.cell[1] = Number.isFinite(next.toleranceUs) ? next.toleranceUs : 0;
  }

  nowUs(): number {
    const wallUs = this.clocks.wallUs();
    if (!this.has(followed)) return wallUs;
    const lineUs = this.lineUs();
    return this.agree(wallUs, lineUs) ? wallUs : lineUs;
  }

  earliestUs(): number {
    return this.bound(Math.min);
  }

  latestUs(): number {
    return this.bound(Math.max);
  }

  isConfirmed(): boolean {
    if (this.cell[1] === 0) return true;
    if (!this.has(confirmed)) return false;
    return this.has(overrules) || this.agree(this.clocks.wallUs(), this.lineUs());
  }

  private bound(pick: (one: number, other: number) => number): number {
    const wallUs = this.clocks.wallUs();
    if (this.cell[1] === 0) return wallUs;
    const lineUs = this.lineUs();
    if (this.has(confirmed) && this.agree(wallUs, lineUs)) return wallUs;
    return this.has(overrules) ? lineUs : pick(wallUs, lineUs);
  }

  private lineUs(): number {
    return Math.max(0, Math.floor((this.cell[0] ?? 0) + this.clocks.monotonicUs()));
  }

  private agree(wallUs: number, lineUs: number): boolean {
    return Math.abs(wallUs - lineUs) <= (this.cell[1] ?? 0);
  }

  private has(flag: number): boolean {
    return ((this.cell[2] ?? 0) & flag) !== 0;
  }
}

/** `performance.now` is cheaper than `hrtime`, but counts from the start of the process. */
const startedUs = Number(process.hrtime.bigint() / 1000n) - performance.now() * 1000;

export const machineClocks: MachineClocks = {
  // Unlike `performance`, `Date` follows an administrator's correction of the clock.
  wallUs: () => Date.now() * 1000,
  monotonicUs: () => startedUs + performance.now() * 1000,
};

const key = 'pileus-timeline';
const inherited = getEnvironmentData(key);
const memory =
  inherited instanceof SharedArrayBuffer ? inherited : new SharedArrayBuffer(cellBytes);
setEnvironmentData(key, memory);

/** The time of `systemClock`, in all threads of this process. */
export const processTime = new CheckedTime(machineClocks, memory);
