import { expect, test } from 'vitest';
import { buildRing, parseRingSpec } from '#ring';
import { withNodeAddresses } from './node-addresses.ts';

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
