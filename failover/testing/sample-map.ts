/** A cluster map with 64 partitions and three replicas. Each machine is a zone of two devices. */
import type { ClusterMap } from '#membership/cluster-map';
import { buildRing } from '#ring';

export function sampleClusterMap(machines: readonly string[]): ClusterMap {
  const nodes = machines.map((name, index) => ({
    name,
    host: `10.0.0.${index}`,
    port: 1,
    devices: [2 * index, 2 * index + 1],
  }));
  const devices = nodes.flatMap(({ host: ip, port, devices }, zone) =>
    devices.map((id) => ({
      id,
      zone,
      ip,
      port,
      region: 1,
      replicationIp: ip,
      replicationPort: port,
      device: `d${id + 1}`,
      weight: 1,
      meta: '',
    })),
  );
  const options = { partPower: 6, replicas: 3, overload: 0, minPartHours: 0, seed: 0 };
  return { clusterId: 'cluster1', epoch: 1, ring: buildRing({ ...options, devices }).ring, nodes };
}
