/** Writes to a socket so that the messages of one event loop iteration share a system call. */
import type { Socket } from 'node:net';
import { nextTick } from 'node:process';

export function sendBatched(socket: Socket, pieces: readonly Buffer[]): void {
  if (!socket.writable) return;
  if (socket.writableCorked === 0) {
    socket.cork();
    nextTick(() => socket.uncork());
  }
  for (const piece of pieces) socket.write(piece);
}
