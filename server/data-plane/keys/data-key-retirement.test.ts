import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService, objectSettings } from '#objects';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { DataKeyRetirement } from './data-key-retirement.ts';

test('a key with a version that cannot be decrypted delays no other retirement', async () => {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const cluster = createMemoryCluster(random, clock);
  const open = (fill: number) => {
    const parts = {
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings: defaultsOf(objectSettings),
    };
    const service = createObjectService({ ...cluster, ...parts, secret: Buffer.alloc(32, fill) });
    onTestFinished(() => service.close());
    return service;
  };
  await open(1).keys.rotate('a');
  const objects = open(2);
  for (const key of ['a', 'b', 'b']) await objects.keys.rotate(key);
  await clock.advance(60_000);
  const verifier = { async *partitionKeys() {} };
  const retirement = new DataKeyRetirement({ objects, verifier });
  const calls = retirement.calls(() => undefined);
  for (const key of ['a', 'b']) await calls['key-retire']({ key }, () => {});

  await expect(retirement.step()).rejects.toThrow(withCode('encryption-key-missing'));
  await retirement.step();
  expect(await calls['key-show']({ key: 'b' }, () => {})).toMatchObject([{ state: 'retired' }, {}]);
  await expect(retirement.step()).rejects.toThrow(withCode('encryption-key-missing'));
  expect(await calls['key-show']({ key: 'a' }, () => {})).toMatchObject([
    { state: 'retiring' },
    {},
  ]);

  const failure = async () => (await calls['key-show']({ key: 'a' }, () => {}))[0]?.failure;
  expect(await failure()).toBeUndefined();
  const [third] = await Promise.allSettled([retirement.step()]);
  const { kind, message } = third.status === 'rejected' ? third.reason : expect.unreachable();
  expect(await failure()).toEqual({ kind, message: expect.stringContaining(message) });
  await calls['key-retire']({ key: 'a' }, () => {});
  expect(await failure()).toBeUndefined();
});
