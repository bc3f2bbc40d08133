/** Metrics of the system clock. */
import { Gauge } from '#common';
import type { ClockOffset } from '#membership/clock/clock-problems';
import type { ServerContext } from '../process/context.ts';

export function meterClocks(offsets: () => readonly ClockOffset[], context: ServerContext): void {
  new Gauge({
    name: 'pileus_clock_offset_seconds',
    help: "How far a machine's system clock is ahead of the last confirmed time.",
    labelNames: ['node'],
    registers: [context.metrics],
    collect() {
      this.reset();
      for (const { name, offsetSeconds } of offsets()) this.set({ node: name }, offsetSeconds);
    },
  });
  new Gauge({
    name: 'pileus_clock_confirmed',
    help: '0 while deletions by time follow the last confirmed time; see `pileus clock`.',
    registers: [context.metrics],
    collect() {
      this.set(context.clock.isConfirmed() ? 1 : 0);
    },
  });
}
