/** Reads the one line of text that precedes a stream. */
import type { Duplex } from 'node:stream';

/** Bytes after the line remain unread in the socket. */
export function readLine(socket: Duplex, receive: (line: string) => void): void {
  let held = Buffer.alloc(0);
  const read = () => {
    for (let piece = socket.read(); piece !== null; piece = socket.read())
      held = Buffer.concat([held, piece]);
    const end = held.indexOf('\n');
    if (end < 0) return;
    socket.off('readable', read);
    socket.unshift(held.subarray(end + 1));
    // Node resets the stream's mode one tick after the listener is removed.
    process.nextTick(receive, held.toString('utf8', 0, end));
  };
  socket.on('readable', read);
}
