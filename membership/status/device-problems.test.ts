/** A remedy that can lose data comes last, and only where no other can work. */
import { expect, test } from 'vitest';
import { buildRing, parseRingSpec } from '#ring';
import type { DeviceCondition, RingDeviceStatus } from './cloud-status.ts';
import { deviceProblems } from './device-problems.ts';
import { damageOf, findLosslessRemedy, judgeLoss, recoveryRemedy } from './loss-verdict.ts';

/** The commands that `status` advises for d1, with one replica on each device. */
function advisedFor(...conditions: DeviceCondition[]): string[] {
  const place = { region: 1, ip: '127.0.0.1', port: 6200, weight: 100 };
  const specs = conditions.map((_, id) => ({ ...place, id, zone: id, device: `d${id + 1}` }));
  const replicas = conditions.length;
  const { ring } = buildRing(parseRingSpec({ part_power: 4, replicas, devices: specs }));
  const devices = conditions.map((condition, id) => {
    const state = condition === 'ok' || condition === 'read-only' ? condition : 'failed';
    return { name: `d${id + 1}`, node: 'controller', condition, state } as RingDeviceStatus;
  });
  const damage = damageOf(new Map(devices.entries()), []);
  const { needsRecovery } = judgeLoss(ring, damage);
  const lossless = needsRecovery ? findLosslessRemedy(ring, damage, devices) : undefined;
  const [problem] = deviceProblems(devices, {
    machines: [],
    replicas,
    blockedRefills: [],
    recovery: needsRecovery ? (lossless ?? recoveryRemedy([])) : undefined,
    isRecoveryLossless: lossless !== undefined,
    isRepairEnabled: true,
    suspended: new Set(),
  });
  return problem?.text.match(/(?<=`pileus )(disk \w+|ring apply --\w+|recover)/g) ?? [];
}

test.each<[DeviceCondition[], string[]]>([
  [
    ['failed', 'ok', 'ok'],
    ['disk start', 'disk replace'],
  ],
  [
    ['failed', 'failed', 'ok'],
    ['disk start', 'recover'],
  ],
  [['failed', 'opening', 'ok'], ['disk start']],
  [['failed', 'rebuilding-index', 'ok'], ['disk start']],
  [['stopped', 'failed', 'ok'], ['disk start']],
  [['stopped'], ['disk start']],
  [['read-only'], ['disk start', 'ring apply --drain']],
  [['read-only', 'failed', 'failed'], ['disk start']],
  [['slow', 'failed', 'ok'], []],
])('devices that are %j get the remedies %j', (conditions, commands) => {
  expect(advisedFor(...conditions)).toEqual(commands);
});

test('a single machine is not healthy while a device catches up', () => {
  const device = { name: 'd1', node: 'm1', condition: 'catching-up', state: 'ok' };
  const around = { machines: [{ name: 'm1' }], suspended: new Set() };
  expect(deviceProblems([device as RingDeviceStatus], around as never)).toMatchObject([
    { text: expect.stringContaining('d1 is catching up'), isTolerated: true },
  ]);
});
