/** How the controller reaches storage nodes on other machines: by the node protocol, with a certificate of its own. */
import { systemClock, type Undo } from '#common';
import { ensureCertificate, keepRenewed } from '#membership/certificates';
import type { ClusterNode } from '#membership/cluster-map';
import type { DataFolder } from '#membership/data-folder';
import { connectNode, type NodeClient } from '#wire';
import type { RoleContext } from './context.ts';

export async function nodeConnections(
  folder: DataFolder,
  context: RoleContext,
  opened: Undo,
): Promise<(node: ClusterNode, ringEpoch: number) => NodeClient> {
  const { settings, random, log, clusterId } = context;
  const renew = () =>
    ensureCertificate(folder, { file: 'controller', name: 'controller' }, context);
  const tls = keepRenewed(await renew(), { renew, log }, opened);
  return ({ host, port }, ringEpoch) =>
    connectNode({
      address: { host, port },
      tls,
      ringEpoch,
      cluster: clusterId,
      client: context.name,
      settings: settings.wire,
      clock: systemClock,
      random,
      log,
    });
}
