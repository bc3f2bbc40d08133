/** The largest loss that `status` says is survived. Pure. */
import type { ClusterMap } from '../cluster-map.ts';
import { domainsOf } from '../ring/failure-domains.ts';
import type { RingDeviceStatus } from './cloud-status.ts';
import type { Resilience } from './machine-types.ts';
import { disksIn, hasUnknownDrives } from './shared-drives.ts';
import type { StorageState } from './storage-loss.ts';
import { survivedDomain } from './survival.ts';

interface Observed {
  readonly map: Pick<ClusterMap, 'nodes' | 'members'>;
  readonly lines: ReadonlyMap<number, RingDeviceStatus>;
}

export function resilienceOf(storage: StorageState, { map, lines }: Observed): Resilience {
  const { nodes, members = [] } = map;
  const domains = domainsOf(storage.view, { nodes, disks: disksIn(lines) });
  const survived = survivedDomain(storage, domains);
  const survives = survived === 'disk' && hasUnknownDrives(lines) ? 'device' : survived;
  const voters = nodes.filter((node) => members.some(({ name }) => name === node.name));
  const holdsHalf = (lost: ReadonlySet<number>) =>
    2 * voters.filter(({ devices }) => devices.some((id) => lost.has(id))).length >= voters.length;
  const isSite = survives === 'region' || survives === 'zone';
  return {
    survives,
    losesMajority: isSite && voters.length > 0 && domains[survives].some(holdsHalf),
  };
}
