/** The ring and the API nodes that simulated gateways run on. */
import { volumeReferrers } from '#block-gateway';
import { buildRing, parseRingSpec, type Ring } from '#ring';
import { ApiNode } from '../simulation/api-node.ts';

/** One device in each zone. */
export function ringOfZones(zones: readonly number[]): Ring {
  const devices = zones.map((zone, id) => ({
    id,
    region: 1,
    zone,
    ip: `10.0.0.${zone}`,
    port: 6200,
    device: `d${zone}`,
    weight: 100,
  }));
  const spec = { part_power: 3, replicas: 3, overload: 0, min_part_hours: 0, seed: 1, devices };
  return buildRing(parseRingSpec(spec)).ring;
}

export function gatewayNode(parts: ConstructorParameters<typeof ApiNode>[0]): ApiNode {
  // Getters, because a restart replaces the cluster client.
  const referrers = volumeReferrers({
    get tables() {
      return node.cluster.tables;
    },
    get blobs() {
      return node.cluster.blobs;
    },
  });
  const node: ApiNode = new ApiNode({ ...parts, referrers });
  return node;
}
