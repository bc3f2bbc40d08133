/**
 * Places the fragments of a code that has no table. The result depends only on the ring's devices,
 * and must never change, since stored fragments are where the formula says.
 *
 * Each fragment uses weighted rendezvous hashing (Schindelhauer and Schomaker, "Weighted
 * distributed hash tables", SPAA '05) among the devices whose region, then zone, then node has the
 * fewest fragments so far. With three or more machines, a machine that has a third of the fragments
 * comes last.
 */
import type { RingDevice } from './device.ts';
import { machineOf, redundantDomainsMin } from './machines.ts';

export type FragmentDevice = Pick<RingDevice, 'id' | 'region' | 'zone' | 'ip' | 'port' | 'weight'>;

/** Returns fewer owners than the width if there are fewer devices. */
type Draw = (partition: number) => number[];

/** The number of fragments in a failure domain so far. */
interface Domain {
  count: number;
}

interface Candidate {
  readonly id: number;
  /** The device's position in the ring, which breaks ties. */
  readonly order: number;
  readonly weight: number;
  isTaken: boolean;
}

/** Devices that share all failure domains, and therefore their rank. */
interface Group {
  readonly domains: readonly [machine: Domain, region: Domain, zone: Domain, node: Domain];
  readonly candidates: Candidate[];
}

/** Runs for every device and fragment, so the inner loop avoids allocations and logarithms. */
export function fragmentFormula(devices: readonly FragmentDevice[], width: number): Draw {
  const isRedundant = new Set(devices.map(machineOf)).size >= redundantDomainsMin;
  const machineShare = isRedundant ? Math.ceil(width / redundantDomainsMin) : width;
  const groups = groupsOf(devices);
  const base = width + 1;
  const rankOf = ({ domains }: Group) =>
    ((Number(domains[0].count >= machineShare) * base + domains[1].count) * base +
      domains[2].count) *
      base +
    domains[3].count;
  const drawOne = (seed: number) => {
    let best: Candidate | undefined;
    let bestGroup: Group | undefined;
    let bestRank = Number.POSITIVE_INFINITY;
    let bestLot = Number.POSITIVE_INFINITY;
    for (const group of groups) {
      const rank = rankOf(group);
      if (rank > bestRank) continue;
      for (const one of group.candidates) {
        if (one.isTaken) continue;
        const unit = unitOf(seed, one.id);
        // −ln(u) ≥ 1 − u; the factor covers rounding.
        if (rank === bestRank && 1 - unit > 1.001 * bestLot * one.weight) continue;
        const lot = -Math.log(unit) / one.weight;
        if (
          rank === bestRank &&
          (lot > bestLot || (lot === bestLot && one.order > (best?.order ?? 0)))
        )
          continue;
        best = one;
        bestGroup = group;
        bestRank = rank;
        bestLot = lot;
      }
    }
    return best && bestGroup && { candidate: best, group: bestGroup };
  };
  return (partition) => {
    const winners: { readonly candidate: Candidate; readonly group: Group }[] = [];
    while (winners.length < width) {
      const winner = drawOne(seedOf(partition, winners.length));
      if (winner === undefined) break;
      winner.candidate.isTaken = true;
      for (const domain of winner.group.domains) domain.count += 1;
      winners.push(winner);
    }
    for (const { candidate, group } of winners) {
      candidate.isTaken = false;
      for (const domain of group.domains) domain.count = 0;
    }
    return winners.map(({ candidate }) => candidate.id);
  };
}

function groupsOf(devices: readonly FragmentDevice[]): Group[] {
  const domains = new Map<string, Domain>();
  const domainOf = (name: string) => {
    return domains.getOrInsertComputed(name, () => ({ count: 0 }));
  };
  const groups = new Map<string, Group>();
  for (const [order, device] of devices.entries()) {
    const key = `${machineOf(device)} ${nodeOf(device)}`;
    const group = groups.getOrInsertComputed(key, () => ({
      domains: [
        domainOf(`machine ${machineOf(device)}`),
        domainOf(`region ${device.region}`),
        domainOf(`zone ${zoneOf(device)}`),
        domainOf(`node ${nodeOf(device)}`),
      ],
      candidates: [],
    }));
    group.candidates.push({ id: device.id, order, weight: weightOf(device), isTaken: false });
  }
  return [...groups.values()];
}

const zoneOf = ({ region, zone }: FragmentDevice) => `${region}/${zone}`;
const nodeOf = ({ region, zone, ip, port }: FragmentDevice) => `${region}/${zone}/${ip}:${port}`;

/** The rendezvous score. The lowest wins, and twice the weight wins twice as often. */
export function fragmentLot(device: FragmentDevice, partition: number, fragment: number): number {
  return -Math.log(unitOf(seedOf(partition, fragment), device.id)) / weightOf(device);
}

const weightOf = ({ weight }: FragmentDevice) => Math.max(weight, 1e-9);
const seedOf = (partition: number, fragment: number) => mix(mix(0x9e3779b9, partition), fragment);
const unitOf = (seed: number, id: number) => (mix(seed, id) + 1) / 2 ** 32;

function mix(state: number, word: number): number {
  let value = Math.imul(word, 0xcc9e2d51);
  value = Math.imul((value << 15) | (value >>> 17), 0x1b873593);
  let hash = state ^ value;
  hash = Math.imul((hash << 13) | (hash >>> 19), 5) + 0xe6546b64;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
