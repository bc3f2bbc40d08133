export { networkMigrations } from '#core/schemas/network/migrations';
export { type NetworkSettings, networkSettings } from '#core/schemas/network/settings';
export { firstFreeRange } from './addresses/free-range.ts';
export { canonicalIp, parseCidr, parseIp, renderCidr, versionOf } from './addresses/ip.ts';
export * from './balancing/interface.ts';
export { containsIp } from './balancing/topology.ts';
export { ExternalTrafficMeter } from './external-traffic-meter.ts';
export { networkFailures } from './failures.ts';
export type * from './functions/interface.ts';
export { firewallProblems } from './host/firewall/diagnosis.ts';
export {
  isProxyTraffic,
  type ProxySpec,
  type ProxyTraffic,
} from './host/functions/haproxy/messages.ts';
export type { HostNetwork } from './host/host-network.ts';
export type { MetadataRequest } from './host/host-shapes.ts';
export { meshOverhead } from './host/members/mesh.ts';
export type { PlugPort } from './host/ports/port-bridges.ts';
export { type NetworkHost, openNetworkHost } from './host/serve-host.ts';
export { tearDownNetworks } from './host/teardown.ts';
export type { Subnet } from './model/document.ts';
export { createNetworks, type Networks } from './networks.ts';
export type { Cipher, EncryptedKey } from './resources/vpn/documents.ts';
export type { ServerAddress, ServerPort } from './server-ports.ts';
export type { ServerPorts } from './servers.ts';
export { currentFloatingUsage } from './usage.ts';
