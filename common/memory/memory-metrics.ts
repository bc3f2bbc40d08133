/** The metrics of one thread's memory budget. Those of all workers are summed. */
import { Counter, Gauge, type Metrics } from '../metrics.ts';
import type { MemoryBudget } from './memory-budget.ts';

const gauges = [
  ['pileus_memory_transfers_bytes', 'Memory that uploads and downloads have reserved.', 'inUse'],
  ['pileus_memory_transfers_limit_bytes', 'Memory that they may reserve.', 'slotsMax'],
  ['pileus_memory_transfers_waiting', 'Uploads and downloads that wait for memory.', 'waiting'],
] as const;

export function meterMemory(budget: () => MemoryBudget | undefined, metrics: Metrics): void {
  for (const [name, help, field] of gauges)
    new Gauge({
      name,
      help,
      registers: [metrics],
      collect() {
        this.set(budget()?.transfers[field] ?? 0);
      },
    });
  new Counter({
    name: 'pileus_memory_transfers_refused_total',
    help: 'Uploads and downloads that got no memory, and were answered with 503.',
    registers: [metrics],
    collect() {
      this.reset();
      this.inc(budget()?.refusals ?? 0);
    },
  });
}
