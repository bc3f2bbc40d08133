import { describe, expect, it } from 'vitest';
import { withCode } from '#common/testing/failures';
import { KeyHasher } from '../key-hash.ts';
import { salt, TestReplicas } from '../testing/world.ts';
import { recordKey } from './journal-records.ts';

const journal = '0123456789abcdef0123456789abcdef';
const writer = { scope: 'volume', epoch: 1 };
const reader = { scope: 'volume', epoch: 2 };

function start() {
  const world = new TestReplicas({ devices: 6 });
  const { blobs } = world.cluster();
  const { fenced } = blobs;
  return {
    world,
    blobs,
    append: (index: number, text = `record ${index}`) =>
      world.run(fenced.append(journal, index, Buffer.from(text), writer)),
    read: async () => (await world.run(fenced.readJournal(journal, reader))).records.map(String),
    down: (...devices: number[]) => {
      for (const [at, { faults }] of world.devices.entries()) faults.down = devices.includes(at);
    },
    copies: () =>
      Promise.all(world.devices.map(async ({ memory }) => (await memory.status()).blobs)),
  };
}

it('a journal leaves three quarters of the reserve of full devices', async () => {
  const { world, append } = start();
  for (const { memory } of world.devices) memory.setState('full', 8000);
  await append(0, 'a'.repeat(1500));
  await expect(append(1, 'b'.repeat(1500))).rejects.toThrow(withCode('device-full'));
});

it.each([
  { full: [1, 2], code: 'device-full' },
  { full: [1], code: 'no-quorum' },
])('with one device down and $full full, a fenced write fails as $code', async ({ full, code }) => {
  const world = new TestReplicas({ devices: 3 });
  const { blobs } = world.cluster();
  world.device(0).faults.down = true;
  for (const device of full) world.device(device).memory.setState('full');
  const options = { fence: writer, lengthHint: 7 };
  await expect(world.run(blobs.put([Buffer.from('segment')], options))).rejects.toThrow(
    withCode(code),
  );
  await expect(world.run(blobs.open(options))).rejects.toThrow(withCode(code));
});

describe('looking up a fenced blob', () => {
  it.each(['down', 'hanging'] as const)('ignores a machine that is %s', async (fault) => {
    const { world, blobs } = start();
    const { id } = await blobs.put([Buffer.from('segment')], { fence: writer });
    for (const device of [2, 5]) world.device(device).faults[fault] = true;
    expect(await world.run(blobs.fenced.exists(id))).toBe(true);
    expect(await world.run(blobs.fenced.exists(journal))).toBe(false);
    expect(world.clock.monotonicMs()).toBeLessThan(1500);
  });

  it('fails without a majority', async () => {
    const { world, blobs, down } = start();
    down(0, 1);
    await expect(world.run(blobs.fenced.exists(journal))).rejects.toThrow(withCode('no-quorum'));
  });
});

describe('a journal', () => {
  it('appends with one request to each primary', async () => {
    const { world, append } = start();
    await append(0);
    const one = [['putBlob', 1]];
    expect(world.devices.map(({ calls }) => [...calls])).toEqual([one, one, one, [], [], []]);
  });

  it('sends a burst to the slowest replica in one batch', async () => {
    const { world, append, copies } = start();
    for (let index = 0; index < 5; index++) await append(index);
    expect(await copies()).toEqual([5, 5, 1, 0, 0, 0]);
    await world.run(world.clock.sleep(21));
    expect(await copies()).toEqual([5, 5, 5, 0, 0, 0]);
  });

  it('keeps the slowest replica within 100 ms of a steady writer', async () => {
    const { world, append, copies } = start();
    const lags: number[] = [];
    for (let index = 0; index < 60; index++) {
      await append(index);
      await world.run(world.clock.sleep(5));
      lags.push(index + 1 - Math.min(...(await copies()).slice(0, 3)));
    }
    expect(Math.max(...lags)).toBeGreaterThan(15);
    expect(Math.max(...lags)).toBeLessThanOrEqual(20);
  });

  it.each([
    ['down', 0],
    ['hanging', 10],
  ] as const)('replaces a fast replica that is %s within %i ms', async (fault, ms) => {
    const { world, append } = start();
    await append(0);
    world.device(0).faults[fault] = true;
    for (let index = 1; index < 5; index++) await append(index);
    expect(world.clock.monotonicMs()).toBeLessThanOrEqual(ms);
  });

  it('has the layout of its format page', () => {
    const id = '8123456789abcdef012345678900001b';
    expect(recordKey({ id: journal, hash: 7 }, 26)).toEqual({ id, hash: 7 });
    const sliced = { id: `${journal.slice(0, 24)}511ced06`, hash: 7 };
    expect(recordKey(sliced, 26).id).toBe('8123456789abcdef0100001b511ced06');
  });

  it('joins records of different majorities, and ends at the first gap', async () => {
    const { append, read, down } = start();
    for (const index of [0, 1, 2, 4]) {
      down(index % 3);
      await append(index);
    }
    expect(await read()).toEqual(['record 0', 'record 1', 'record 2']);
  });

  it('reads a large record past corrupt replicas', async () => {
    const { world, append, read } = start();
    const text = 'abcdefg'.repeat(400_000);
    await append(0, text);
    const key = recordKey({ id: journal, hash: new KeyHasher(salt).ofBlob(journal) }, 0);
    for (const device of [0, 1]) world.device(device).memory.damageBlob(key);
    expect((await read())[0] === text).toBe(true);
  });

  it('fences each device that a reader relies on', async () => {
    const { world, blobs, read, down } = start();
    down(2);
    await world.run(blobs.raiseFence(reader));
    down(0);
    expect(await read()).toEqual([]);
    expect(await world.device(2).memory.raiseFence(writer)).toBe(reader.epoch);
  });

  it('is trimmed without the blob that names it', async () => {
    const { world, blobs, append, read } = start();
    await append(0);
    await blobs.put([Buffer.from('segment')], { id: journal, fence: writer });
    await world.run(blobs.fenced.trim(journal));
    expect(await read()).toEqual([]);
    expect(String(await blobs.read(journal, 0, 7))).toBe('segment');
  });

  it('is trimmed on a device that was down, when that returns', async () => {
    const { world, blobs, append, down, copies } = start();
    for (let index = 0; index < 200; index++) await append(index);
    await world.run(world.clock.sleep(21));
    down(1);
    await world.run(blobs.fenced.trim(journal));
    await world.run(world.clock.sleep(25_000));
    expect(await copies()).toEqual([0, 200, 0, 0, 0, 0]);
    down();
    await world.run(world.clock.sleep(25_000));
    expect(await copies()).toEqual([0, 0, 0, 0, 0, 0]);
  });
});
