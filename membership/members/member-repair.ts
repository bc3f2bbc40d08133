/** Distributes repair: each member serves its replicator to the coordinator. */
import type { RepairService, Replicator } from '#replicator';
import type { MemberCore } from './member-core.ts';

export function shareRepair({ mesh, membership }: MemberCore, replicator: Replicator): void {
  mesh.offer<RepairService>('repair', replicator.service);
  replicator.shareWith(() =>
    membership.map.nodes.flatMap(({ name, devices }) => {
      if (!mesh.others.has(name)) return [];
      return [{ name, devices, service: mesh.of<RepairService>(name, 'repair') }];
    }),
  );
}
