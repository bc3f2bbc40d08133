/**
 * Chooses handoffs for failed primaries, in ring order and each at most once. It skips devices that
 * are down, and those whose failure domain already has its share of the write
 * (`failure-domains.ts`).
 *
 * Only blobs are handed off (`rows/DESIGN.md`).
 */
import { Failure } from '#common';
import type { Core } from './core.ts';
import type { Dispersion } from './failure-domains.ts';
import type { Replica } from './replica.ts';

/** Returns the device that replaces a failed device, if there is any. */
export type ReplaceFailed = (failed: Replica, error?: unknown) => Replica | undefined;

export interface HandoffChoice {
  readonly targets: readonly Replica[];
  readonly dispersion: Dispersion | undefined;
  readonly candidates: () => Iterable<Replica>;
}

/** Beyond the ring's first handoffs, this many in each primary's domain are used. */
const handoffsPerDomain = 2;

export function replaceWithHandoffs(core: Core, hash: number): ReplaceFailed {
  const targets = core.primariesOf(hash);
  let spare: ReplaceFailed | undefined;
  return (failed) => {
    if (spare === undefined) {
      const dispersion = core.domains.ofReplicas(targets.map(({ device }) => device));
      const candidates = () => searchedHandoffs(core, hash);
      spare = countingHandoffs(core, chooseHandoffs(core, { targets, dispersion, candidates }));
    }
    return spare(failed);
  };
}

export function chooseHandoffs(core: Core, choice: HandoffChoice): ReplaceFailed {
  const { targets, dispersion, candidates } = choice;
  const isSsd = ({ device }: Replica) => core.placement.ssds?.has(device) === true;
  const current = [...targets];
  const used = new Set(targets);
  const hasRoom = (candidate: Replica, slot: number) => {
    if (dispersion === undefined) return true;
    const { domainOf, limitOf } = dispersion;
    const domain = domainOf(candidate.device);
    const there = current.filter(({ device }, at) => at !== slot && domainOf(device) === domain);
    return there.length < limitOf(domain);
  };
  return (failed) => {
    const slot = current.indexOf(failed);
    for (const candidate of candidates()) {
      if (used.has(candidate) || candidate.isSuspended || candidate.isSilent) continue;
      // A hard disk's share would fill the space that an SSD keeps for rows.
      if (!hasRoom(candidate, slot) || (isSsd(candidate) && !isSsd(failed))) continue;
      used.add(candidate);
      current[slot] = candidate;
      return candidate;
    }
    return undefined;
  };
}

export function countingHandoffs(core: Core, spare: ReplaceFailed): ReplaceFailed {
  return (failed) => {
    const handoff = spare(failed);
    if (handoff !== undefined) core.counters.handoffs.inc({ what: 'blob' });
    return handoff;
  };
}

const searched = new WeakMap<readonly Replica[], readonly Replica[]>();

/**
 * The handoffs that blobs are written to, and that reads search: one per primary, plus some in each
 * primary's domain. On a single machine, they are all other devices.
 */
export function searchedHandoffs(core: Core, hash: number): readonly Replica[] {
  const owners = core.ownersOf(hash);
  const known = searched.get(owners);
  if (known !== undefined) return known;
  const domainOf = core.domains.ofSearches(owners.map(({ device }) => device));
  if (domainOf === undefined) {
    const all = [...core.handoffsOf(hash)];
    searched.set(owners, all);
    return all;
  }
  const remaining = new Map(owners.map(({ device }) => [domainOf(device), handoffsPerDomain]));
  const handoffs: Replica[] = [];
  for (const handoff of core.handoffsOf(hash)) {
    if (handoffs.length >= owners.length && remaining.size === 0) break;
    const domain = domainOf(handoff.device);
    const left = remaining.get(domain) ?? 0;
    if (handoffs.length < owners.length || left > 0) handoffs.push(handoff);
    if (left > 1) remaining.set(domain, left - 1);
    else remaining.delete(domain);
  }
  searched.set(owners, handoffs);
  return handoffs;
}

export function deviceSuspended(device: number): Failure {
  const facts = { device };
  const message = 'The device is suspended after repeated failures. Check `pileus status`';
  return new Failure('unreachable', 'device-aside', message, { facts });
}
