/** Changes of address, and the beacons by which members on one link find each other. */
import type { Beacon, BeaconListener } from '#membership/members/addresses/link-beacon';
import type { Member } from '#membership/members/member';
import type { SimCluster } from './cluster.ts';
import type { MemberNetwork, NetworkHost } from './network.ts';

export class SimLink {
  /** False on a routed network. */
  hasMulticast = true;
  private readonly network: MemberNetwork;
  private readonly listeners = new Map<NetworkHost, BeaconListener>();

  constructor(network: MemberNetwork) {
    this.network = network;
  }

  beaconOf(sender: NetworkHost, self: Member): Beacon {
    const { network, listeners } = this;
    return {
      announce: async (onHeard) => {
        listeners.set(sender, onHeard);
        for (const [receiver, listener] of this.hasMulticast ? listeners : []) {
          if (!receiver.clock.isAlive) listeners.delete(receiver);
          else if (!network.isCut(sender.name, receiver.name))
            receiver.clock.after(network.latencyMs(), () => listener(self.id, self));
        }
      },
      close: () => listeners.delete(sender),
    };
  }
}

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
