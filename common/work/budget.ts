/** Limits a request's values, bytes and CPU time. Work is charged before it is done. */
import { Failure } from '../failure.ts';

export interface Usage {
  readonly values: number;
  readonly bytes: number;
  readonly processorMs: number;
}

export interface BudgetLimits {
  /** The start of a refusal, such as "The query". */
  readonly subject: string;
  /** The end of a refusal: a sentence that says what to change. */
  readonly remedy: string;
  readonly valuesMax: number;
  readonly bytesMax: number;
  readonly processorMsMax: number;
}

export type LimitName = 'values' | 'bytes' | 'processor-time' | 'memory';

const amounts: Readonly<Record<LimitName, (max: number) => string>> = {
  values: (max) => `${max.toLocaleString('en-US')} values`,
  bytes: (max) => `${max.toLocaleString('en-US')} bytes`,
  'processor-time': (max) => `${max.toLocaleString('en-US')} ms of processor time`,
  memory: (max) => `${Math.round(max / 2 ** 20)} MiB of memory`,
};

export function limitExceeded(limits: BudgetLimits, limit: LimitName, max: number): Failure {
  const why = `${limits.subject} exceeds the limit of ${amounts[limit](max)}. ${limits.remedy}`;
  return new Failure('invalid', 'limit-exceeded', why, {
    facts: { why, limit, max },
    worded: true,
  });
}

export function threadProcessorMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

/** Reading the CPU time is a system call, so it is done once per this many values. */
const valuesPerCheck = 4_096;

export class Budget {
  readonly limits: BudgetLimits;
  private values = 0;
  private bytes = 0;
  private processorMs = 0;
  /** The thread's processor time at the last reading, while time is being counted. */
  private readMs: number | undefined;
  private untilCheck = valuesPerCheck;

  constructor(limits: BudgetLimits) {
    this.limits = limits;
  }

  get used(): Usage {
    return { values: this.values, bytes: this.bytes, processorMs: this.processorMs };
  }

  get valuesLeft(): number {
    return this.limits.valuesMax - this.values;
  }

  /** Call this before creating or visiting the values, and before allocating the bytes. */
  charge(values: number, bytes = 0): void {
    const { limits } = this;
    this.values += values;
    this.bytes += bytes;
    // Written so that NaN is refused too.
    if (!(this.values <= limits.valuesMax)) throw limitExceeded(limits, 'values', limits.valuesMax);
    if (!(this.bytes <= limits.bytesMax)) throw limitExceeded(limits, 'bytes', limits.bytesMax);
    this.untilCheck -= 1 + values + bytes / 64;
    if (this.untilCheck <= 0) this.checkTime();
  }

  release(bytes: number): void {
    this.bytes -= bytes;
  }

  /** For steps whose cost is not known in advance, such as a match of a regular expression. */
  checkTime(): void {
    this.untilCheck = valuesPerCheck;
    this.readTime();
    if (this.processorMs > this.limits.processorMsMax)
      throw limitExceeded(this.limits, 'processor-time', this.limits.processorMsMax);
  }

  /** Counts the processor time of synchronous work outside the pool. */
  timed<T>(work: () => T): T {
    if (this.readMs !== undefined) return work();
    this.checkTime();
    const stop = this.countTime();
    try {
      return work();
    } finally {
      stop();
    }
  }

  /** Counts all processor time of this thread until the returned function is called. */
  countTime(): () => void {
    this.readMs = threadProcessorMs();
    return () => {
      this.readTime();
      this.readMs = undefined;
    };
  }

  /** Records what was used in another thread; the next charge checks the sum. */
  add(usage: Usage): void {
    this.values += usage.values;
    this.bytes += usage.bytes;
    this.processorMs += usage.processorMs;
  }

  private readTime(): void {
    if (this.readMs === undefined) return;
    const nowMs = threadProcessorMs();
    this.processorMs += nowMs - this.readMs;
    this.readMs = nowMs;
  }
}
