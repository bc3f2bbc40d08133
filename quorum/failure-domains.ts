/**
 * Keeps an acknowledged write from depending on one machine or, in a ring with three racks or
 * regions, on one rack or region. A rack is a zone that several machines share.
 *
 * If no domain holds a majority of a write's targets, every majority spans two domains. The ring
 * ensures that for primaries, and a `Dispersion` for handoffs. If the ring itself gives one machine
 * a majority, that machine alone can acknowledge.
 */

import type { FragmentDevice } from '#ring';
import { largestGroup, machineOf, redundantDomainsMin } from '#ring';
import { type Code, fragmentsToWrite } from './erasure/code.ts';
import { thresholdsOf } from './quorum.ts';

type DomainOf = (device: number) => unknown;

export interface Dispersion {
  readonly domainOf: DomainOf;
  limitOf(domain: unknown): number;
}

export class FailureDomains {
  private readonly machineOf: DomainOf;
  private readonly machines: number;
  /** The domain types of which the ring has enough to lose one, largest first. */
  private readonly levels: readonly DomainOf[];
  private readonly rackOf: DomainOf;

  /** `devices` is indexed by ID. */
  constructor(devices: readonly (FragmentDevice | undefined)[] = []) {
    const machines = devices.map((device) => device && machineOf(device));
    const regionOf: DomainOf = (device) => devices[device]?.region;
    const ids = devices.flatMap((device) => device?.id ?? []);
    const count = (domainOf: DomainOf) => new Set(ids.map(domainOf)).size;
    this.machineOf = (device) => machines[device];
    this.machines = count(this.machineOf);
    const racks = devices.map((device) => device && `${device.region}/${device.zone}`);
    this.rackOf = (device) => racks[device];
    const isEachInOne = count((id) => `${racks[id]} ${machines[id]}`) === this.machines;
    const hasRacks = isEachInOne && count(this.rackOf) < this.machines;
    const levels = [regionOf, this.machineOf];
    if (hasRacks) levels.splice(-1, 0, this.rackOf);
    this.levels = levels.filter((one) => count(one) >= redundantDomainsMin);
  }

  /** The domains in which reads search handoffs. Never racks: all releases must search alike. */
  ofSearches(primaries: readonly number[]): DomainOf | undefined {
    const domainOf = this.ofReplicas(primaries)?.domainOf;
    return domainOf === this.rackOf ? this.machineOf : domainOf;
  }

  sharesMachine(device: number, others: readonly number[]): boolean {
    return others.some((other) => this.machineOf(other) === this.machineOf(device));
  }

  /** Undefined on a single machine. */
  ofReplicas(primaries: readonly number[]): Dispersion | undefined {
    if (this.machines < 2) return undefined;
    const { majority } = thresholdsOf(primaries.length);
    const domainOf =
      this.levels.find((level) => largestGroup(primaries.map(level)) < majority) ?? this.machineOf;
    const limitOf = (domain: unknown) =>
      primaries.filter((device) => domainOf(device) === domain).length >= majority
        ? primaries.length
        : Math.max(1, majority - 1);
    return { domainOf, limitOf };
  }

  /** Undefined if even a complete set of fragments would not survive the loss of a machine. */
  ofFragments({ m }: Code, owners: readonly number[]): Dispersion | undefined {
    const domainOf = this.levels.find((level) => largestGroup(owners.map(level)) <= m);
    return domainOf && { domainOf, limitOf: () => m };
  }
}

/** Whether these fragments are a write quorum, of which k survive the loss of any one domain. */
export function isFragmentQuorum(
  code: Code,
  holders: readonly { readonly device: number }[],
  dispersion: Dispersion | undefined,
): boolean {
  if (holders.length < fragmentsToWrite(code)) return false;
  if (dispersion === undefined) return true;
  const domains = holders.map(({ device }) => dispersion.domainOf(device));
  return holders.length - largestGroup(domains) >= code.k;
}
