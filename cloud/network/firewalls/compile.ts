/**
 * Turns an ordered policy into the disjoint regions of packets that it blocks.
 *
 * OVN multiplies negated matches, so the complement of the allowed packets is computed here, by a
 * decision tree with one level for each field. A region is a set of prefixes for each field, which
 * OVN installs as a conjunction: the sizes add instead of multiplying.
 */
import { bitsOf } from '../addresses/ip.ts';
import type { FirewallRule } from './documents.ts';
import { type Prefix, prefixesOf, type Range, splitRanges } from './ranges.ts';

export const fields = ['destinationPort', 'destination', 'source', 'sourcePort'] as const;
export type Field = (typeof fields)[number];

/** A missing field matches everything. */
export interface Filter
  extends Pick<FirewallRule, 'action' | 'ip_version' | 'protocol'>,
    Readonly<Partial<Record<Field, readonly Range[] | undefined>>> {}

interface Leaf extends Readonly<Partial<Record<Field, readonly Prefix[]>>> {
  readonly action: 'deny' | 'reject';
}

/** Its protocol is null for all protocols that a rule cannot name. */
export type Region = Leaf & Pick<Filter, 'ip_version' | 'protocol'>;

export const flowsMax = 40_000;
const regionsMax = 1_000;
/** Bounds the time of one tree. */
const comparisonsMax = 1_000_000;

/** A later order is tried if the tree of an earlier one is too large. */
const orders: readonly (readonly Field[])[] = [
  fields,
  ['source', 'destination', 'destinationPort', 'sourcePort'],
  ['destination', 'source', 'destinationPort', 'sourcePort'],
];

/** Flows per network, excluding port selection. Each match counts for new and established. */
export const flowsOf = (leaves: readonly Leaf[]): number =>
  2 *
  leaves.reduce(
    (all, leaf) => fields.reduce((sum, field) => sum + (leaf[field]?.length ?? 0), all + 1),
    0,
  );

const fits = (leaves: readonly Leaf[]): boolean =>
  leaves.length <= regionsMax && flowsOf(leaves) <= flowsMax;

/** Undefined if the result would exceed the limits. */
export function compile(filters: readonly Filter[]): Region[] | undefined {
  const regions: Region[] = [];
  for (const ip_version of [4, 6] as const)
    for (const protocol of ['tcp', 'udp', 'icmp', null] as const) {
      const own = filters.filter(
        (one) => one.ip_version === ip_version && (one.protocol ?? protocol) === protocol,
      );
      let leaves: Leaf[] | undefined;
      for (const order of orders)
        leaves ??= split(own, order, { addressBits: bitsOf(ip_version), comparisons: 0 });
      if (leaves === undefined) return undefined;
      regions.push(...leaves.map((leaf) => ({ ...leaf, ip_version, protocol })));
    }
  return fits(regions) ? regions : undefined;
}

function split(
  candidates: readonly Filter[],
  order: readonly Field[],
  tree: { readonly addressBits: number; comparisons: number },
): Leaf[] | undefined {
  const filters = decisive(candidates, order);
  const [field, ...rest] = order;
  if (field === undefined) {
    const action = filters[0]?.action ?? 'deny';
    return action === 'allow' ? [] : [{ action }];
  }
  const bits = field.endsWith('Port') ? 16 : tree.addressBits;
  const ranges = filters.flatMap((one) => one[field] ?? []);
  const pieces = splitRanges(ranges, bits);
  tree.comparisons += pieces.length * (ranges.length + filters.length);
  if (tree.comparisons > comparisonsMax) return undefined;
  const branches = new Map<string, { matching: Filter[]; pieces: Range[] }>();
  for (const piece of pieces) {
    const covers = ({ first, last }: Range): boolean => first <= piece.first && piece.last <= last;
    const matching = decisive(
      filters.filter((one) => one[field]?.some(covers) ?? true),
      rest,
    );
    const key = matching.map((one) => filters.indexOf(one)).join();
    const branch = branches.get(key) ?? { matching, pieces: [] };
    branch.pieces.push(piece);
    branches.set(key, branch);
  }
  const leaves: Leaf[] = [];
  for (const branch of branches.values()) {
    const below = split(branch.matching, rest, tree);
    if (below === undefined || branches.size === 1) return below;
    const prefixes = prefixesOf(branch.pieces, bits);
    leaves.push(...below.map((leaf) => ({ ...leaf, [field]: prefixes })));
    if (!fits(leaves)) return undefined;
  }
  return leaves;
}

/** Drops the filters after a catch-all, and those just before it with the same action. */
function decisive(filters: readonly Filter[], left: readonly Field[]): Filter[] {
  const final = filters.find((one) => left.every((field) => one[field] === undefined));
  const action = final?.action ?? 'deny';
  const before = final === undefined ? filters : filters.slice(0, filters.indexOf(final));
  const kept = before.slice(0, before.findLastIndex((one) => one.action !== action) + 1);
  return final === undefined || action === 'deny' ? kept : [...kept, final];
}
