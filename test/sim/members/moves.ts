/** Changes of the machines' addresses. */
import type { Member } from '#membership/members/member';
import type { SimCluster } from './cluster.ts';

/** Restarts machines at other hosts, which are given by machine name. */
export function moveMachines(cluster: SimCluster, hosts: Readonly<Record<string, string>>): void {
  for (const [name, host] of Object.entries(hosts)) {
    const [member, disk] = [cluster.processes.get(name), cluster.disks.get(name)];
    if (member !== undefined) cluster.crash(member);
    if (disk !== undefined) disk.host = host;
  }
  for (const name of Object.keys(hosts)) cluster.start(name);
}

/** One running machine or all get new addresses, or two swap theirs. */
export function moveSome(cluster: SimCluster): void {
  const { scene, processes } = cluster;
  const running = [...processes.values()].map(({ core }) => core.mesh.self);
  const [one, other] = [scene.pick(running), scene.pick(running)];
  const fresh = ({ name }: Member) => [name, `${name}-at-${scene.clock.nowUs()}`] as const;
  const hosts = scene.pick([
    Object.fromEntries([fresh(one)]),
    Object.fromEntries(running.map(fresh)),
    { [one.name]: other.host, [other.name]: one.host },
  ]);
  scene.fault(`move ${Object.keys(hosts)}`);
  moveMachines(cluster, hosts);
}
