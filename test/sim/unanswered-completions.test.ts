/** A completed upload's row reaches one device of three. It must not outlive its data. */
import { Buffer } from 'node:buffer';
import { beforeEach, expect, test, vi } from 'vitest';
import {
  defaultsOf,
  type Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
} from '#common';
import { createObjectService, type ObjectService, objectSettings, type UploadRef } from '#objects';
import { readAll } from '../../objects/object-service.contract.ts';
import { TestReplicas } from '../../quorum/testing/world.ts';

const usual = { ...defaultsOf(objectSettings), partBytesMin: 1 };
/** The only device that receives the unacknowledged write. */
const lone = 2;

let settings = usual;
let world: TestReplicas;
let at: UploadRef;
let etags: string[];
/** Runs before the next completion writes the object's row. */
let beforeWrite: (() => Promise<void>) | undefined;
let reachesOneDevice = false;

function away(...devices: number[]): void {
  for (const [index, { faults }] of world.devices.entries()) faults.down = devices.includes(index);
}

function front(skewUs = 0): ObjectService {
  const { tables, blobs } = world.cluster(skewUs);
  const update = tables.update.bind(tables);
  tables.update = async (ref, change, options) => {
    const [before, isLone] = [beforeWrite, reachesOneDevice];
    if (ref.table !== 'object' || options?.frees || before === undefined)
      return await update(ref, change, options);
    beforeWrite = undefined;
    reachesOneDevice = false;
    await before();
    // The others have promised, and then go away.
    const spies = [0, 1].map((at) => {
      const { service } = world.device(at);
      const accept = service.acceptRow.bind(service);
      return vi.spyOn(service, 'acceptRow').mockImplementation((write) => {
        if (isLone && write.key.table === ref.table && write.copied !== true) away(0, 1);
        return accept(write);
      });
    });
    return await update(ref, change, options).finally(() => {
      for (const spy of spies) spy.mockRestore();
      away(lone);
    });
  };
  const random = seededRandom(world.random.below(2 ** 32));
  const shared = {
    clock: world.clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings,
  };
  return createObjectService({ ...shared, tables, blobs });
}

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'fine',
    (error: Failure) => error.code,
  );

function complete(...numbers: number[]): Promise<string> {
  const parts = numbers.map((number) => ({ number, etag: etags[number - 1] ?? '' }));
  return codeOf(front().uploads.complete({ ...at, parts }));
}

async function completeAtOneDevice(numbers: number[], before = async () => {}): Promise<void> {
  beforeWrite = before;
  reachesOneDevice = true;
  expect(await world.run(complete(...numbers))).toBe('no-quorum');
}

/** What a read via the lone device returns after a garbage collection without that device. */
async function foundLater(): Promise<string> {
  await world.run(world.clock.sleep(3 * usual.blobDeleteDelayMs));
  away(0);
  const read = async () => (await readAll(await front().objects.get(at))).toString();
  return await world.run(read().catch((error: Failure) => error.code));
}

beforeEach(async () => {
  settings = usual;
  world = new TestReplicas();
  beforeWrite = undefined;
  const { containers, uploads } = front();
  const { container } = await world.run(containers.create({ account: 'a', name: 'box' }));
  const ref = { container, name: 'k' };
  at = { ...ref, uploadId: (await world.run(uploads.create(ref, {}))).uploadId };
  etags = [];
  for (const [index, text] of ['one', 'two'].entries()) {
    const part = { ...at, number: index + 1, body: Buffer.from(text) };
    etags.push((await world.run(uploads.putPart(part))).etag);
  }
  await completeAtOneDevice([1]);
  // Lets its claim expire.
  await world.run(world.clock.sleep(31_000));
});

/** Another API node finds the object of an earlier attempt and ends the upload. */
async function findEarlier(): Promise<void> {
  away(0);
  expect(await complete(1)).toBe('fine');
}

test('an aborted upload does not become an object, whatever the clock skew', async () => {
  expect(await world.run(codeOf(front(-3_600_000_000).uploads.abort(at)))).toBe('fine');
  expect(await foundLater()).toBe('object-missing');
});

test('a retry does not restore an object that was deleted meanwhile', async () => {
  await completeAtOneDevice([1], async () => {
    await findEarlier();
    await front().objects.delete(at);
    await world.clock.sleep(1000);
  });
  expect(await foundLater()).toBe('object-missing');
});

test('a retry with other parts does not replace the object once those parts are deleted', async () => {
  await completeAtOneDevice([1, 2], findEarlier);
  expect(await foundLater()).toBe('one');
});

test('a retry that is running when its data is due for deletion keeps the data', async () => {
  const { blobDeleteDelayMs } = settings;
  const deleteObject = async () => void (await front().objects.delete(at));
  // The deletion finds the first attempt's object, and queues its data for deletion.
  away(0);
  await world.run(front().objects.get(at).then(readAll).then(deleteObject));
  const dueMs = world.clock.monotonicMs() + blobDeleteDelayMs;
  await completeAtOneDevice([1]);
  await world.run(world.clock.sleep(dueMs - 5000 - world.clock.monotonicMs()));
  beforeWrite = async () => {
    await findEarlier();
    await deleteObject();
    away();
    await world.clock.sleep(10_000);
  };
  expect(await world.run(complete(1))).toBe('fine');
  expect(await foundLater()).toBe('one');
});

test('a retry keeps its data however short the deletion delay is', async () => {
  settings = { ...usual, blobDeleteDelayMs: 1000 };
  beforeWrite = async () => {
    await findEarlier();
    await front().objects.delete(at);
    away();
    await world.clock.sleep(20_000);
  };
  expect(await world.run(complete(1))).toBe('fine');
  expect(await foundLater()).toBe('one');
});

test('a conditional retry is not refused for the object of its own earlier attempt', async () => {
  // The earlier row surfaces only after the retry has looked for it.
  beforeWrite = async () => {
    away(0);
    await front().objects.get(at).then(readAll);
  };
  const request = { ...at, parts: [{ number: 1, etag: etags[0] ?? '' }] };
  const retry = front().uploads.complete({ ...request, conditions: { ifNoneMatch: ['*'] } });
  expect(await world.run(codeOf(retry))).toBe('fine');
});
