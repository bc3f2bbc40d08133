/**
 * A removed member cannot upload the write log that a release up to 0.7 keeps on its disk, with the
 * latest flushed writes of its volumes with durability `local`.
 */
import type { VolumesOfGateway } from '#block-gateway';
import { Failure } from '#common';
import { stateIn } from '../liveness/verdict.ts';
import type { MemberContext } from '../member-interfaces.ts';

interface RemovalCalls {
  /** Returns the ID of the first volume that must stay open. */
  closeLocalVolumes(): Promise<string | undefined>;
}

const service = 'local-volumes';

export function refuseRemovalWithLocalVolumes(
  member: MemberContext,
  { held, local }: VolumesOfGateway['routerParts'],
): void {
  const { peers } = member;
  peers.offer<RemovalCalls>(service, {
    closeLocalVolumes: async () => {
      for (const { head, failed } of held.volumes())
        if (failed === undefined && head.durability === 'local' && !(await local.handOver(head)))
          return head.contentOf ?? head.id;
      return undefined;
    },
  });
  member.onRemove(async ({ name }) => {
    if (stateIn(peers.verdict(), name) === 'down') return;
    const volume = await peers.of<RemovalCalls>(name, service).closeLocalVolumes();
    if (volume === undefined) return;
    const message = `Member ${name} has the only copy of recent writes to volume ${volume}. Upgrade that member, or detach the volume. If the storage is full, free space first`;
    throw new Failure('conflict', 'node-needed', message);
  });
}
