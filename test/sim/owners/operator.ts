/** Replaces the row's owner by a ring change, or moves the row to another shard. */
import { fixedPlacement, type Placement, type RowChange, type Tables } from '#quorum';
import type { Mesh } from './member.ts';
import { movedStep, type RowClients, refAt, shards } from './row-clients.ts';

export const firstPlacement: Placement = fixedPlacement([0, 1, 2]);
const joint = { ...fixedPlacement([0, 1, 2, 3]), newcomersOf: () => 1, stayingOf: () => [1, 2] };

const rewrite: RowChange = (row) =>
  row === undefined ? 'delete-again' : { meta: row.meta, bytes: 0, body: row.meta };

export async function changeRing(mesh: Mesh, clients: RowClients): Promise<void> {
  const follow = async (placement: Placement) => {
    mesh.ring = { epoch: mesh.ring.epoch + 1, placement };
    await Promise.all(mesh.members.map((member) => member.follow()));
    mesh.leastEpoch = mesh.ring.epoch;
  };
  await follow(joint);
  // Any quorum of the joint ring overlaps every quorum of the next one.
  await repeat(mesh, (tables) => tables.update(refAt(clients.step), rewrite));
  await follow(fixedPlacement([3, 1, 2]));
}

export async function moveRow(mesh: Mesh, clients: RowClients): Promise<void> {
  const { table, from, to } = shards;
  const over = [from, to].map((partition) => ({ table, partition }));
  const rows = { table, leaving: [from], after: '', limit: 10, deletedSinceUs: 0 };
  while (clients.step < movedStep) {
    await mesh.time.sleep(mesh.random.unit() * 20);
    if (clients.step === movedStep - 1)
      await repeat(mesh, (tables) =>
        tables.carry({ ...rows, atOnceMax: 128, place: () => ({ from, to }) }),
      );
    const fence = { scope: 'c', epoch: ++clients.step };
    await repeat(mesh, (tables) => tables.raiseFence(fence, over));
  }
}

/** Through any member, until one succeeds. */
async function repeat(mesh: Mesh, run: (tables: Tables) => Promise<object>): Promise<void> {
  for (;;) {
    await mesh.time.sleep(1);
    const member = mesh.members[mesh.random.below(mesh.members.length)];
    if (member?.isAlive !== true) continue;
    const { cluster, died } = member.life;
    try {
      if ((await Promise.race([run(cluster.tables), died.promise])) !== 'died') return;
    } catch (error) {
      if (!(error instanceof member.release.Failure) || error.kind === 'bug') throw error;
    }
  }
}
