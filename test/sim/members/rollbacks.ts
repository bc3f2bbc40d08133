/** A member that is restored to a snapshot. */
import type { SimCluster } from './cluster.ts';
import type { Operator } from './operator.ts';

const roundMs = 500;

/**
 * In a healthy cluster, a minority misses changes. Then the others go down, and the minority
 * returns beside a member that has forgotten those changes, so that they could form a quorum.
 */
export async function rollBackMember(cluster: SimCluster, operator: Operator): Promise<void> {
  const { scene, disks, processes } = cluster;
  const names = cluster.checks.record.members.map(({ name }) => name);
  const victim = scene.pick(names);
  const disk = disks.get(victim);
  if (disk === undefined) return;
  for (const [name, { positions }] of disks)
    scene.check(positions.rollbacks <= cluster.rollbacks, `${name} wrongly lost its vote`);
  const missing = names.filter((name) => name !== victim).slice(-((names.length - 1) >> 1));
  const crash = (some: readonly string[]) => {
    for (const member of some.flatMap((name) => processes.get(name) ?? [])) cluster.crash(member);
  };
  const write = async (forMs: number) => {
    for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += roundMs) {
      operator.write();
      await scene.clock.sleep(roundMs);
    }
  };
  // Otherwise the minority cannot tell, and the victim must wait for the others.
  const early = scene.random.below(2) === 0 ? disk.snapshot() : undefined;
  await write(5_000);
  scene.fault(`crash ${missing}`);
  crash(missing);
  if (early === undefined) await write(16_000);
  const restore = early ?? disk.snapshot();
  await write(10_000);
  scene.fault(`all crash, and ${victim} goes back`);
  crash(names);
  restore();
  cluster.rollbacks++;
  for (const name of [...missing, victim]) cluster.start(name);
  await write(15_000);
}
