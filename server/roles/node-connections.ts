/** How an API node reaches storage nodes: by the node protocol, over TLS or a unix socket of this machine. */
import { systemClock, type Undo } from '#common';
import type { ClusterNode } from '#membership/cluster-map';
import type { DataFolder } from '#membership/folder/data-folder';
import { ensureCertificate, keepRenewed } from '#membership/tls/certificates';
import { connectNode, type NodeClient, type TlsIdentity } from '#wire';
import type { RoleContext } from './context.ts';
import { fitsSocket, nearbyAt } from './node-socket.ts';

/** For a cloud of `pileus up`. It is renewed in place. */
export async function openControllerCertificate(
  folder: DataFolder,
  context: RoleContext,
  opened: Undo,
): Promise<TlsIdentity> {
  const renew = () =>
    ensureCertificate(folder, { file: 'controller', name: 'controller' }, context);
  return keepRenewed(await renew(), { renew, log: context.log }, opened);
}

export function connectNodes(
  { tls, salt }: { readonly tls: TlsIdentity; readonly salt: Buffer | undefined },
  { settings, random, log, clusterId, name }: RoleContext,
): (node: ClusterNode, ringEpoch: number) => NodeClient {
  return ({ socket, host, port }, ringEpoch) =>
    connectNode({
      ...(socket !== undefined && salt !== undefined && fitsSocket(socket)
        ? { nearby: nearbyAt(socket, salt) }
        : {}),
      address: { host, port },
      tls,
      ringEpoch,
      cluster: clusterId,
      client: name,
      settings: settings.wire,
      clock: systemClock,
      random,
      log,
    });
}
