/** Writers and fences outlive the gateway that recorded them. */
import { expect, test, vi } from 'vitest';
import {
  createMetrics,
  Failure,
  MemoryDisk,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import { compressSync, smallSettings } from '../../testing/engine-fixture.ts';
import { MemoryStore } from '../../testing/memory-store.ts';
import { volumeExports } from '../nbd-exports.ts';
import { createVolumes } from '../volumes.ts';

async function twoHosts({ sharesExport = false, canStore = true, prefix = '' } = {}) {
  const [{ tables, blobs }, disk, random] = [new MemoryStore(), new MemoryDisk(), seededRandom(1)];
  let clock = new VirtualClock();
  const start = () =>
    createVolumes({
      tables,
      blobs,
      disk,
      random,
      clock,
      gateway: 'one',
      folder: '/log',
      settings: { ...smallSettings, leaseMs: 600_000, idleCloseMs: 600_000 },
      secret: Buffer.alloc(32, 5),
      log: silentLogger,
      metrics: createMetrics(),
      compress: compressSync,
    });
  let volumes = await start();
  if (!canStore)
    vi.spyOn(volumes.attachments, 'setFenced').mockRejectedValue(new Failure('busy', 'full', ''));
  const { id: volume } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 4096 });
  const nameOf = async (id: string) =>
    (await volumes.attach({ volume, id: prefix + id })).exportName;
  const names = { a: await nameOf('a'), b: await nameOf(sharesExport ? 'a' : 'b') };
  let exports = volumeExports(volumes);
  const pass = (ms: number) => clock.advance(ms);
  const connect = async (address: 'a' | 'b') => {
    const client = { local: false, tls: false, remote: true, address };
    const options = { client, contexts: [], cut: () => {} };
    const { device, release, noteEnd } = await exports.attach(names[address], options);
    const write = () =>
      device.write(0, Buffer.alloc(512), 0, 512).then(
        () => 'applied',
        ({ code }: Failure) => code,
      );
    const end = async (how: 'closed' | 'interrupted' | 'broken') => {
      if (how !== 'broken') noteEnd?.(how);
      release();
      await pass(1);
    };
    return { write, end };
  };
  const restart = async (downMs = 0) => {
    await pass(3000);
    // The old gateway stops with its clock.
    const nowMs = clock.monotonicMs();
    clock = new VirtualClock();
    await pass(nowMs + downMs);
    volumes = await start();
    exports = volumeExports(volumes);
  };
  const setClockAhead = (ms: number) => {
    const nowUs = clock.nowUs();
    vi.spyOn(clock, 'earliestUs').mockReturnValue(nowUs);
    vi.spyOn(clock, 'nowUs').mockReturnValue(nowUs + ms * 1000);
  };
  const writers = async () => (await volumes.writers(volume)).map(({ address }) => address);
  const release = () => volumes.releaseWriters(volume);
  const detach = (id: string) => volumes.detach(volume, id);
  return { connect, restart, pass, setClockAhead, writers, release, detach };
}

/** Host b has just fenced host a. */
async function afterFence(options?: Parameters<typeof twoHosts>[0]) {
  const hosts = await twoHosts(options);
  const a = await hosts.connect('a');
  await a.write();
  const b = await hosts.connect('b');
  expect(await b.write()).toBe('applied');
  await hosts.pass(1);
  return { ...hosts, a, b };
}

test.each([
  [true, 'closed', []],
  [true, 'broken', ['a']],
  [true, 'interrupted', ['a']],
  [false, 'closed', []],
  [false, 'broken', []],
  [false, 'interrupted', ['a']],
] as const)('written: %s, and %s: the writers are %j', async (writes, how, expected) => {
  const { connect, restart, writers } = await twoHosts();
  const a = await connect('a');
  if (writes) await a.write();
  await a.end(how);
  await restart();
  expect(await writers()).toEqual(expected);
});

test("a reader at an idle writer's address does not end its record, and the writer does", async () => {
  const { connect, restart, writers } = await twoHosts();
  await (await connect('a')).write();
  await restart();
  await (await connect('a')).end('closed');
  expect(await writers()).toEqual(['a']);
  const [abandoned, back] = [await connect('a'), await connect('a')];
  for (const one of [abandoned, back]) await one.write();
  await back.end('closed');
  await abandoned.end('broken');
  expect(await writers()).toEqual([]);
});

test('a release spares a connected writer, and a detach does not', async () => {
  const { connect, writers, release, detach } = await twoHosts();
  const a = await connect('a');
  await a.write();
  expect(await release()).toEqual([]);
  await a.end('broken');
  expect(await writers()).toEqual(['a']);
  await detach('a');
  expect(await writers()).toEqual([]);
});

test.each([
  ['another export', {}, 'other-writer'],
  ['the same export of a mount', { sharesExport: true, prefix: 'mount-' }, 'other-writer'],
  ['the same export, as after a change of its address', { sharesExport: true }, 'applied'],
])('an idle writer returns after a write through %s', async (_what, options, outcome) => {
  const { connect, restart, writers } = await twoHosts(options);
  await (await connect('a')).write();
  await restart();
  const b = await connect('b');
  await b.write();
  await b.end('closed');
  await restart();
  expect(await writers()).toEqual([]);
  expect(await (await connect('a')).write()).toBe(outcome);
});

test.each([false, true])('the loser stays fenced (one export: %s)', async (sharesExport) => {
  const { connect, restart } = await afterFence({ sharesExport });
  for (let round = 0; round < 2; round++) {
    await restart();
    const [a, b, second] = [await connect('a'), await connect('b'), await connect('b')];
    for (const one of [b, a, b, second])
      expect(await one.write()).toBe(one === a ? 'other-writer' : 'applied');
  }
});

test.each([false, true])(
  'an idle writer keeps the volume (one export: %s)',
  async (sharesExport) => {
    const { connect, restart, release } = await afterFence({ sharesExport });
    await restart(7_200_000);
    const a = await connect('a');
    expect(await a.write()).toBe('other-writer');
    await a.end('broken');
    await release();
    expect(await (await connect('a')).write()).toBe('applied');
  },
);

test('the volume returns at once when the writer has stopped', async () => {
  const { a, b, connect } = await afterFence();
  expect(await a.write()).toBe('other-writer');
  for (const one of [a, b]) await one.end('closed');
  expect(await (await connect('a')).write()).toBe('applied');
});

test.each([
  ['left', false],
  ['left', true],
  ['died', false],
  ['died', true],
])('a guest migrates back to a host that had %s (one export: %s)', async (how, sharesExport) => {
  const { a, connect, restart, release } = await afterFence({ sharesExport });
  if (how === 'left') await a.end('closed');
  await restart();
  await (await connect('b')).write();
  if (how === 'died') await release();
  expect(await (await connect('a')).write()).toBe('applied');
});

test('a clock that jumps ahead does not end a fence', async () => {
  const { a, connect, restart, setClockAhead } = await afterFence();
  expect(await a.write()).toBe('other-writer');
  await a.end('closed');
  await restart();
  setClockAhead(7_200_000);
  expect(await (await connect('b')).write()).toBe('applied');
  expect(await (await connect('a')).write()).toBe('other-writer');
});

test('a fence that cannot be stored holds in memory, and fails no write', async () => {
  const { a, b } = await afterFence({ canStore: false });
  expect([await a.write(), await b.write()]).toEqual(['other-writer', 'applied']);
});

test.each([
  ['stopped a minute ago', 60_000, 'other-writer'],
  ['stopped two hours ago', 7_200_000, 'applied'],
  ['came back', 7_200_000, 'other-writer'],
])('a host whose refused client %s writes after a restart', async (how, downMs, outcome) => {
  const { a, connect, restart, pass } = await afterFence();
  expect(await a.write()).toBe('other-writer');
  await a.end('closed');
  await pass(3000);
  if (how === 'came back') expect(await (await connect('a')).write()).toBe('other-writer');
  await restart(downMs);
  await (await connect('b')).write();
  expect(await (await connect('a')).write()).toBe(outcome);
});
