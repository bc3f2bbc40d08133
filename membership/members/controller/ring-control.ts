/** What a role on the controller needs to change the ring. */
import type { Code } from '#cluster';
import type { CodingPolicy } from '#objects';
import type { Ring } from '#ring';
import type { RingProgress } from '../../call-types.ts';
import type { RingDeviceStatus } from '../../status/cloud-status.ts';
import { deviceStatuses } from '../../status/device-status.ts';
import { codesInUse } from '../../status/watch-status.ts';
import type { MemberCore } from '../member-core.ts';
import type { RingParts } from '../member-parts.ts';
import type { Reconciler } from './reconciler.ts';

export interface RingControl extends Pick<Reconciler, 'retarget'> {
  /** The target of the running change, or else the ring. */
  goal(): Ring;
  progress(): RingProgress;
  /** By ring ID. */
  devices(): Promise<ReadonlyMap<number, RingDeviceStatus>>;
  /** The erasure codes of stored blobs and usable storage policies. */
  codes(): readonly Code[];
}

export function ringControl(
  { membership }: MemberCore,
  { change, replicator, policies }: RingParts & { readonly policies: readonly CodingPolicy[] },
  reconciler: Reconciler,
): RingControl {
  return {
    goal: () => change.target() ?? membership.map.ring,
    progress: () => change.progress(),
    devices: () => deviceStatuses({ membership, replicator }),
    codes: () => codesInUse({ membership, replicator, policies }),
    retarget: (...call) => reconciler.retarget(...call),
  };
}
