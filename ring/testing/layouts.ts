/** Clusters for tests, in which each machine is a zone. */
import { buildClusterRing } from '../cluster-ring.ts';
import { growRing } from '../growth.ts';
import type { Ring } from '../placement.ts';
import { parseRingSpec } from '../spec.ts';

/** The weights of each machine's disks. A removed disk is undefined. */
export type Layout = readonly (readonly (number | undefined)[])[];

export function specOf(layout: Layout, partPower = 10) {
  const devices = layout
    .flatMap((disks, machine) => disks.map((weight) => ({ weight, zone: machine + 1 })))
    .map((disk, id) => ({ ...disk, id, ip: `10.0.0.${disk.zone}`, port: 1, device: `d${id}` }))
    .filter(({ weight }) => weight !== undefined);
  return parseRingSpec({ part_power: partPower, replicas: 3, overload: 10, devices });
}

export const grow = (old: Ring, layout: Layout, widths = [6, 11]) =>
  growRing({ spec: specOf(layout, old.partPower), old, growth: { widths } }, (spec, base) =>
    buildClusterRing(spec, base, { majorityOn: '10.0.0.1:1' }),
  );
export const equal = (machines: number, disks: number): Layout =>
  Array.from({ length: machines }, () => Array.from({ length: disks }, () => 100));
export const partitionsOf = (ring: Ring) =>
  Array.from({ length: ring.partitionCount }, (_, at) => at);
