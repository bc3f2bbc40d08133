/** The network service: Neutron's 2.0 API, implemented with OVN. */

export { firstFreeRange } from './addresses/free-range.ts';
export { canonicalIp, parseCidr, parseIp, renderCidr, versionOf } from './addresses/ip.ts';
export * from './balancing/interface.ts';
export { containsIp } from './balancing/topology.ts';
export type { ExternalTraffic } from './external-traffic.ts';
export { ExternalTrafficMeter } from './external-traffic-meter.ts';
export { networkFailures } from './failures.ts';
export type * from './functions/interface.ts';
export type { HostPlan } from './host/backend.ts';
export { ensureNamespace } from './host/commands.ts';
export { firewallProblems } from './host/firewall/diagnosis.ts';
export {
  isProxyTraffic,
  type ProxySpec,
  type ProxyTraffic,
} from './host/functions/haproxy/messages.ts';
export type {
  HostNetwork,
  HostNetworkStatus,
  PluggedDevice,
  PluggedPort,
  PlugPort,
} from './host/host-network.ts';
export type { MetadataRequest } from './host/host-shapes.ts';
export { meshOverhead } from './host/members/mesh.ts';
export type { MetadataClient, MetadataHandler } from './host/metadata.ts';
export { physicalNetworksOf } from './host/physical.ts';
export { type NetworkHost, type NetworkHostParts, openNetworkHost } from './host/serve-host.ts';
export type { Uplink } from './host/switch.ts';
export { tearDownNetworks } from './host/teardown.ts';
export { networkMigrations } from './migrations.ts';
export type { Subnet } from './model/documents.ts';
export {
  type ConnectOptions,
  createNetworks,
  type Networks,
  type NetworksOptions,
} from './networks.ts';
export type { ServerAddress, ServerPort } from './server-ports.ts';
export type { AdoptedPort, NewServerPort, ServerPorts } from './servers.ts';
export { type NetworkSettings, networkSettings } from './settings.ts';
export { currentFloatingUsage } from './usage.ts';
