import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { buildRing, parseRingSpec } from '#ring';
import { createMemoryDevice } from '#storage-node';
import { RingQuorums } from './ring-quorums.ts';

function ringOf(replicas: number, count: number) {
  const place = { region: 1, ip: '127.0.0.1', port: 6200, weight: 100 };
  const devices = Array.from({ length: count }, (_, id) => ({
    ...place,
    id,
    zone: id + 1,
    device: `d${id + 1}`,
  }));
  return buildRing(parseRingSpec({ part_power: 6, replicas, overload: 0, devices })).ring;
}

test.each([
  [1, [], false],
  [2, [], false],
  [3, [], true],
  [3, [1, 2], false],
  [5, [1], true],
  [5, [1, 2], false],
])('with %i replicas and without %j, a device can be spared: %s', (replicas, lost, expected) => {
  const ring = ringOf(replicas, 5);
  expect(new RingQuorums(() => ring, new VirtualClock()).survive([0], lost)).toBe(expected);
});

test('a device is unusable when it is closed, or has stopped answering', async () => {
  const clock = new VirtualClock();
  const quorums = new RingQuorums(() => undefined, clock);
  expect([quorums.survive([0], []), quorums.findUnusable()]).toEqual([false, undefined]);
  const [good, closed, silent] = [createMemoryDevice(), createMemoryDevice(), createMemoryDevice()];
  quorums.cluster = { view: ringOf(3, 3), devices: new Map([good, closed, silent].entries()) };
  const after = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      quorums.findUnusable();
      await clock.advance(1000);
    }
    return quorums.findUnusable();
  };
  expect(await after(0)).toBeUndefined();
  expect(await after(1)).toEqual([]);
  closed.status = () => Promise.reject(new Error('closed'));
  silent.status = () => new Promise(() => {});
  expect(await after(4)).toEqual([1, 2]);
});
