/** What a role on the controller needs to change the ring. */
import type { Code } from '#cluster';
import type { RingProgress } from '#membership/ring/ring-change';
import type { DeviceLine } from '#membership/status/cloud-status';
import { deviceLines } from '#membership/status/device-status';
import { codesInUse } from '#membership/status/watch-status';
import { parseCodingPolicies } from '#objects';
import type { Ring } from '#ring';
import type { MemberCore } from '../member-core.ts';
import type { DataPlaneInternals } from '../member-hooks.ts';
import type { Reconciler } from './reconciler.ts';

export interface RingControl extends Pick<Reconciler, 'retarget'> {
  /** The target of the running change, or else the ring. */
  goal(): Ring;
  progress(): RingProgress;
  /** By ring ID. */
  devices(): Promise<ReadonlyMap<number, DeviceLine>>;
  /** Of stored blobs and usable storage policies. */
  codes(): readonly Code[];
}

export function ringControl(
  { membership, context }: MemberCore,
  { change, replicator }: DataPlaneInternals,
  reconciler: Reconciler,
): RingControl {
  const policies = parseCodingPolicies(context.settings.proxy.erasurePolicies);
  return {
    goal: () => change.target() ?? membership.map.ring,
    progress: () => change.progress(),
    devices: () => deviceLines({ membership, replicator }),
    codes: () => codesInUse({ membership, replicator, policies }),
    retarget: (...call) => reconciler.retarget(...call),
  };
}
