/**
 * The largest failure domain whose loss the data survives, and whether a change lowers that domain.
 * `status`, the choice of a code, drains, joins, removals and `ring apply` all ask here. Pure.
 */
import { Failure } from '#common';
import type { Code } from '#quorum';
import type { Ring } from '#ring';
import {
  type ApprovedRing,
  type Domains,
  domainsOf,
  type FailureDomain,
  failureDomains,
  isSmaller,
  type Sites,
} from '../ring/failure-domains.ts';
import { type Loss, type StorageState, storageConsequences } from './storage-loss.ts';

export interface RingChangeCase {
  readonly before: Ring;
  readonly after: Ring;
  readonly sites: Sites;
  readonly codes: readonly Code[];
}

export interface ChangeVerdict {
  /** What would no longer be survived, as a clause. */
  readonly lowers: string | undefined;
  /** Fails if the change lowers the domain, unless that is accepted. */
  approve(isAccepted: boolean | undefined): ApprovedRing;
}

/**
 * The largest domain that is survived: any one such domain, or a smaller one, may fail while all
 * data is read and written.
 */
export function survivedDomain(storage: StorageState, domains: Domains): FailureDomain | null {
  return largestDomain(domains, (loss) => isSurvived(storage, loss));
}

/** Zones of one machine each are only machines, and are called machines. */
export function largestDomain(
  domains: Domains,
  isSurvived: (loss: Loss) => boolean,
): FailureDomain | null {
  const named = failureDomains.filter(
    (of) => of !== 'zone' || domains.zone.length < domains.machine.length,
  );
  return named.find((of) => domains[of].every((devices) => isSurvived({ of, devices }))) ?? null;
}

const isSurvived = (storage: StorageState, loss: Loss): boolean =>
  storageConsequences(storage, loss).every(({ severity }) => severity === 'degraded');

/** Devices that are down count as returning, so that a failure does not switch the guards off. */
export const intact = (ring: Ring, codes: readonly Code[]): StorageState => ({
  view: ring,
  replicas: ring.replicaCount,
  unusable: new Set(),
  codes,
});

/** Replicas and each code are judged apart, so that a weak code hides no harm to the others. */
export function judgeChange({ before, after, sites, codes }: RingChangeCase): ChangeVerdict {
  const distinct = new Map(codes.map((code) => [`${code.k}+${code.m}`, code]));
  const lowers = [[], ...[...distinct.values()].map((code) => [code])]
    .map((used) => findLowering(intact(before, used), intact(after, used), sites))
    .find((clause) => clause !== undefined);
  return {
    lowers,
    approve(isAccepted) {
      checkAccepted(lowers, isAccepted);
      return after as ApprovedRing;
    },
  };
}

/** For a target that follows from an approved change of the members, or repairs a loss. */
export const withoutAsking = (target: Ring): ApprovedRing => target as ApprovedRing;

/** Folders on one disk protect against no failure of hardware, so there is nothing to lower. */
export function findLowering(
  before: StorageState,
  after: StorageState,
  sites: Sites,
): string | undefined {
  const of = survivedDomain(before, domainsOf(before.view, sites));
  if (of === null || isSmaller(of, 'disk')) return undefined;
  const harms = domainsOf(after.view, sites)
    [of].flatMap((devices) => storageConsequences(after, { of, devices }))
    .filter(({ severity }) => severity !== 'degraded');
  if (harms.length === 0) return undefined;
  const code = after.codes.at(-1);
  const what = code ? `objects with the erasure code ${code.k}+${code.m}` : 'the data';
  return code && harms.every(({ severity }) => severity === 'outage')
    ? `new ${what} could not be written after the loss of a ${of}`
    : `${what} would no longer survive the loss of a ${of}`;
}

export function checkAccepted(lowers: string | undefined, isAccepted: boolean | undefined): void {
  if (lowers === undefined || isAccepted === true) return;
  const message = `Refused, because ${lowers}. Add disks or machines first, or accept that with --force`;
  throw new Failure('conflict', 'lowers-redundancy', message);
}
