/** Parts of the NBD protocol that ordinary clients seldom use. */
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { volumeId } from '../testing/engine-fixture.ts';
import { type NbdFixture, startNbdFixture } from '../testing/nbd-fixture.ts';
import { Client, go, option, request, u32 } from '../testing/raw-nbd-client.ts';

const kib = 1024;
const structured = option(8, Buffer.alloc(0));
/** Greeting, export info, block sizes, acknowledgement. */
const entered = 18 + 32 + 34 + 20;
const acknowledged = 20;

function chooseContext(name: string): Buffer {
  const context = Buffer.from('base:allocation');
  const exported = Buffer.from(name);
  const query = [u32(1, context.length), context];
  return option(10, Buffer.concat([u32(exported.length), exported, ...query]));
}

describe('the NBD protocol', () => {
  let world: NbdFixture;
  let client: Client;
  beforeEach(async () => {
    world = await startNbdFixture(16 * kib * kib, {
      segmentBytes: 64 * kib,

      segmentBuffersMax: 2,
      segmentBuffersKept: 1,
    });
    client = new Client(world.socketPath);
  });
  afterEach(async () => {
    client.socket.destroy();
    await world.close();
  });

  it('answers an empty read without a data chunk', async () => {
    client.send(u32(3), structured, go());
    const from = entered + acknowledged;
    await client.until(from);
    client.send(request({ type: 0, cookie: 5 }));
    const bytes = await client.until(from + 20);
    expect(bytes.subarray(from).toString('hex')).toBe(`668e33ef00010000${'0'.repeat(15)}500000000`);
  });

  it.each([
    ['with', [structured], 128],
    ['without', [], 0],
  ])('offers not to fragment reads %s structured replies', async (_name, options, flag) => {
    client.send(u32(3), ...options, go());
    const from = 18 + options.length * acknowledged;
    const bytes = await client.until(from + 32);
    expect(bytes.readUInt16BE(from + 30) & 128).toBe(flag);
  });

  it('clears the selected meta contexts when another selection fails', async () => {
    client.send(u32(3), structured, chooseContext(volumeId), chooseContext('nobody'), go());
    const from = entered + 3 * acknowledged + 20 + 4 + 'base:allocation'.length;
    await client.until(from);
    client.send(request({ type: 7, length: 512 }));
    const bytes = await client.until(from + 26);
    // An error chunk: invalid.
    expect([bytes.readUInt16BE(from + 6), bytes.readUInt32BE(from + 20)]).toEqual([0x8001, 22]);
  });

  it('completes requests in flight at shutdown, and starts no new ones', async () => {
    const { promise: stored, resolve: store } = Promise.withResolvers<void>();
    const storing = Promise.withResolvers<void>();
    world.store.hook = async (operation) => {
      if (operation !== 'put-blob') return;
      storing.resolve();
      await stored;
    };
    const from = await client.enter();
    const length = 256 * kib;
    // Larger than the segment buffers, so it waits for uploads.
    client.send(request({ type: 1, length, cookie: 1 }), Buffer.alloc(length, 7));
    await storing.promise;
    expect(client.bytes.length).toBe(from);
    const closing = world.server.close();
    client.send(request({ type: 1, length: 512, cookie: 2 }), Buffer.alloc(512, 8));
    // One turn of the event loop to send the request, and one to read it.
    await turn();
    await turn();
    expect(client.closed).toBe(false);
    store();
    await client.gone();
    await closing;
    expect(client.bytes.subarray(from).toString('hex')).toBe(`6744669800000000${'0'.repeat(15)}1`);
  });
});
