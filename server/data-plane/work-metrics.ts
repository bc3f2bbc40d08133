/** Metrics of background work that keeps failing. */
import { type Clock, Gauge, type Metrics } from '#common';
import type { NodeWork } from '#membership/status/peer-work';

export function meterWork(
  failing: () => Promise<readonly NodeWork[]>,
  metrics: Metrics,
  clock: Clock,
): void {
  new Gauge({
    name: 'pileus_background_work_failing',
    help: 'Background tasks that keep failing; `pileus status` names them.',
    registers: [metrics],
    async collect() {
      this.set((await failing()).length);
    },
  });
  new Gauge({
    name: 'pileus_background_work_failing_seconds',
    help: 'How long a kind of background work has been failing on a node.',
    labelNames: ['node', 'work'],
    registers: [metrics],
    async collect() {
      // The oldest failure of each kind is set last.
      const newestFirst = (await failing()).toSorted((one, other) =>
        other.since.localeCompare(one.since),
      );
      this.reset();
      for (const { node, name, since } of newestFirst)
        this.set({ node, work: name }, (clock.nowUs() / 1000 - Date.parse(since)) / 1000);
    },
  });
}
