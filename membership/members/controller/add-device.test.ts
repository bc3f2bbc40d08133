import { expect, test } from 'vitest';
import { buildRing, parseRingSpec, type RingDevice } from '#ring';
import { isNewDevice } from '../../ring/new-devices.ts';
import { addDeviceCalls } from './add-device.ts';

type Calls = { add(name: string, request: object, open: () => Promise<[]>): Promise<number> };

test.each([
  ['enters the ring if the member is alone', 1, false, true],
  ['is left to the reconciler during a join', 2, false, false],
  ['is left to the reconciler if the ring lacks devices', 1, true, false],
])("an unplaced member's new disk %s", async (_, length, isBlocked, isInRing) => {
  const place = { zone: 1, region: 1 };
  const devices = [{ ...place, id: 0, ip: 'm1', port: 1, device: 'd1', weight: 1 }];
  const map = { ring: buildRing(parseRingSpec({ part_power: 2, replicas: 1, devices })).ring };
  const member = { ...place, name: 'm1', host: 'm1', portBase: 8080, state: 'active' };
  const offered = Promise.withResolvers<Calls>();
  const core = {
    record: { value: { members: [{ ...member, devices, isPlaced: false }] } },
    membership: { map },
    mesh: { offer: (_: string, calls: Calls) => offered.resolve(calls), list: () => ({ length }) },
    commit: async () => {},
    closing: new AbortController(),
  };
  const lock = { within: (work: () => unknown) => work() };
  const reconciler = { isBlocked, lock, updateMap: async () => {} };
  const added: RingDevice[] = [];
  const change = { addDevices: async (some: RingDevice[]) => added.push(...some) };
  const data = { change, deviceIds: { allocate: () => [1] } };
  addDeviceCalls({ core, reconciler, data } as never);
  await (await offered.promise).add('m1', {}, async () => []);
  expect(isNewDevice(added[0])).toBe(isInRing);
});
