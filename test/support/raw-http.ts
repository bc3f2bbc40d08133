/** HTTP as bytes on a socket, for what no client library would send. */
import { connect } from 'node:net';

export interface RawOptions {
  /** Closes the sending side after the last piece, as a client that breaks off does. */
  readonly halfClose?: boolean;
}

/** Sends the pieces and returns, as Latin-1, all that came back until the server closed. */
export function raw(
  port: number,
  pieces: readonly (string | Buffer)[],
  options: RawOptions = {},
): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    const got: Buffer[] = [];
    const end = () => {
      socket.destroy();
      resolve(Buffer.concat(got).toString('latin1'));
    };
    socket.on('data', (chunk) => got.push(chunk));
    socket.on('error', end);
    socket.on('close', end);
    for (const piece of pieces) socket.write(piece);
    if (options.halfClose === true) socket.end();
  });
}

/** The status of the (first) answer; 0 when the connection ended without one. */
export function statusOf(answer: string): number {
  return Number(/^HTTP\/1\.1 (\d{3})/.exec(answer)?.[1] ?? 0);
}
