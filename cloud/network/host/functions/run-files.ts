/** Root's access to a daemon's writable folder. Symbolic links there are never followed. */
import { once } from 'node:events';
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { Failure, systemCodeOf } from '#common';

/** O_PATH, which Node.js does not name. */
const pathOnly = 0o10_000_000;
const silenceMs = 5_000;
const replyBytesMax = 4 * 1024 * 1024;

/** Calls `use` with a path that leads to the checked file, whatever is renamed meanwhile. */
async function pinned<T>(
  folder: string,
  name: string,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const [first, ...rest] = name.split('/');
  await using handle = await open(`${folder}/${first}`, pathOnly | constants.O_NOFOLLOW);
  const stats = await handle.stat();
  if (stats.isSymbolicLink() || stats.isFIFO())
    throw new Failure('corrupt', 'function-file', `The daemon's ${name} is a link or a pipe`);
  const path = `/proc/self/fd/${handle.fd}`;
  return await (rest.length === 0 ? use(path) : pinned(path, rest.join('/'), use));
}

export async function openIn(folder: string, name: string): Promise<FileHandle | undefined> {
  try {
    return await pinned(folder, name, (path) => open(path, 'r+'));
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}

export function connectIn(folder: string, name: string): Promise<Socket> {
  return pinned(folder, name, async (path) => {
    const socket = connect({ path, timeout: silenceMs });
    const message = `The daemon does not answer on ${name}`;
    socket.on('timeout', () =>
      socket.destroy(new Failure('unreachable', 'daemon-silent', message)),
    );
    // Its reader gets the error too.
    socket.on('error', () => socket.destroy());
    await once(socket, 'connect');
    return socket;
  }).catch((cause: unknown) => {
    if (systemCodeOf(cause) !== 'ENOENT' && systemCodeOf(cause) !== 'ECONNREFUSED') throw cause;
    const message = `The daemon does not listen on ${name}: ask an operator to check its log`;
    throw new Failure('unreachable', 'daemon-silent', message, { cause });
  });
}

export async function querySocketIn(
  folder: string,
  name: string,
  request: string,
): Promise<string> {
  const socket = await connectIn(folder, name);
  let reply = '';
  for await (const chunk of socket.setEncoding('utf8').end(request)) {
    reply += chunk;
    if (socket.bytesRead > replyBytesMax)
      throw new Failure('corrupt', 'daemon-reply', `The daemon's reply on ${name} is too long`);
  }
  return reply;
}
