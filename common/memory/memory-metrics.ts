/** The metrics of one thread's memory budget. Those of all workers are summed. */
import { Counter, Gauge, type Metrics } from '../metrics.ts';
import type { MemoryBudget } from './memory-budget.ts';

const gauges: readonly (readonly [string, string, (budget: MemoryBudget) => number])[] = [
  [
    'pileus_memory_transfers_bytes',
    'Memory that uploads and downloads have reserved.',
    ({ transfers }) => transfers.inUse,
  ],
  [
    'pileus_memory_transfers_limit_bytes',
    'Memory that uploads and downloads may reserve.',
    ({ transfers }) => transfers.slotsMax,
  ],
  [
    'pileus_memory_transfers_waiting',
    'Uploads and downloads that wait for memory.',
    ({ transfers }) => transfers.waiting,
  ],
  [
    'pileus_memory_workspace_bytes',
    'Memory that listings have reserved while they are built.',
    ({ workspace }) => workspace.inUse,
  ],
];

export function meterMemory(budget: () => MemoryBudget, metrics: Metrics): void {
  for (const [name, help, read] of gauges)
    new Gauge({
      name,
      help,
      registers: [metrics],
      collect() {
        this.set(read(budget()));
      },
    });
  new Counter({
    name: 'pileus_memory_transfers_refused_total',
    help: 'Uploads and downloads that got no memory, and were answered with 503.',
    registers: [metrics],
    collect() {
      this.reset();
      this.inc(budget().refusals);
    },
  });
}
