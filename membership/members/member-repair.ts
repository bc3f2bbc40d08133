/** Distributes repair: each member serves its replicator to the coordinator. */
import type { RepairService, Replicator } from '#replicator';
import type { MemberCore } from './member-core.ts';

export function shareRepair({ mesh, membership }: MemberCore, replicator: Replicator): void {
  mesh.offer<RepairService>('repair', replicator.service);
  replicator.shareWith(() =>
    membership.map.nodes.flatMap(({ name, devices }) => {
      const peer = mesh.others.get(name);
      // A silent member may run a replicator; one of release 0.3 does not.
      if (peer === undefined || peer.last?.abilities.includes('repair') === false) return [];
      return [{ name, devices, service: mesh.of<RepairService>(name, 'repair') }];
    }),
  );
}
