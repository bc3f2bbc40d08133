/** Locks among the processes of one machine. The kernel releases a lock when its process exits. */
import { createServer } from 'node:net';
import { isFailure } from '../failure.ts';
import type { Net } from '../net.ts';

/** The limit of a socket's name, less the prefix. */
const nameCharactersMax = 96;

/** Returns undefined if the name is already claimed. */
export async function claimName(net: Net, name: string): Promise<AsyncDisposable | undefined> {
  const server = createServer((socket) => socket.destroy());
  try {
    // An abstract socket: no file is left behind.
    await net.listen(server, { path: `\0pileus/${name.slice(0, nameCharactersMax)}` });
  } catch (error) {
    if (isFailure(error, 'conflict')) return undefined;
    throw error;
  }
  return server.unref();
}
