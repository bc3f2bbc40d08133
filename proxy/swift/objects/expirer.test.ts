import { expect, test, vi } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService, objectSettings } from '#objects';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { readNote } from '../notes.ts';
import { Expirer, queueExpiry } from './expirer.ts';

test('a round resumes after a restart, and empty hours are stored once a day', async () => {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const parts = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const cluster = createMemoryCluster(random, clock);
  const objects = createObjectService({
    ...cluster,
    ...parts,
    settings: defaultsOf(objectSettings),
  });
  const { container } = await objects.containers.create({ account: 'a', name: 'c' });
  const hour = Math.floor(clock.nowUs() / 3_600_000_000) + 1;
  const add = async (object: string, deleteAtS: number) => {
    await queueExpiry({ objects, clock }, { account: 'a', container: 'c', object }, deleteAtS, {
      frees: false,
    });
    await objects.objects.put({ container, name: object, body: Buffer.alloc(1), deleteAtS });
  };
  // A page of notes that are not due comes first.
  for (let at = 0; at < 1_000; at++) await add(`later ${at}`, hour * 3_600 + 3_000);
  await add('soon', hour * 3_600 + 1);
  await clock.advance(hour * 3_600_000 + 10_000 - clock.nowUs() / 1_000);
  const start = () => new Expirer({ ...parts, objects });
  const count = async () => (await objects.containers.usage(container)).objects;

  const first = start();
  while (!first.progress()?.done) await first.step();
  expect(first.progress()).toMatchObject({ done: 1_000, total: 1_001 });
  expect(await start().step()).toBe('idle');
  expect(await count()).toBe(1_000);

  await clock.advance(3_600_000);
  const last = start();
  while ((await last.step()) === 'busy');
  expect(await count()).toBe(0);
  expect(await readNote(objects, 'expirer', 'hour')).toBe(String(hour + 1));

  const stored = new Set<string | undefined>();
  for (let hours = 0; hours < 50; hours++) {
    await clock.advance(3_600_000);
    while ((await last.step()) === 'busy');
    stored.add(await readNote(objects, 'expirer', 'hour'));
  }
  expect([...stored]).toEqual([1, 25, 49].map((later) => String(hour + later)));
});

async function idleExpirer(holdsExpiry = () => false) {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const parts = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const settings = defaultsOf(objectSettings);
  const objects = createObjectService({
    ...createMemoryCluster(random, clock),
    ...parts,
    settings,
    holdsExpiry,
  });
  const expirer = new Expirer({ ...parts, objects });
  const runRound = async () => {
    while ((await expirer.step()) === 'busy');
  };
  await runRound();
  return { clock, objects, runRound };
}

test('an empty hour is listed once', async () => {
  const { clock, objects, runRound } = await idleExpirer();
  const list = vi.spyOn(objects.records, 'list');
  await clock.advance(48 * 3_600_000);
  await runRound();
  expect(list).toHaveBeenCalledTimes(49);
});

test('an hour that ends during its listing is listed again', async () => {
  const { clock, objects, runRound } = await idleExpirer();
  const { container } = await objects.containers.create({ account: 'a', name: 'c' });
  const { list } = objects.records;
  vi.spyOn(objects.records, 'list').mockImplementationOnce(async (...request) => {
    const page = await list(...request);
    const deleteAtS = clock.nowUs() / 1_000_000 + 1;
    const address = { account: 'a', container: 'c', object: 'late' };
    await queueExpiry({ objects, clock }, address, deleteAtS, { frees: false });
    await objects.objects.put({ container, name: 'late', body: Buffer.alloc(1), deleteAtS });
    await clock.advance(3_600_000);
    return page;
  });
  await runRound();
  await runRound();
  expect((await objects.containers.usage(container)).objects).toBe(0);
});

test('what became due during a hold is deleted after it', async () => {
  let isHeld = true;
  const { clock, objects, runRound } = await idleExpirer(() => isHeld);
  const { container } = await objects.containers.create({ account: 'a', name: 'c' });
  const deleteAtS = clock.nowUs() / 1_000_000 + 1;
  await queueExpiry({ objects, clock }, { account: 'a', container: 'c', object: 'o' }, deleteAtS, {
    frees: false,
  });
  await objects.objects.put({ container, name: 'o', body: Buffer.alloc(1), deleteAtS });
  await clock.advance(48 * 3_600_000);
  for (const left of [1, 0]) {
    await runRound();
    expect((await objects.containers.usage(container)).objects).toBe(left);
    isHeld = false;
  }
});
