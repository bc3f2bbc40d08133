/** The port at which storage nodes, compute hosts and members connect. */
import { HostsListener } from '#membership/members/cluster-listener';
import { inviteCalls } from '#membership/nodes/invite-calls';
import { admit, nodeCalls } from '#membership/nodes/node-calls';
import { repairingNodes } from '#membership/nodes/repair-calls';
import { addressOf } from '#membership/ports';
import type { CloudStatus } from '#membership/status/cloud-status';
import { ensureCa } from '#membership/tls/certificates';
import { renewalResponse } from '#membership/tls/node-certificate';
import type { Gateway } from '../interfaces/gateway.ts';
import type { ControlCalls } from '../interfaces/plane-interfaces.ts';
import type { ServerContext } from '../process/context.ts';
import type { DataPlaneParts } from './parts.ts';
import type { Storage } from './storage.ts';

interface ClusterPortParts extends DataPlaneParts, Storage {
  readonly gateway: Gateway;
  status(): Promise<CloudStatus>;
}

export interface ClusterPort {
  readonly listener: HostsListener;
  /** The calls that invite, list and remove machines. */
  readonly calls: ControlCalls;
}

export async function openClusterPort(
  parts: ClusterPortParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<ClusterPort> {
  const { clusterId, random, log, net } = context;
  const { folder, membership, links, members } = parts;
  opened.defer(() => links.close());
  membership.publishTo([links]);
  parts.replicator.shareWith(() => repairingNodes(membership, links));
  const address = addressOf(parts.baseAddress, 'hosts');
  const shareFiles = async () => members?.hooks()?.shareFiles();
  const nodeParts = { ...parts, random, clusterId, address, shareFiles };
  const listener = new HostsListener({
    ...parts,
    log,
    net,
    clock: context.clock,
    address,
    tls: parts.certificates,
    renew: async (old) => renewalResponse(old, await ensureCa(folder, context), context),
    nodes: {
      isNode: (certificate) => links.isNode(certificate),
      welcome: (socket) => links.welcome(socket),
      admit: (socket) => admit(socket, nodeParts),
    },
  });
  const calls = { ...nodeCalls(nodeParts), ...(members && inviteCalls(nodeParts)) };
  return { listener, calls };
}
