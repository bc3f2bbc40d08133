/**
 * Reads what a plain socket has received into several targets at once. Call this only from `filled`
 * of `readInto`, when the stream holds no bytes itself.
 */
import { readvSync } from 'node:fs';
import type { Socket } from 'node:net';
import { systemCodeOf } from '../failure.ts';

export function canReadNow(socket: Socket): boolean {
  return descriptorOf(socket) >= 0;
}

/** Returns the number of bytes, and never waits. Node's next read finds the end of the stream. */
export function readNow(socket: Socket, targets: readonly Buffer[]): number {
  const descriptor = descriptorOf(socket);
  if (descriptor < 0) return 0;
  try {
    return readvSync(descriptor, targets);
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === undefined || !(error instanceof Error)) throw error;
    if (code !== 'EAGAIN') socket.destroy(error);
    return 0;
  }
}

/** Negative once the socket is destroyed, and on systems without descriptors. */
function descriptorOf(socket: Socket): number {
  const handle: { readonly fd?: number } | null | undefined = Reflect.get(socket, '_handle');
  return handle?.fd ?? -1;
}
