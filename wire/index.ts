/** The protocol between nodes. */
export { RpcClient } from './calls/rpc-client.ts';
export { type CallHandler, serveCalls } from './calls/serve.ts';
export * from './certificates.ts';
export { connectNode, type LocalNodeSocket, type NodeClient } from './client/node-client.ts';
export type * from './device-data.ts';
export * from './device-scan.ts';
export * from './device-service.ts';
export * from './disk-status.ts';
export { AcceptedConnections, updateIdentity } from './identity-changes.ts';
export {
  certificatesIn,
  connectWithinCluster,
  isRevoked,
  isTrustedPeer,
} from './peer-certificate.ts';
export type * from './row-owner.ts';
export { type DeviceServer, type ServeParts, serveDevices } from './server/serve-devices.ts';
export type { RingEpochs } from './server/session.ts';
export * from './settings.ts';
export * from './slices.ts';
export * from './sparse-scan.ts';
export { isProtocolRefused, nodeServerName, type TlsIdentity } from './tls.ts';
export * from './versions.ts';
