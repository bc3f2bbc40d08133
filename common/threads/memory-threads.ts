/** Simulated worker threads within one thread. Messages are encoded as between real threads. */
import { Buffer } from 'node:buffer';
import { giveBack } from '../lent-buffers.ts';
import { MessageDecoder } from './message-codec.ts';
import { ThreadCalls } from './thread-calls.ts';

/**
 * All threads are active at first. `delay` decides when a message arrives, and so in which order.
 */
export function memoryThreads(
  count: number,
  delay: (deliver: () => void) => void = queueMicrotask,
): ThreadCalls[] {
  const decoder = new MessageDecoder();
  const receivers: ((message: unknown) => void)[] = [];
  const sizes = Int32Array.of(count, count, count);
  const threadAt = (self: number) =>
    new ThreadCalls({
      self,
      count,
      sizes,
      listen: (receive) => receivers.push(receive),
      send: (thread, { bytes, attached }, handsOver) => {
        const copies = attached.map((buffer) => Buffer.from(buffer));
        const message = decoder.decode(bytes, 0, copies);
        if (handsOver) for (const buffer of attached) giveBack(buffer);
        delay(() => receivers[thread]?.(message));
      },
    });
  return Array.from({ length: count }, (_, self) => threadAt(self));
}
