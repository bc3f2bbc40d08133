/** V8 knows no memory limit, and lets dead buffers grow by 64 MiB or more before it frees them. */
import { getHeapStatistics } from 'node:v8';
import { returnFreeMemory } from './free-memory.ts';
import { prepareCollector } from './idle-memory.ts';

/** The least that this thread's buffers have taken since the last collection. */
let lowestBytes = Number.POSITIVE_INFINITY;

export function limitGarbage(bytesMax: number): void {
  const bytes = getHeapStatistics().external_memory;
  lowestBytes = Math.min(lowestBytes, bytes);
  if (bytes - lowestBytes <= bytesMax) return;
  const collect = prepareCollector();
  collect();
  // V8 frees the buffers in the background, and the next collection waits for that.
  collect({ type: 'minor' });
  returnFreeMemory();
  lowestBytes = getHeapStatistics().external_memory;
}
