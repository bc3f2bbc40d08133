/**
 * The failure domains as a tree in arrays: root, regions, zones, nodes, devices.
 *
 * Domains are numbered breadth first, so siblings are adjacent and a parent has a smaller number
 * than its children. A pass up or down the tree is therefore a plain loop.
 */
import type { RingDevice } from './device.ts';

/** The levels below the root: region, zone, node, device. */
export const depthMax = 4;

export interface Tree {
  readonly domains: number;
  readonly parent: Int32Array;
  readonly depth: Uint8Array;
  /** The children of domain d are firstChild[d] up to, not including, firstChild[d + 1]. */
  readonly firstChild: Int32Array;
  /** The device id of a leaf, -1 elsewhere. */
  readonly deviceAt: Int32Array;
  /** pathOf[id * depthMax + k] is the k-th domain on the path to device `id`, or -1. */
  readonly pathOf: Int32Array;
  readonly weight: Float64Array;
  /** The number of devices of positive weight in each domain. */
  readonly weighted: Int32Array;
}

interface Branch {
  readonly parent: number;
  readonly devices: RingDevice[];
}

export function buildTree(devices: readonly RingDevice[]): Tree {
  const levels: Branch[][] = [[{ parent: -1, devices: [...devices] }]];
  let total = 1;
  let levelStart = 0;
  for (let depth = 1; depth <= depthMax; depth++) {
    const above = levels[depth - 1] ?? [];
    const level = above.flatMap((branch, index) => split(branch, depth, levelStart + index));
    levelStart = total;
    total += level.length;
    levels.push(level);
  }
  return fillTree(levels, total, devices);
}

const keyAt: readonly ((device: RingDevice) => string)[] = [
  () => '',
  (device) => String(device.region),
  (device) => String(device.zone),
  (device) => device.ip,
  (device) => String(device.id),
];

function split(branch: Branch, depth: number, parent: number): Branch[] {
  const keyOf = keyAt[depth] ?? (() => '');
  return [...Map.groupBy(branch.devices, keyOf).values()].map((devices) => ({ parent, devices }));
}

function fillTree(
  levels: readonly Branch[][],
  domains: number,
  devices: readonly RingDevice[],
): Tree {
  const idMax = devices.reduce((most, device) => Math.max(most, device.id), -1);
  const tree = {
    domains,
    parent: new Int32Array(domains).fill(-1),
    depth: new Uint8Array(domains),
    firstChild: new Int32Array(domains + 1).fill(domains),
    deviceAt: new Int32Array(domains).fill(-1),
    pathOf: new Int32Array((idMax + 1) * depthMax).fill(-1),
    weight: new Float64Array(domains),
    weighted: new Int32Array(domains),
  };
  let domain = 0;
  for (const [depth, level] of levels.entries()) {
    for (const branch of level) {
      tree.parent[domain] = branch.parent;
      tree.depth[domain] = depth;
      for (const device of branch.devices) {
        tree.weight[domain] = (tree.weight[domain] ?? 0) + device.weight;
        if (device.weight > 0) tree.weighted[domain] = (tree.weighted[domain] ?? 0) + 1;
        if (depth > 0) tree.pathOf[device.id * depthMax + depth - 1] = domain;
        if (depth === depthMax) tree.deviceAt[domain] = device.id;
      }
      domain++;
    }
  }
  linkChildren(tree);
  return tree;
}

/** A domain without children gets an empty range, at the start of the next domain's range. */
function linkChildren(tree: Tree): void {
  let next = tree.domains;
  const first = new Int32Array(tree.domains).fill(-1);
  for (let domain = tree.domains - 1; domain > 0; domain--)
    first[tree.parent[domain] as number] = domain;
  for (let domain = tree.domains - 1; domain >= 0; domain--) {
    const own = first[domain] as number;
    if (own >= 0) next = own;
    tree.firstChild[domain] = next;
  }
}

/** Adds each leaf's value to all domains above it, in place. */
export function sumUp(tree: Tree, values: Int32Array | Float64Array): void {
  for (let domain = tree.domains - 1; domain > 0; domain--) {
    const parent = tree.parent[domain] as number;
    values[parent] = (values[parent] as number) + (values[domain] as number);
  }
}

/** Adds to a leaf and to all domains above it. */
export function addAlongPath(tree: Tree, sums: Int32Array, leaf: number, change: number): void {
  for (let at = leaf; at >= 0; at = tree.parent[at] as number)
    sums[at] = (sums[at] as number) + change;
}

export function weightedLeaves(tree: Tree): number[] {
  const leaves: number[] = [];
  for (let domain = 0; domain < tree.domains; domain++) {
    if (tree.deviceAt[domain] !== -1 && tree.weighted[domain] === 1) leaves.push(domain);
  }
  return leaves;
}
