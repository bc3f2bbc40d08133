/** Who may write a volume, across restarts of its gateway. */
import { expect, test, vi } from 'vitest';
import {
  createMetrics,
  type Failure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import type { NbdClient } from '../../nbd/exports.ts';
import { compressSync, smallSettings } from '../../testing/engine-fixture.ts';
import { MemoryStore } from '../../testing/memory-store.ts';
import { volumeExports } from '../nbd-exports.ts';
import type { TakeRequest } from '../service.ts';
import { createVolumes } from '../volumes.ts';
import { invalidateHolding } from './holdings.ts';
import type { ConnectionEnd } from './seats.ts';

const outcomeOf = (request: Promise<unknown>) =>
  request.then(
    () => 'applied',
    ({ code }: Failure) => code,
  );

/** The exports a, b and c. All clients have one address. */
async function hosts(multiattach = false) {
  const [{ tables, blobs }, disk, random] = [new MemoryStore(), new MemoryDisk(), seededRandom(1)];
  let clock = new VirtualClock();
  const start = () =>
    createVolumes({
      ...{ tables, blobs, disk, random, clock, gateway: 'one', folder: '/log' },
      settings: { ...smallSettings, leaseMs: 600_000, idleCloseMs: 600_000 },
      secret: Buffer.alloc(32, 5),
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      compress: compressSync,
    });
  let volumes = await start();
  const serve = () => volumeExports(volumes, { trustsLocalGuests: () => true });
  let exports = serve();
  const { id: volume } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 4096 });
  for (const id of 'abc') await volumes.attach({ volume, id, multiattach });
  const secretOf = async (id: string) => (await volumes.credentials(volume, id)).exportName;
  const pass = (ms: number) => clock.advance(ms);
  const open = async (name: string, origin: Partial<NbdClient> = { remote: true }) => {
    const client = { local: false, tls: false, address: '192.0.2.1', ...origin };
    const options = { client, contexts: [], cut: () => release() };
    const { device, release, noteEnd } = await exports.attach(name, options);
    const send = () => outcomeOf(device.write(0, Buffer.alloc(512), 0, 512));
    const write = async () => (await Promise.all([send(), pass(6000)]))[0];
    const end = async (how: ConnectionEnd) => {
      if (how !== 'broken') noteEnd?.(how);
      release();
      await pass(1);
    };
    return { send, write, end, flush: () => outcomeOf(device.flush()) };
  };
  const connect = async (id: string, origin?: Partial<NbdClient>) =>
    open(await secretOf(id), origin);
  return {
    ...{ open, connect, pass, secretOf, tables, volume },
    volumes: () => volumes,
    write: async (id: string) => (await connect(id)).write(),
    async restart() {
      // The old gateway stops with its clock.
      const nowMs = clock.monotonicMs();
      clock = new VirtualClock();
      await pass(nowMs);
      volumes = await start();
      exports = serve();
    },
    take: (attachment: string, how: Partial<TakeRequest> = {}) =>
      volumes.take({ volume, attachment, ...how }),
    holders: async () => (await volumes.holding(volume)).holders.map((one) => one.attachment),
  };
}

test.each([
  [true, 'closed', [], 'applied', 'applied'],
  [true, 'broken', ['a'], 'applied', 'other-writer'],
  [true, 'interrupted', ['a'], 'other-writer', 'applied'],
  [false, 'broken', [], 'applied', 'applied'],
] as const)(
  'a plain export (written: %s) is %s: holders %j, then another %s, and itself %s',
  async (writes, how, expected, ofOther, ofItself) => {
    const { connect, restart, holders, write } = await hosts();
    const a = await connect('a');
    if (writes) await a.write();
    await a.end(how);
    await restart();
    expect(await holders()).toEqual(expected);
    const b = await connect('b');
    expect(await b.write()).toBe(ofOther);
    await b.end('closed');
    await restart();
    expect(await write('a')).toBe(ofItself);
  },
);

test("only the writer's own end gives the volume back", async () => {
  const { connect, restart, holders } = await hosts();
  await (await connect('a')).write();
  await restart();
  await (await connect('a')).end('closed');
  expect(await holders()).toEqual(['a']);
  const [abandoned, back] = [await connect('a'), await connect('a')];
  for (const one of [abandoned, back]) await one.write();
  await back.end('closed');
  await abandoned.end('broken');
  expect(await holders()).toEqual([]);
});

test("a migration's destination waits for its source to close the volume", async () => {
  const { connect, pass, holders } = await hosts();
  const [source, destination] = [await connect('a'), await connect('b')];
  await source.write();
  const written = destination.send();
  await pass(1000);
  await source.end('closed');
  await pass(1000);
  expect([await written, await holders()]).toEqual(['applied', ['b']]);
});

test('a refused connection stays refused, and a release spares what is connected', async () => {
  const { connect, take, volumes, volume, write } = await hosts();
  await (await connect('a')).write();
  await take('b', { force: true });
  const [a, b] = [await connect('a'), await connect('b')];
  expect(await volumes().releaseWriters(volume)).toEqual([]);
  await b.end('closed');
  expect(await volumes().releaseWriters(volume)).toMatchObject([{ attachment: 'b' }]);
  expect([await a.write(), await a.flush()]).toEqual(['other-writer', 'other-writer']);
  await a.end('broken');
  await volumes().releaseWriters(volume);
  expect(await write('a')).toBe('applied');
});

test('a take ends every earlier secret, also its own', async () => {
  const { take, open, secretOf, restart, write, volumes, volume } = await hosts();
  const ended = [await secretOf('a')];
  await take('a');
  ended.push(await secretOf('a'));
  await take('a');
  ended.push(await secretOf('a'));
  const old = await open(await secretOf('a'));
  const generation = await take('b', { force: true });
  expect(await old.write()).toBe('nbd-gone');
  await restart();
  expect([await write('b'), await write('c')]).toEqual(['applied', 'other-writer']);
  await volumes().giveBack(volume, 'b', generation);
  for (const name of [...ended, await secretOf('a'), await secretOf('b')])
    await expect(open(name)).rejects.toThrow(withCode('volume-missing'));
  expect(await write('c')).toBe('applied');
});

test('a take needs as much force as the holder is alive, and names it', async () => {
  const { take, connect, holders } = await hosts();
  await take('a', { host: 'kvm1' });
  const a = await connect('a');
  await expect(take('b', { force: 'idle' })).rejects.toThrow(
    withCode('volume-held', 'held by a on kvm1'),
  );
  await a.end('broken');
  await expect(take('b')).rejects.toThrow(withCode('volume-held'));
  await take('b', { force: 'idle' });
  expect(await holders()).toEqual(['b']);
});

test.each(['idle', true] as const)(
  'a take (force: %s) fences a connected export that has not written yet',
  async (force) => {
    const { take, connect, write, volumes, volume } = await hosts();
    const a = await connect('a');
    await volumes().giveBack(volume, 'b', await take('b', { force }));
    expect([await a.write(), await write('a')]).toEqual(['other-writer', 'other-writer']);
    expect(await write('c')).toBe('applied');
  },
);

test('a writer raises the generation, unless it only resumes after an outage', async () => {
  const { connect, volumes, volume } = await hosts();
  const generations = [];
  for (const how of ['interrupted', 'broken', 'closed', 'closed'] as const) {
    const a = await connect('a');
    await a.write();
    await a.end(how);
    generations.push((await volumes().holding(volume)).generation);
  }
  expect(generations).toEqual([1, 1, 2, 3]);
});

test('a migration has two writers and no third, and a late release ends no later hold', async () => {
  const { take, write, holders, volumes, volume } = await hosts();
  const first = await take('a');
  await take('b', { beside: 'a' });
  await expect(take('c', { beside: 'a' })).rejects.toThrow(withCode('volume-held'));
  expect([await write('a'), await write('b')]).toEqual(['applied', 'applied']);
  await volumes().giveBack(volume, 'a', first);
  await take('a', { beside: 'b' });
  await volumes().giveBack(volume, 'a', first);
  await volumes().detach(volume, 'b');
  expect(await holders()).toEqual(['a']);
});

test('a former holder is no source of a migration, even once its successor has stopped', async () => {
  const { take, holders, volumes, volume } = await hosts();
  const refusal = withCode('volume-held', 'is not held by a');
  await take('a');
  await take('b', { force: true });
  await expect(take('c', { beside: 'a' })).rejects.toThrow(refusal);
  await volumes().giveBack(volume, 'b');
  await expect(take('c', { beside: 'a' })).rejects.toThrow(refusal);
  expect(await holders()).toEqual([]);
});

test('a guest displaces an export, and nothing displaces a guest', async () => {
  const { take, connect, write, holders } = await hosts();
  const a = await connect('a');
  await a.write();
  const guest = await connect('b', { host: 'h1' });
  expect([await a.write(), await write('c')]).toEqual(['nbd-gone', 'other-writer']);
  await expect(take('c', { force: true })).rejects.toThrow(
    withCode('volume-held', 'held by a server'),
  );
  await guest.end('broken');
  expect([await holders(), await write('a')]).toEqual([[], 'other-writer']);
});

test('the attachments of a multiattach volume hold it together', async () => {
  const { take, write, holders } = await hosts(true);
  await write('a');
  await take('b');
  expect([await write('c'), await holders()]).toEqual(['applied', ['a', 'b', 'c']]);
});

test('a volume that has gone back refuses its former clients', async () => {
  const { take, write, connect, restart, tables, volume } = await hosts();
  const generation = await take('a');
  await restart();
  await invalidateHolding({ tables }, volume, [{ id: 'a', generation }, { id: 'b' }]);
  await expect(connect('a')).rejects.toThrow(withCode('volume-missing'));
  expect(await write('b')).toBe('other-writer');
  expect(await take('a')).toBeGreaterThan(generation);
  expect(await write('a')).toBe('applied');
});

const [hostA, hostB] = ['::ffff:192.0.2.1', '192.0.2.2'].map((address) => ({
  remote: true,
  address,
}));

test.each([
  ['broken', 'running'],
  ['broken', 'closed'],
  ['interrupted', 'running'],
  ['interrupted', 'closed'],
] as const)(
  'a host that shares an export is %s, and fenced by a %s successor',
  async (how, state) => {
    const { connect, restart, volumes, volume } = await hosts();
    const first = await connect('a', hostA);
    await first.write();
    await first.end(how);
    const successor = await connect('a', hostB);
    expect(await successor.write()).toBe('applied');
    if (state === 'closed') await successor.end('closed');
    await restart();
    const returned = await connect('a', hostA);
    expect([await returned.write(), await returned.flush()]).toEqual([
      'other-writer',
      'other-writer',
    ]);
    await volumes().releaseWriters(volume);
    expect((await volumes().holding(volume)).fenced).toEqual(['a@192.0.2.1']);
    await returned.end('closed');
    await volumes().releaseWriters(volume);
    expect(await (await connect('a', hostA)).write()).toBe('applied');
  },
);

test('a guest migrates live to a host that shares its export, and back', async () => {
  const { connect, volumes, volume } = await hosts();
  let source = await connect('a', hostA);
  await source.write();
  for (const host of [hostB, hostA, hostB]) {
    const destination = await connect('a', host);
    expect(await destination.write()).toBe('applied');
    await source.end('closed');
    expect((await volumes().holding(volume)).fenced).toEqual([]);
    source = destination;
  }
});

test("a source that closes during its destination's first write may get the guest back", async () => {
  const { connect, tables } = await hosts();
  const [source, destination] = [await connect('a', hostA), await connect('a', hostB)];
  await source.write();
  const update = tables.update.bind(tables);
  vi.spyOn(tables, 'update').mockImplementationOnce(async (...call) => {
    await source.end('closed');
    return await update(...call);
  });
  expect(await destination.send()).toBe('applied');
  expect(await (await connect('a', hostA)).write()).toBe('applied');
});

test.each([
  ['a client on a member that gains the shared address', hostA, { ...hostB, remote: false }],
  ['an iSCSI initiator', { ...hostA, local: true }, { ...hostB, local: true }],
])('%s writes from either of its addresses', async (_name, one, other) => {
  const { connect, volumes, volume } = await hosts();
  for (const origin of [one, other, one, other]) {
    const client = await connect('a', origin);
    expect(await client.write()).toBe('applied');
    await client.end('interrupted');
  }
  expect((await volumes().holding(volume)).fenced).toEqual([]);
});

test("a host's fence spares a taker, and ends with its export", async () => {
  const { connect, take, volumes, volume } = await hosts();
  for (const host of [hostA, hostB]) await (await connect('a', host)).write();
  await take('a', { force: true });
  const taker = await connect('a', hostA);
  expect([await taker.write(), await taker.flush()]).toEqual(['applied', 'applied']);
  await volumes().detach(volume, 'a');
  expect((await volumes().holding(volume)).fenced).toEqual([]);
});
