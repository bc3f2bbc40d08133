import { expect, test } from 'vitest';
import { buildRing, parseRingSpec } from '#ring';
import { isMisplaced, withNodeAddresses } from './node-addresses.ts';

const devices = [...'abc'].map((ip, id) => {
  return { id, ip, port: 8090, region: 1, zone: id, device: `d${id + 1}`, weight: 1 };
});
const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 3, overload: 0, devices }));
const at = (hosts: string) =>
  withNodeAddresses(
    ring,
    [...hosts].map((host, id) => ({ name: `n${id}`, host, port: 8090, devices: [id] })),
  );

test("the ring's devices get the addresses of their nodes", () => {
  expect(at('bax').devices.map((device) => device?.ip)).toEqual([...'bax']);
  expect(at('abc')).toBe(ring);
});

test('the ring stays as it is while two machines would count as one', () => {
  expect(at('bbc')).toBe(ring);
});

test('a ring is planned again for a wrong zone, but not for zones that stand for drives', () => {
  const own = [...devices, { ...devices[0], id: 3, zone: 3, device: 'd4' }];
  const { ring } = buildRing(parseRingSpec({ part_power: 2, replicas: 2, devices: own }));
  const nodesIn = (...zones: number[]) =>
    [[0, 3], [1], [2]].map((devices, at) => {
      return { name: `n${at}`, host: '', port: 8090, devices, region: 1, zone: zones[at] ?? 0 };
    });
  expect(isMisplaced(ring, nodesIn(0, 1, 2))).toBe(false);
  expect(isMisplaced(ring, nodesIn(0, 2, 1))).toBe(true);
});
