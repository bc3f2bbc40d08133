/**
 * The controller's side of the leases: it fences dead hosts, evacuates their servers, and readmits
 * hosts that return.
 *
 * Invariant: passes do not overlap, and each round of evacuations follows its own fencing. So a
 * readmission either sees those evacuations or is void.
 */
import type { Readmission } from './lease-holder.ts';
import type { ObservedLease } from './lease-monitor.ts';

/** The lease operations that the data plane of the controller's member provides. */
export interface HostLeases {
  list(): Promise<readonly ObservedLease[]>;
  fence(seen: ObservedLease, term: number): Promise<boolean>;
  /** Does nothing while that member is unreachable. */
  readmit(id: string, readmission: Readmission): Promise<void>;
  delete(id: string): Promise<void>;
}

export interface FencedServers {
  isDue(host: string): Promise<boolean>;
  evacuate(host: string): Promise<void>;
  /** The servers whose guests the host may resume. */
  keptOn(host: string): Promise<string[]>;
}

export interface LeasedHost {
  readonly name: string;
  readonly lease: ObservedLease;
  /** The host has left the cluster, so a planned stop does not prevent evacuation. */
  readonly isRemoved: boolean;
}

export async function recoverHost(
  { name, lease, isRemoved }: LeasedHost,
  { leases, servers, term }: { leases: HostLeases; servers: FencedServers; term: number },
): Promise<void> {
  if (lease.state === 'stopped' && !isRemoved) return;
  if (lease.isExpired) {
    if (lease.state === 'fenced' && !(await servers.isDue(name))) return;
    if (await leases.fence(lease, term)) await servers.evacuate(name);
  } else if (lease.state === 'fenced')
    await leases.readmit(lease.id, { term, fence: lease.fence, kept: await servers.keptOn(name) });
}
