/** What the driver decides without a cloud. */
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { parseParameters, sizeGibFor } from './controller/parameters.ts';
import { isNodeId, nodeIdOf } from './node-id.ts';
import { oneAtATime } from './one-at-a-time.ts';

const gib = 2 ** 30;

test('a size is rounded up to whole GiB, within its limit', () => {
  expect(sizeGibFor(null, 1)).toBe(1);
  expect(sizeGibFor({ requiredBytes: gib + 1, limitBytes: 0 }, 1)).toBe(2);
  expect(sizeGibFor({ requiredBytes: 1, limitBytes: 5 * gib }, 5)).toBe(5);
  const tooSmall = { requiredBytes: 1, limitBytes: gib - 1 };
  expect(() => sizeGibFor(tooSmall, 1)).toThrow(withCode('out-of-range'));
});

test("a class's parameters are understood or refused", () => {
  const claim = { 'csi.storage.k8s.io/pvc/name': 'db', 'csi.storage.k8s.io/pvc/namespace': 'shop' };
  expect(parseParameters({ ...claim, bytesPerSecond: '1Mi' })).toMatchObject({
    isEncrypted: false,
    limits: { 'pileus:bytes-per-second': '1048576' },
    description: 'Claim shop/db',
  });
  const wrong = { encrypted: 'yes', encrypt: 'true', iops: '1.000', bytesPerSecond: '0' };
  for (const [name, value] of Object.entries(wrong))
    expect(() => parseParameters({ [name]: value })).toThrow(withCode('bad-request', name));
});

test('nodes with long or similar names have exports of their own', () => {
  const ids = ['a.b', 'a-b', 'n'.repeat(253), 'n'.repeat(252)].map(nodeIdOf);
  expect(new Set(ids).size).toBe(4);
  expect(ids.filter((id) => !isNodeId(id) || id.length > 64)).toEqual([]);
  expect(isNodeId('mount-web1')).toBe(false);
});

test('a second call for a volume is refused until the first has ended', async () => {
  const alone = oneAtATime(() => 'the cloud is full');
  const first = Promise.withResolvers<number>();
  const running = alone('a', () => first.promise);
  await expect(alone('a', async () => 2)).rejects.toThrow(withCode('call-running', 'is full'));
  expect(await alone('b', async () => 3)).toBe(3);
  first.resolve(1);
  expect([await running, await alone('a', async () => 4)]).toEqual([1, 4]);
});
