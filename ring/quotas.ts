/**
 * Rounds fractional targets to whole partitions per device and failure domain.
 *
 * Every device and domain gets the floor or the ceiling of its target, so that a ring can meet its
 * quotas exactly. Among the roundings with a tolerable deviation from the weights, the one nearest
 * to the current assignment is chosen, so that rounding alone moves nothing.
 */
import { assert } from '#common';
import { weightedChildren } from './targets.ts';
import type { QuotaInput } from './trades.ts';
import { deviationMax, isTolerable, tradeQuotas } from './trades.ts';
import { addAlongPath, sumUp, type Tree } from './tree.ts';

const epsilon = 1e-6;

/** One device whose target is not whole, so that it may be rounded either way. */
interface Choice {
  readonly domain: number;
  readonly floorError: number;
  readonly ceilError: number;
  readonly prefersCeil: boolean;
}

interface Plan {
  readonly quotas: Int32Array;
  /** The largest deviation from its weight that a device may have, as a fraction. */
  readonly tolerated: number;
}

/**
 * Keeps the current assignment unless it breaks a bound or another plan disperses better. Each plan
 * is evaluated as if it were current, so that a second build moves nothing.
 */
export function planQuotas(input: QuotaInput): Int32Array {
  const plan = planFrom(input);
  const held = input.held.slice();
  sumUp(input.tree, held);
  let best = isPlan(input, held, plan.tolerated) ? held : plan.quotas;
  for (;;) {
    const { quotas } = planFrom({ ...input, held: best });
    // Each round has fewer replicas in crowded domains than the one before.
    if (crowding(input, quotas) >= crowding(input, best)) break;
    best = quotas;
  }
  for (const [domain, quota] of best.entries()) {
    if (input.tree.deviceAt[domain] === -1) continue;
    const target = (input.targets[domain] as number) * input.partitions;
    // Invariant: a device's quota is within two partitions of its target.
    assert(Math.abs(quota - target) < deviationMax, 'a quota is near its target');
  }
  return best;
}

function isPlan(input: QuotaInput, quotas: Int32Array, tolerated: number): boolean {
  const { tree, targets, partitions, slots } = input;
  if (quotas[0] !== slots) return false;
  return quotas.every((quota, domain) => {
    if (tree.weighted[domain] === 0) return quota === 0;
    const target = targets[domain] as number;
    if (quota < Math.floor(target + epsilon) * partitions) return false;
    if (quota > Math.ceil(target - epsilon) * partitions) return false;
    if (tree.deviceAt[domain] === -1) return true;
    return isTolerable({ ...input, tolerated, fair: fairShare(input, domain) }, domain, quota);
  });
}

/** Replicas in domains whose target exceeds an even split. */
function crowding({ targets, allowed }: QuotaInput, quotas: Int32Array): number {
  return quotas.reduce(
    (sum, quota, domain) =>
      (targets[domain] as number) > (allowed[domain] as number) ? sum + quota : sum,
    0,
  );
}

function planFrom(input: QuotaInput): Plan {
  const { tree, targets, partitions } = input;
  const quotas = new Int32Array(tree.domains);
  const choices: Choice[] = [];
  for (let domain = 0; domain < tree.domains; domain++) {
    if (tree.deviceAt[domain] === -1) continue;
    const exact = (targets[domain] as number) * partitions;
    quotas[domain] = Math.floor(exact + epsilon);
    if (exact - (quotas[domain] as number) > epsilon) choices.push(weigh(input, domain, exact));
  }
  sumUp(tree, quotas);
  const { extras, tolerated } = chooseBounds(input, quotas, choices);
  const rank = (choice: Choice): number => {
    if (choice.floorError > tolerated) return 0;
    if (choice.ceilError > tolerated) return 3;
    return choice.prefersCeil ? 1 : 2;
  };
  const order = choices.toSorted((a, b) => rank(a) - rank(b) || byWorstFirst(a, b));
  const taken = extras.take(order);
  assert(taken !== undefined, 'every rounding up found a device');
  for (const domain of taken) addAlongPath(tree, quotas, domain, 1);
  const fair = (leaf: number): number => fairShare(input, leaf);
  tradeQuotas({ ...input, quotas, tolerated, fairShare: fair });
  assert(quotas[0] === input.slots, 'quotas add up to all replicas');
  return { quotas, tolerated };
}

/**
 * Chooses the domains' bounds, and the deviation from its weight that a device may have. That is
 * the deviation of plain rounding; within it, fewer moves and better dispersion outrank balance.
 * Crowded domains are rounded down if that is tolerable, since fewer partitions are then at risk.
 */
function chooseBounds(
  input: QuotaInput,
  floors: Int32Array,
  choices: readonly Choice[],
): { extras: Extras; tolerated: number } {
  const order = choices.toSorted(byWorstFirst);
  const plain = plainWorst(input);
  const [loose, tight] = [false, true].map((crowdedDown) => {
    const extras = new Extras(input, floors, crowdedDown);
    const taken = extras.take(order);
    if (taken === undefined) return undefined;
    const errors = choices.map((choice) =>
      taken.has(choice.domain) ? choice.ceilError : choice.floorError,
    );
    return { extras, tolerated: errors.reduce((most, error) => Math.max(most, error), plain) };
  });
  assert(loose !== undefined, 'every rounding up found a device');
  return tight !== undefined && tight.tolerated <= loose.tolerated ? tight : loose;
}

/** The worst deviation of plain rounding: floors first, then the rest to the smallest targets. */
function plainWorst(input: QuotaInput): number {
  const { tree, targets, partitions } = input;
  const shares = new Int32Array(tree.domains);
  shares[0] = input.slots;
  let worst = 0;
  for (let domain = 0; domain < tree.domains; domain++) {
    const children = weightedChildren(tree, domain);
    let rest = shares[domain] as number;
    for (const child of children) {
      shares[child] = Math.min(rest, Math.floor((targets[child] as number) * partitions + epsilon));
      rest -= shares[child] as number;
    }
    children.sort((a, b) => (targets[a] as number) - (targets[b] as number));
    for (let index = 0; rest > 0; index++, rest--) {
      const child = children[index % children.length] as number;
      shares[child] = (shares[child] as number) + 1;
    }
    if (tree.deviceAt[domain] === -1 || tree.weighted[domain] === 0) continue;
    worst = Math.max(worst, Math.abs((shares[domain] as number) / fairShare(input, domain) - 1));
  }
  return worst;
}

/** Partitions that a device's weight alone entitles it to. */
function fairShare(input: QuotaInput, leaf: number): number {
  return ((input.tree.weight[leaf] as number) / (input.tree.weight[0] as number)) * input.slots;
}

function weigh(input: QuotaInput, domain: number, exact: number): Choice {
  const fair = fairShare(input, domain);
  const floor = Math.floor(exact + epsilon);
  return {
    domain,
    floorError: Math.abs(floor / fair - 1),
    ceilError: Math.abs((floor + 1) / fair - 1),
    prefersCeil: (input.held[domain] as number) > floor,
  };
}

/** Devices that deviate most if rounded down come first; if rounded up, last. */
function byWorstFirst(a: Choice, b: Choice): number {
  const aCeil = a.floorError > a.ceilError;
  const bCeil = b.floorError > b.ceilError;
  if (aCeil !== bCeil) return aCeil ? -1 : 1;
  return aCeil ? b.floorError - a.floorError : a.ceilError - b.ceilError;
}

/**
 * Chooses the devices to round up. Each domain must stay between the floor and the ceiling of its
 * target. Such sets form a laminar matroid, so a greedy choice in order of preference is optimal.
 */
class Extras {
  private readonly tree: Tree;
  private readonly least: Int32Array;
  private readonly most: Int32Array;

  constructor(input: QuotaInput, floors: Int32Array, crowdedDown: boolean) {
    const { tree, targets, partitions } = input;
    this.tree = tree;
    this.least = new Int32Array(tree.domains);
    this.most = new Int32Array(tree.domains);
    for (let domain = 0; domain < tree.domains; domain++) {
      const exact = (targets[domain] as number) * partitions;
      this.least[domain] = Math.floor(exact + epsilon) - (floors[domain] as number);
      const down = crowdedDown && (targets[domain] as number) > (input.allowed[domain] as number);
      this.most[domain] = down
        ? (this.least[domain] as number)
        : Math.ceil(exact - epsilon) - (floors[domain] as number);
    }
    this.least[0] = input.slots - (floors[0] as number);
    this.most[0] = this.least[0];
  }

  /** The leaves to round up; undefined when the bounds cannot all be kept. */
  take(order: readonly Choice[]): Set<number> | undefined {
    const { tree } = this;
    const taken = new Int32Array(tree.domains);
    const owedBelow = new Int32Array(tree.domains);
    for (let domain = tree.domains - 1; domain > 0; domain--) {
      const parent = tree.parent[domain] as number;
      const remaining = this.remaining(
        domain,
        taken[domain] as number,
        owedBelow[domain] as number,
      );
      owedBelow[parent] = (owedBelow[parent] as number) + remaining;
    }
    const chosen = new Set<number>();
    for (const { domain } of order) {
      if (!this.fits(domain, taken, owedBelow)) continue;
      chosen.add(domain);
      this.record(domain, taken, owedBelow);
    }
    const isComplete = this.least.every((least, domain) => (taken[domain] as number) >= least);
    return isComplete ? chosen : undefined;
  }

  /** How many more devices the domain must round up, if its children need `below`. */
  private remaining(domain: number, taken: number, below: number): number {
    return Math.max(0, below, (this.least[domain] as number) - taken);
  }

  private fits(leaf: number, taken: Int32Array, owedBelow: Int32Array): boolean {
    let change = 0;
    for (let at = leaf; at >= 0; at = this.tree.parent[at] as number) {
      const before = this.remaining(at, taken[at] as number, owedBelow[at] as number);
      const below = (owedBelow[at] as number) + change;
      const after = this.remaining(at, (taken[at] as number) + 1, below);
      if ((taken[at] as number) + 1 + after > (this.most[at] as number)) return false;
      change = after - before;
    }
    return true;
  }

  private record(leaf: number, taken: Int32Array, owedBelow: Int32Array): void {
    let change = 0;
    for (let at = leaf; at >= 0; at = this.tree.parent[at] as number) {
      const before = this.remaining(at, taken[at] as number, owedBelow[at] as number);
      taken[at] = (taken[at] as number) + 1;
      owedBelow[at] = (owedBelow[at] as number) + change;
      change = this.remaining(at, taken[at] as number, owedBelow[at] as number) - before;
    }
  }
}
