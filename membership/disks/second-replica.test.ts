import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { buildRing, parseRingSpec } from '#ring';
import { beginsInDataFolder } from './second-replica.ts';

/** Each zone is a drive, and has the same weight. */
function ringOf(replicas: number, zones: readonly number[]) {
  const devices = zones.map((zone, id) => ({
    ...{ id, zone, region: 1, ip: '127.0.0.1', port: 1, device: `d${id + 1}` },
    weight: 1 / zones.filter((one) => one === zone).length,
  }));
  return buildRing(parseRingSpec({ part_power: 4, replicas, overload: 10, devices })).ring;
}

test('the folders that held one of two replicas return to the data folder', () => {
  expect(beginsInDataFolder(ringOf(2, [1, 1, 2]), [0, 1])).toBe(true);
});

test('a disk that held one of two replicas is asked for, since it may have been left out', () => {
  expect(() => beginsInDataFolder(ringOf(2, [1, 1, 2]), [2])).toThrow(
    withCode('too-few-devices', 'Without d3'),
  );
});

test('devices stay missing if a quorum is left, or if they alone may have had a write', () => {
  expect(beginsInDataFolder(ringOf(3, [1, 1, 2, 3]), [0, 1])).toBe(false);
  expect(beginsInDataFolder(ringOf(1, [1, 1, 2]), [0, 1])).toBe(false);
});
