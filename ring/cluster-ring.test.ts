// @slow
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { buildRing } from './builder.ts';
import { buildClusterRing } from './cluster-ring.ts';
import { parseDevice, type RingDevice } from './device.ts';
import { machineOf } from './machines.ts';
import type { Ring } from './placement.ts';
import type { RingSpec } from './spec.ts';
import { anyWeight, partitionsOf } from './testing.ts';
import { nextWave } from './waves.ts';

interface TestMachine {
  readonly region: number;
  /** Without it, each device is a zone, as on a cloud's first machine. */
  readonly zone?: number | undefined;
  readonly weights: readonly number[];
}

function specOf(machines: readonly TestMachine[], overload = 0): RingSpec {
  const devices = machines
    .flatMap(({ region, zone, weights }, port) =>
      weights.map((weight, at) => ({ region, zone: zone ?? at, ip: 'host', port, weight })),
    )
    .map((device, id) => parseDevice({ ...device, id, device: `d${id}` }, 'device'));
  return { partPower: 5, replicas: 3, overload, minPartHours: 0, seed: 0, devices };
}

const anyMachines = fc.array(
  fc.record({
    region: fc.integer({ min: 1, max: 4 }),
    zone: fc.option(fc.integer({ min: 1, max: 3 }), { nil: undefined }),
    weights: fc.array(anyWeight, { minLength: 1, maxLength: 4 }),
  }),
  { minLength: 3, maxLength: 6 },
);

const regionOf = ({ region }: RingDevice) => region;
const fewest = (ring: Ring, domainOf: (device: RingDevice) => unknown) =>
  Math.min(...partitionsOf(ring).map((one) => new Set(ring.primaries(one).map(domainOf)).size));

test('replicas are on three machines and in all regions, whatever the weights and the old ring', () => {
  fc.assert(
    fc.property(anyMachines, fc.constantFrom(0, 0.1, 10), (machines, overload) => {
      const spec = specOf(machines, overload);
      const regions = Math.min(3, new Set(spec.devices.map(regionOf)).size);
      const alone = specOf([{ region: 1, weights: [1, 1, 1] }]);
      for (const old of [undefined, buildRing(alone).ring, buildRing(specOf(machines)).ring]) {
        const ring = buildClusterRing(spec, old);
        expect([fewest(ring, machineOf), fewest(ring, regionOf)]).toEqual([3, regions]);
        expect(ring.devices).toEqual(spec.devices);
        expect(buildClusterRing(spec, ring).rows).toEqual(ring.rows);
      }
    }),
  );
});

test('no wave between two dispersed rings crowds a machine or a region', () => {
  fc.assert(
    fc.property(anyMachines, (machines) => {
      const spec = specOf(machines);
      const target = buildClusterRing({ ...spec, seed: 7 });
      const regions = fewest(target, regionOf);
      let ring: Ring | undefined = buildClusterRing(spec);
      for (; ring !== undefined; ring = nextWave(ring, target, { partitionsMax: 16 }))
        expect([fewest(ring, machineOf), fewest(ring, regionOf)]).toEqual([3, regions]);
    }),
  );
});

test('a spare holds one replica of every partition, however large it is', () => {
  const first = { region: 1, weights: [1, 1, 1, 1] };
  const spec = specOf([first, { region: 1, zone: 2, weights: [900, 900] }]);
  const ring = buildClusterRing(spec, buildClusterRing(specOf([first])), { majorityOn: 'host:0' });
  for (const partition of partitionsOf(ring))
    expect(ring.primaries(partition).map(machineOf).sort()).toEqual(['host:0', 'host:0', 'host:1']);
});

test('the ring of a single machine follows the weights', () => {
  const spec = specOf([{ region: 1, weights: [1, 2, 3, 4] }]);
  expect(buildClusterRing(spec).rows).toEqual(buildRing(spec).ring.rows);
});

test('one change of a single machine moves all replicas that its weights ask for', () => {
  const old = buildClusterRing(specOf([{ region: 1, weights: [1, 1, 1] }]));
  const ring = buildClusterRing(specOf([{ region: 1, weights: [1, 1, 1, 15, 15, 15] }]), old);
  const slots = ring.rows.flatMap((row) => [...row]);
  const counts = ring.devices.map((_, id) => slots.filter((one) => one === id).length);
  expect(counts).toEqual([2, 2, 2, 30, 30, 30]);
  expect(ring.version).toBe(2);
});
