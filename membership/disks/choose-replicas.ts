/** The number of replicas that a ring change leads to. */
import { type Ring, redundantDomainsMin } from '#ring';
import type { RingChangeRequest, RingPlan } from '../call-types.ts';
import type { ClusterMap } from '../cluster-map.ts';
import type { DeviceDisks } from '../ring/hardware.ts';
import { replicasFor } from '../ring/replica-count.ts';
import { findTightDisk } from '../ring/space.ts';

export interface ReplicaCase {
  readonly map: ClusterMap;
  /** The ring that the request changes. */
  readonly goal: Ring;
  readonly disks: DeviceDisks;
  /** With the weights of the new devices. */
  readonly request: RingChangeRequest;
}

interface Draft {
  readonly target: Ring;
  readonly plan: RingPlan;
}

/**
 * Plans the change with the most replicas that the disks call for and have room for. A disk is
 * often added for its space, which a further replica of a nearly full disk would use up.
 */
export async function withReplicas<T extends Draft>(
  change: ReplicaCase,
  draftFor: (replicas: number) => Promise<T>,
): Promise<T> {
  const before = change.goal.replicaCount;
  const wanted = wantedReplicas(change);
  const isChosen = typeof change.request.replicas === 'number';
  let limit: { wanted: number; because: string } | undefined;
  for (let after = wanted; ; after = Math.max(before, after - 1)) {
    const draft = await draftFor(after);
    const because = isChosen || after <= before ? undefined : findObstacle(draft, change.disks);
    if (because === undefined)
      return { ...draft, plan: { ...draft.plan, replicas: { before, after, limit } } };
    limit ??= { wanted, because };
  }
}

function wantedReplicas({ map, goal, disks, request }: ReplicaCase): number {
  const { replicas, weights, remove } = request;
  if (typeof replicas === 'number') return replicas;
  // Of two members, the first keeps a majority so that the second may fail.
  if (replicas === 'auto' && (map.members?.length ?? 0) > 1) return redundantDomainsMin;
  const used = goal.devices.flatMap((one) =>
    one && (weights[one.device] ?? one.weight) > 0 && !remove.includes(one.device) ? one.id : [],
  );
  if (replicas === 'auto') return replicasFor(used, disks);
  const addsDevice = used.some((id) => goal.devices[id]?.weight === 0);
  const namesDevice = Object.keys(weights).length + remove.length + (request.retire?.length ?? 0);
  if (map.replicasFollowDisks !== true || (namesDevice > 0 && !addsDevice))
    return goal.replicaCount;
  return Math.max(goal.replicaCount, replicasFor(used, disks));
}

function findObstacle({ target, plan }: Draft, disks: DeviceDisks): string | undefined {
  const growth = new Map(
    plan.devices.map((one) => [one.device, one.arriving_bytes - one.leaving_bytes]),
  );
  const growthOf = (id: number) => growth.get(target.devices[id]?.device ?? '') ?? 0;
  const staying = new Map([...disks].filter(([id]) => target.devices[id]?.weight));
  return plan.lacks ?? plan.lowers ?? findTightDisk(staying, growthOf);
}
