/**
 * V8 knows no memory limit. It lets dead buffers grow by 64 MiB or more before it frees them, and
 * the heap to a multiple of its live size.
 */
import { getHeapStatistics } from 'node:v8';
import { returnFreeMemory } from './free-memory.ts';
import { prepareCollector } from './idle-memory.ts';

/** V8 empties the young generation by itself. */
const youngBytesMax = 32 * 1024 ** 2;

/** The least that this thread's buffers and heap have taken since the last collection. */
const lowest = { buffers: Number.POSITIVE_INFINITY, heap: Number.POSITIVE_INFINITY };

export function limitGarbage(bytesMax: number): void {
  const { external_memory: buffers, used_heap_size: heap } = getHeapStatistics();
  lowest.buffers = Math.min(lowest.buffers, buffers);
  lowest.heap = Math.min(lowest.heap, heap);
  const oldBytes = Math.max(0, heap - lowest.heap - youngBytesMax);
  if (buffers - lowest.buffers + oldBytes <= bytesMax) return;
  const collect = prepareCollector();
  collect();
  // V8 frees the buffers in the background, and the next collection waits for that.
  collect({ type: 'minor' });
  returnFreeMemory();
  ({ external_memory: lowest.buffers, used_heap_size: lowest.heap } = getHeapStatistics());
}
