/** Clock jumps of days in both directions, on top of the other faults and of the usual skew. */
import type { Random, VirtualClock } from '#common';
import type { ClockError } from '../simulation/host-clock.ts';

export interface ClockJumpsParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly hosts: readonly { readonly name: string; readonly skew: ClockError }[];
  readonly note: (what: string) => void;
  /** The kind of fault is `clock`. */
  readonly without?: readonly string[] | undefined;
}

/** Monotonic times. */
interface Period {
  readonly fromMs: number;
  untilMs: number;
}

const dayUs = 86_400_000_000;
const days = [1, 8, 8, 40, 4_000];

export class ClockJumps {
  /** When some clock was ahead. */
  readonly ahead: Period[] = [];
  private readonly parts: ClockJumpsParts;

  constructor(parts: ClockJumpsParts) {
    this.parts = parts;
  }

  /** Each host's clock is wrong a third of the time, for about `meanMs`. All end up corrected. */
  async run(forMs: number, meanMs: number, signs: readonly number[] = [1, -1]): Promise<void> {
    const { time, random, hosts, note, without } = this.parts;
    if (without?.includes('clock') === true) return;
    const untilMs = time.monotonicMs() + forMs;
    const sleep = (ms: number) =>
      time.sleep(Math.min(2 * ms * random.unit(), untilMs - time.monotonicMs()));
    const disturb = async ({ name, skew }: ClockJumpsParts['hosts'][number]) => {
      for (await sleep(2 * meanMs); time.monotonicMs() < untilMs - 1; await sleep(2 * meanMs)) {
        const by =
          (days[random.below(days.length)] ?? 1) * (signs[random.below(signs.length)] ?? 1);
        const period = { fromMs: time.monotonicMs(), untilMs: Number.POSITIVE_INFINITY };
        if (by > 0) this.ahead.push(period);
        note(`clock of ${name} jumps by ${by} days`);
        skew.jumpUs = by * dayUs;
        await sleep(meanMs);
        note(`clock of ${name} is corrected`);
        skew.jumpUs = 0;
        period.untilMs = time.monotonicMs();
      }
    };
    await Promise.all(hosts.map(disturb));
  }
}
