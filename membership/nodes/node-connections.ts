/** An API node's clients for storage nodes, over TLS or a local unix socket. */
import { connectNode, type TlsIdentity } from '#wire';
import type { MembershipContext } from '../context.ts';
import type { MembershipParts } from '../membership.ts';
import { fitsSocket, localSocketAt } from './node-socket.ts';

export function connectNodes(
  { tls, salt }: { readonly tls: TlsIdentity; readonly salt: Buffer | undefined },
  { settings, clock, random, net, log, observers, clusterId, name }: MembershipContext,
): MembershipParts['connect'] {
  return ({ socket, host, port, devices }, ringEpoch, isOtherNode) =>
    connectNode({
      ...(socket !== undefined && salt !== undefined && fitsSocket(socket)
        ? { nearby: localSocketAt(socket, salt) }
        : {}),
      address: { host, port },
      tls,
      ringEpoch,
      expectedDevices: devices,
      isOtherNode,
      cluster: clusterId,
      client: name,
      settings: settings.wire,
      clock,
      random,
      net,
      log,
      observers,
    });
}
