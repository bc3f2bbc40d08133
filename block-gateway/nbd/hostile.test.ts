/** Clients that violate the protocol get an error or are disconnected, without affecting others. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { seededRandom, VirtualClock } from '#common';
import { until } from '#common/testing/until';
import { type NbdFixture, startNbdFixture } from '../testing/nbd-fixture.ts';
import { Client, command, go, option, request, u32 } from '../testing/raw-nbd-client.ts';

const mib = 1024 * 1024;
const handshakeTimeoutMs = 300;
const greetingBytes = 18;

async function expectServed({ uri }: NbdFixture): Promise<void> {
  const client = await Client.open(uri);
  expect(await client.call({ type: command.read, length: 512 })).toHaveLength(512);
  client.socket.destroy();
}

describe('hostile NBD clients', () => {
  let world: NbdFixture;
  let clock: VirtualClock;
  const clients: Client[] = [];
  const join = () => {
    const client = new Client(world.socketPath);
    clients.push(client);
    return client;
  };

  /** Waits until the server has closed all connections. */
  const empty = () => until(() => expect(world.server.connections).toBe(0));

  beforeEach(async () => {
    clock = new VirtualClock();
    const settings = { handshakeTimeoutMs, handshakesMax: 20, requestsInFlightMax: 8 };
    world = await startNbdFixture(16 * mib, settings, { clock });
  });
  afterEach(async () => {
    for (const client of clients.splice(0)) client.socket.destroy();
    await world.close();
  });

  it.each([
    ['wrong client flags', Buffer.concat([u32(0xffff), go()])],
    ['an option of 4 GiB', Buffer.concat([u32(3), option(7, Buffer.alloc(0), 0xffffffff)])],
    ['no option magic', Buffer.concat([u32(3), Buffer.alloc(64, 0x41)])],
    ['an unknown export the old way', Buffer.concat([u32(3), option(1, Buffer.from('none'))])],
    ['endless options', Buffer.concat([u32(3), ...Array(300).fill(option(99, Buffer.alloc(0)))])],
    ['another protocol', Buffer.from(`GET / HTTP/1.1\r\nhost: a\r\n\r\n${'x'.repeat(500)}`)],
  ])('disconnects %s', async (_name, bytes) => {
    const client = join().send(bytes);
    await client.gone();
    await expectServed(world);
  });

  it.each([
    ['half a handshake', u32(3)],
    ['silence', Buffer.alloc(0)],
  ])('disconnects %s at the timeout', async (_name, bytes) => {
    const client = join().send(bytes);
    await client.until(greetingBytes);
    await clock.advance(handshakeTimeoutMs);
    await client.gone();
    await expectServed(world);
  });

  it('rejects invalid options and keeps the connection', async () => {
    const lies = u32(4000);
    const client = join().send(
      u32(3),
      option(7, lies),
      option(6, Buffer.alloc(3)),
      option(9, Buffer.alloc(8)),
      option(5, Buffer.alloc(0)),
      option(3, Buffer.alloc(1)),
      go('nobody'),
    );
    const bytes = await client.until(18 + 6 * 20);
    const errors = [0, 1, 2, 3, 4, 5].map((at) => bytes.readUInt32BE(18 + at * 20 + 12) - 2 ** 31);
    expect(errors).toEqual([3, 3, 3, 1, 3, 6]);
    expect(client.closed).toBe(false);
  });

  it('limits the number of connections in the handshake', async () => {
    const many = Array.from({ length: 200 }, join);
    for (const client of many) await client.until(greetingBytes);
    expect(world.server.connections).toBe(20);
    await clock.advance(handshakeTimeoutMs);
    for (const client of many) await client.gone();
    await empty();
    await expectServed(world);
  });

  it('answers invalid requests with errors, however they are fragmented', async () => {
    const client = join();
    const from = await client.enter();
    const wrong = [
      request({ type: 0, offset: 2n ** 63n, length: 512, cookie: 1 }),
      request({ type: 0, offset: 2n ** 64n - 512n, length: 1024, cookie: 2 }),
      request({ type: 0, offset: 0n, length: 0xffffffff, cookie: 3 }),
      request({ type: 77, cookie: 4 }),
      request({ type: 3, flags: 0x8000, cookie: 5 }),
      Buffer.concat([
        request({ type: 1, offset: BigInt(16 * mib), length: 512, cookie: 6 }),
        Buffer.alloc(512),
      ]),
      request({ type: 6, offset: BigInt(16 * mib), length: 512, cookie: 7 }),
      request({ type: 7, length: 512, cookie: 8 }),
    ];
    const stream = Buffer.concat(wrong);
    for (let at = 0; at < stream.length; at += 13) client.send(stream.subarray(at, at + 13));
    const bytes = await client.until(from + wrong.length * 16);
    const seen = wrong.map((_, at) => [
      bytes.readUInt32BE(from + at * 16 + 12),
      bytes.readUInt32BE(from + at * 16 + 4),
    ]);
    expect(seen).toEqual([
      [1, 22],
      [2, 22],
      [3, 22],
      [4, 22],
      [5, 22],
      [6, 28],
      [7, 28],
      [8, 22],
    ]);
  });

  it.each([
    ['a write of 4 GiB', request({ type: 1, length: 0xffffffff })],
    ['no request magic', Buffer.alloc(28, 0x55)],
  ])('closes the connection on %s', async (_name, bytes) => {
    const client = join();
    await client.enter();
    client.send(bytes);
    await client.gone();
    await expectServed(world);
  });

  it('bounds its memory for a client that reads no replies', async () => {
    const data = Buffer.alloc(mib, 5);
    for (let at = 0; at < 16; at++) await world.volume.write(at * mib, data, 0, mib);
    const client = join();
    await client.enter();
    client.socket.pause();
    const reads = [vi.spyOn(world.volume, 'read'), vi.spyOn(world.volume, 'readNow')];
    const readCount = () => reads.reduce((sum, read) => sum + read.mock.calls.length, 0);
    client.send(Buffer.concat(Array(1000).fill(request({ type: command.read, length: 8 * mib }))));
    await until(() => expect(readCount()).toBeGreaterThan(0));
    await expectServed(world);
    expect(readCount()).toBeLessThan(40);
  });

  it('serves other clients while two thousand connections stay silent', async () => {
    for (let round = 0; round < 40; round++) {
      const silent = Array.from({ length: 50 }, join);
      for (const client of silent) await client.until(greetingBytes);
      expect(world.server.connections).toBe(20);
      await clock.advance(handshakeTimeoutMs);
      await empty();
    }
    await expectServed(world);
  });

  it("survives random input without damaging other clients' data", async () => {
    const random = seededRandom(9);
    const mine = random.bytes(64 * 1024);
    await world.volume.write(0, mine, 0, mine.length);
    for (let at = 0; at < 100; at++) {
      const client = join();
      if (at % 2 === 0) await client.enter();
      client.send(random.bytes(1 + random.below(5000)));
      client.socket.end();
      await client.gone();
    }
    const seen = Buffer.alloc(mine.length);
    await world.volume.read(0, seen.length, seen, 0);
    expect(seen.equals(mine)).toBe(true);
    await empty();
  });
});

it('opening a volume does not count against the handshake timeout', async () => {
  const clock = new VirtualClock();
  const opening = () => clock.advance(2 * handshakeTimeoutMs);
  const world = await startNbdFixture(16 * mib, { handshakeTimeoutMs }, { clock, opening });
  try {
    await expectServed(world);
  } finally {
    await world.close();
  }
});
