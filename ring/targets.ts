/**
 * Targets: the average number of replicas of a partition that each failure domain should hold.
 *
 * 1. `byWeight` follows the weights, but gives no device more than one replica.
 * 2. `bySpread` gives each domain between the floor and the ceiling of an even split among its
 *    siblings. Weights decide within those bounds.
 * 3. The overload limits how far a device may exceed `byWeight` to approach `bySpread`.
 */
import { assert, Failure } from '#common';
import { sumUp, type Tree, weightedLeaves } from './tree.ts';

/** Slack for sums of fractions that should be whole. */
const epsilon = 1e-9;

/** By domain. The root has `replicas`, and each domain the sum of its children. */
export function planTargets(tree: Tree, replicas: number, overload: number): Float64Array {
  const weighted = tree.weighted[0] as number;
  // Half a millionth: a fraction of a replica that no ring within our bounds can express.
  if (weighted + 5e-7 < replicas) {
    const message =
      'The ring has more replicas than devices. Add devices or lower the replica count';
    throw new Failure('invalid', 'too-few-devices', message, {
      facts: { replicas, devices: weighted },
    });
  }
  const byWeight = weightTargets(tree, replicas);
  const bySpread = spreadTargets(tree, replicas, byWeight);
  const needed = requiredOverload(tree, byWeight, bySpread);
  if (needed <= overload) return bySpread;
  const nearer = overload / needed;
  return byWeight.map((value, domain) => value + ((bySpread[domain] as number) - value) * nearer);
}

/** The smallest overload that allows the best dispersion. */
function requiredOverload(tree: Tree, byWeight: Float64Array, bySpread: Float64Array): number {
  let needed = 0;
  for (let domain = 0; domain < tree.domains; domain++) {
    if (tree.deviceAt[domain] === -1 || tree.weighted[domain] === 0) continue;
    const fair = byWeight[domain] as number;
    needed = Math.max(needed, ((bySpread[domain] as number) - fair) / fair);
  }
  return needed;
}

export function weightTargets(tree: Tree, replicas: number): Float64Array {
  const leaves = weightedLeaves(tree);
  const shares = splitByWeight(
    leaves.map((domain) => ({ weight: tree.weight[domain] as number, least: 0, most: 1 })),
    replicas,
  );
  const targets = new Float64Array(tree.domains);
  for (const [index, domain] of leaves.entries()) targets[domain] = shares[index] as number;
  sumUp(tree, targets);
  return targets;
}

function spreadTargets(tree: Tree, replicas: number, byWeight: Float64Array): Float64Array {
  const even = evenSplit(tree, replicas);
  const targets = new Float64Array(tree.domains);
  targets[0] = replicas;
  for (let domain = 0; domain < tree.domains; domain++) {
    const children = weightedChildren(tree, domain);
    if (children.length === 0) continue;
    const bounds = children.map((child) => {
      const capacity = tree.weighted[child] as number;
      const share = even[child] as number;
      return {
        weight: byWeight[child] as number,
        least: Math.min(capacity, Math.floor(share + epsilon)),
        most: Math.min(capacity, Math.ceil(share - epsilon)),
        room: capacity,
      };
    });
    const total = targets[domain] as number;
    const most = bounds.reduce((sum, bound) => sum + bound.most, 0);
    // Too few devices to keep the ceilings: fill all, and put the rest where there is space.
    const crowded = bounds.map((bound) => ({ ...bound, least: bound.most, most: bound.room }));
    const shares = splitByWeight(most < total - epsilon ? crowded : bounds, total);
    for (const [index, child] of children.entries()) targets[child] = shares[index] as number;
  }
  return targets;
}

/**
 * Replicas by domain if siblings share evenly, ignoring weights: the reference for dispersion. A
 * device holds at most one replica, and `round` is applied at each level.
 */
export function evenSplit(
  tree: Tree,
  replicas: number,
  round: (share: number) => number = (share) => share,
): Float64Array {
  const even = new Float64Array(tree.domains);
  even[0] = replicas;
  for (let domain = 0; domain < tree.domains; domain++) {
    const children = weightedChildren(tree, domain);
    for (const child of children) {
      const share = round((even[domain] as number) / children.length);
      even[child] = tree.deviceAt[child] === -1 ? share : Math.min(1, share);
    }
  }
  return even;
}

export function weightedChildren(tree: Tree, domain: number): number[] {
  const children: number[] = [];
  const end = tree.firstChild[domain + 1] as number;
  for (let child = tree.firstChild[domain] as number; child < end; child++) {
    if ((tree.weighted[child] as number) > 0) children.push(child);
  }
  return children;
}

interface ShareBounds {
  readonly weight: number;
  readonly least: number;
  readonly most: number;
}

/**
 * Splits `total` by weight within each share's bounds: share = clamp(weight × λ). It finds λ by
 * walking the points where a share enters or leaves its bounds.
 */
export function splitByWeight(claims: readonly ShareBounds[], total: number): number[] {
  const steps = claims.flatMap((claim) => [
    { at: claim.least / claim.weight, slope: claim.weight, free: 1 },
    { at: claim.most / claim.weight, slope: -claim.weight, free: -1 },
  ]);
  steps.sort((a, b) => a.at - b.at);
  let sum = claims.reduce((all, claim) => all + claim.least, 0);
  let slope = 0;
  let free = 0;
  let lambda = 0;
  for (const step of steps) {
    const reached = sum + slope * (step.at - lambda);
    if (reached >= total && free > 0) break;
    sum = reached;
    lambda = step.at;
    free += step.free;
    slope = free === 0 ? 0 : slope + step.slope;
  }
  if (free > 0 && slope > 0) lambda += (total - sum) / slope;
  const shares = claims.map((claim) =>
    Math.min(claim.most, Math.max(claim.least, claim.weight * lambda)),
  );
  return settle(claims, shares, total);
}

/** Puts the last rounding error of the sum onto the shares that have space for it. */
function settle(claims: readonly ShareBounds[], shares: number[], total: number): number[] {
  let rest = total - shares.reduce((sum, share) => sum + share, 0);
  for (const [index, claim] of claims.entries()) {
    const share = shares[index] as number;
    const settled = Math.min(claim.most, Math.max(claim.least, share + rest));
    rest -= settled - share;
    shares[index] = settled;
  }
  assert(Math.abs(rest) < 1e-6, 'shares add up');
  return shares;
}
