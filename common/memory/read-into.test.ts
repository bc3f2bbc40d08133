import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { type Duplex, PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { seededRandom } from '../random.ts';
import { readInto } from './read-into.ts';

const sent = seededRandom(1).bytes(600_000);

async function accepted(): Promise<Duplex> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  connect((server.address() as AddressInfo).port, '127.0.0.1').end(sent);
  const [socket] = await once(server, 'connection');
  server.close();
  return socket;
}

/** Returns how many bytes were copied. */
async function readWithPauses(socket: Duplex): Promise<number> {
  const memory = Buffer.alloc(sent.length + 1);
  let [at, copied] = [0, 0];
  const filled = (bytes: number): void => {
    at += bytes;
    socket.pause();
    setImmediate(() => socket.resume());
  };
  const received = (bytes: Buffer): void => {
    copied += bytes.length;
    filled(bytes.copy(memory, at));
  };
  readInto(socket, { received, filled, target: () => memory.subarray(at, at + 50_000) });
  await once(socket, 'end');
  expect(memory.subarray(0, at).equals(sent)).toBe(true);
  return copied;
}

test('an accepted socket reads into the targets after its first read', async () => {
  expect(await readWithPauses(await accepted())).toBeLessThanOrEqual(128 * 1024);
});

test('any other stream delivers its own buffers', async () => {
  expect(await readWithPauses(new PassThrough().end(sent))).toBe(sent.length);
});

test('a socket is an ordinary stream again after the reader stops', async () => {
  const socket = await accepted();
  await new Promise<void>((resolve) => {
    const received = (bytes: Buffer): void => {
      stop();
      socket.pause().unshift(Buffer.from(bytes));
      resolve();
    };
    const stop = readInto(socket, { received, target: () => undefined, filled: () => undefined });
  });
  expect((await buffer(socket)).equals(sent)).toBe(true);
});
