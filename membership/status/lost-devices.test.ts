import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { buildRing, parseRingSpec } from '#ring';
import type { RingDeviceStatus } from './cloud-status.ts';
import { checkMayReplace, checkMayStopDevice, findLostDevices, planLoss } from './lost-devices.ts';

const lines = {
  ok: { state: 'ok' },
  behind: { state: 'ok', catchingUp: true },
  failed: { state: 'failed' },
  refilling: { state: 'ok', refilled: { done: 0, partitions: 16 } },
  rolledBack: { state: 'ok', refilled: { done: 0, partitions: 16, rolledBack: true } },
} as const;

function ringOf(states: readonly (keyof typeof lines)[], replicas = 3) {
  const specs = states.map((_, id) => ({
    id,
    region: 1,
    zone: id,
    ip: '127.0.0.1',
    port: 6200,
    device: `d${id + 1}`,
    weight: 100,
  }));
  const { ring } = buildRing(parseRingSpec({ part_power: 4, replicas, devices: specs }));
  const devices = states.map(
    (state, id) => ({ name: `d${id + 1}`, ...lines[state] }) as RingDeviceStatus,
  );
  return { view: ring, devices: new Map(devices.entries()) };
}

test('devices are lost only when they formed a majority together', () => {
  expect(findLostDevices(ringOf(['refilling', 'failed', 'ok']))).toEqual([]);
  expect(findLostDevices(ringOf(['refilling', 'refilling', 'ok']))).toEqual(['d1', 'd2']);
  expect(findLostDevices(ringOf(['refilling', 'refilling', 'ok', 'ok'], 4))).toEqual([]);
});

test('the report counts the partitions without any replica, and names the lost codes', () => {
  const codes = [
    { k: 3, m: 1 },
    { k: 2, m: 2 },
  ];
  const two = ringOf(['refilling', 'refilling', 'ok', 'ok']);
  expect(planLoss(two, ['d2', 'd1'], codes)).toEqual({
    devices: ['d1', 'd2'],
    partitions: 16,
    partitionsAtRisk: 8,
    partitionsLost: 0,
    erasureCodes: ['3+1'],
  });
  const three = ringOf(['refilling', 'refilling', 'refilling', 'ok']);
  expect(planLoss(three, ['d1', 'd2', 'd3'], [])).toMatchObject({ partitionsLost: 4 });
});

test.each([
  [['failed', 'failed', 'ok'], ['d1', 'd2'], 'its data may still come back'],
  [['refilling', 'ok', 'ok'], ['d1'], 'can be refilled from the other replicas'],
  [['refilling', 'refilling', 'ok'], ['d1', 'd2', 'd3'], 'd3 has its data'],
  [['refilling', 'refilling', 'ok'], ['d1'], 'pileus disk accept-loss d1 d2'],
  [['refilling', 'refilling', 'failed'], ['d1', 'd2'], 'the last replica of some data: d3'],
  [['refilling', 'refilling', 'ok'], ['d9'], 'There is no device d9'],
] as const)('with devices %j the loss of %j is refused', (states, names, reason) => {
  expect(() => planLoss(ringOf(states), names, [])).toThrow(
    withCode(['loss-not-certain', 'no-such-device'], reason),
  );
});

test('a disk is replaced only while the others are certain to hold its writes', () => {
  expect(() => checkMayReplace(ringOf(['failed', 'ok', 'ok']), 'd1')).not.toThrow();
  expect(() => checkMayReplace(ringOf(['refilling', 'failed', 'ok']), 'd1')).not.toThrow();
  expect(() => checkMayReplace(ringOf(['failed', 'failed', 'ok']), 'd1')).toThrow(
    withCode('device-needed', 'Bring back d2'),
  );
  expect(() => checkMayReplace(ringOf(['ok', 'refilling', 'ok']), 'd1')).toThrow(
    withCode('device-needed', '--force'),
  );
  expect(() => checkMayReplace(ringOf(['ok', 'ok'], 1), 'd1')).toThrow(
    withCode('device-needed', '--drain d1'),
  );
});

test('a refilling disk is not replaced while no other replica is in service', () => {
  expect(() => checkMayReplace(ringOf(['refilling', 'failed', 'failed']), 'd1')).toThrow(
    withCode('device-needed', 'Bring back d2, d3'),
  );
});

test('a rolled-back disk is not replaced while it has the last replica', () => {
  expect(() => checkMayReplace(ringOf(['rolledBack', 'ok', 'ok']), 'd1')).not.toThrow();
  expect(() => checkMayReplace(ringOf(['rolledBack', 'failed', 'failed']), 'd1')).toThrow(
    withCode('device-needed', 'Bring back d2, d3'),
  );
});

test.each(['failed', 'behind'] as const)('fragments are needed beside a disk that is %s', (is) => {
  const ring = ringOf(['ok', is, 'ok', 'ok', 'ok'], 5);
  expect(() => checkMayReplace(ring, 'd1', [{ k: 3, m: 2 }])).not.toThrow();
  expect(() => checkMayReplace(ring, 'd1', [{ k: 4, m: 1 }])).toThrow(
    withCode('device-needed', is === 'failed' ? /4\+1 .* Bring back d2/ : /4\+1 .* Wait for d2/),
  );
});

test('a device is stopped only if no partition loses its quorum', () => {
  expect(() => checkMayStopDevice(ringOf(['failed', 'failed', 'ok']), 'd1')).not.toThrow();
  expect(() => checkMayStopDevice(ringOf(['ok', 'failed', 'ok']), 'd1')).toThrow(
    withCode('device-needed', 'no quorum'),
  );
});
