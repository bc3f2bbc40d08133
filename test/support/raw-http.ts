/** Sends raw HTTP bytes, for requests that no client library would produce. */
import { connect } from 'node:net';

export interface RawOptions {
  /** Closes the sending side after the last chunk, like an aborting client. */
  readonly halfClose?: boolean;
}

/** Sends the chunks, and returns as Latin-1 all bytes received until the server closes. */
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
    socket.on('data', (chunk: Buffer) => got.push(chunk));
    socket.on('error', end);
    socket.on('close', end);
    for (const piece of pieces) socket.write(piece);
    if (options.halfClose === true) socket.end();
  });
}

/** The status of the first response, or 0 if there was none. */
export function statusOf(answer: string): number {
  return Number(/^HTTP\/1\.1 (\d{3})/.exec(answer)?.[1] ?? 0);
}
