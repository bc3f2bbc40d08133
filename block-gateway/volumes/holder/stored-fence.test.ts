/** A fence outlives the gateway that made it. */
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

/** Host b has just fenced host a. */
async function afterFence({ sharesExport = false, canStore = true } = {}) {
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
  const volumes = await start();
  if (!canStore)
    vi.spyOn(volumes.attachments, 'setFenced').mockRejectedValue(new Failure('busy', 'full', ''));
  const { id: volume } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 4096 });
  const nameOf = async (id: string) => (await volumes.attach({ volume, id })).exportName;
  const names = { a: await nameOf('a'), b: await nameOf(sharesExport ? 'a' : 'b') };
  let exports = volumeExports(volumes);
  const pass = (ms: number) => clock.advance(ms);
  const connect = async (address: 'a' | 'b') => {
    const options = { client: { local: false, tls: false, address }, contexts: [], cut: () => {} };
    const { device, release } = await exports.attach(names[address], options);
    const write = () =>
      device.write(0, Buffer.alloc(512), 0, 512).then(
        () => 'applied',
        ({ code }: Failure) => code,
      );
    return { write, release };
  };
  const restart = async (downMs = 0) => {
    await pass(3000);
    // The old gateway stops with its clock.
    const nowMs = clock.monotonicMs();
    clock = new VirtualClock();
    await pass(nowMs + downMs);
    exports = volumeExports(await start());
  };
  const a = await connect('a');
  await a.write();
  const b = await connect('b');
  expect(await b.write()).toBe('applied');
  await pass(1);
  const setClockAhead = (ms: number) => {
    const nowUs = clock.nowUs();
    vi.spyOn(clock, 'earliestUs').mockReturnValue(nowUs);
    vi.spyOn(clock, 'nowUs').mockReturnValue(nowUs + ms * 1000);
  };
  return { a, b, connect, restart, pass, setClockAhead };
}

test.each([false, true])('the loser stays fenced (one export: %s)', async (sharesExport) => {
  const { connect, restart } = await afterFence({ sharesExport });
  for (let round = 0; round < 2; round++) {
    await restart();
    const [a, b, second] = [await connect('a'), await connect('b'), await connect('b')];
    for (const one of [b, a, b, second])
      expect(await one.write()).toBe(one === a ? 'other-writer' : 'applied');
  }
});

test('after a clean stop, a loser that is back first waits for the writer', async () => {
  const { a, b, connect, restart, pass } = await afterFence();
  for (const one of [a, b]) one.release();
  await restart();
  const early = (await connect('a')).write();
  await pass(16_000);
  const writer = await connect('b');
  await pass(4000);
  expect([await early, await writer.write()]).toEqual(['other-writer', 'applied']);
});

test('the loser gets the volume for good if the writer stays away', async () => {
  const { connect, restart, pass } = await afterFence();
  await restart();
  const first = (await connect('a')).write();
  await pass(20_000);
  expect(await first).toBe('applied');
  await restart();
  expect(await (await connect('a')).write()).toBe('applied');
});

test('the volume returns at once when the writer has stopped', async () => {
  const { a, b, connect } = await afterFence();
  expect(await a.write()).toBe('other-writer');
  for (const one of [a, b]) one.release();
  expect(await (await connect('a')).write()).toBe('applied');
});

test.each(['left', 'died'])('a guest migrates back to a host that had %s', async (how) => {
  const { a, connect, restart, pass } = await afterFence();
  if (how === 'left') a.release();
  await restart();
  await (await connect('b')).write();
  if (how === 'died') await pass(300_000);
  expect(await (await connect('a')).write()).toBe('applied');
});

test('a clock that jumps ahead does not end a fence', async () => {
  const { a, connect, restart, setClockAhead } = await afterFence();
  expect(await a.write()).toBe('other-writer');
  a.release();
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
  a.release();
  await pass(3000);
  if (how === 'came back') expect(await (await connect('a')).write()).toBe('other-writer');
  await restart(downMs);
  await (await connect('b')).write();
  expect(await (await connect('a')).write()).toBe(outcome);
});
