/** Keeps a compute host, named by UUID, for each bare-metal node with a resource class. */

import { KeyedLocks, messageOf } from '#common';
import { findRow, findRows } from '#core/state';
import type { ComputeCore, ComputeHost } from '../../core.ts';
import { removeHost } from '../../resources/hosts.ts';
import { type BareMetalNodes, bareMetalType, NodeDriver } from './node-driver.ts';

export async function followNodes(
  core: ComputeCore,
  nodes: BareMetalNodes,
  join: (host: ComputeHost) => Promise<() => void>,
): Promise<void> {
  const locks = new KeyedLocks();
  const joined = new Map<string, { readonly summary: string; leave(): void }>();

  function hostOf(nodeId: string): ComputeHost {
    const hypervisor = new NodeDriver({ core, nodes, nodeId, report: () => report(nodeId) });
    return {
      name: nodeId,
      hypervisor,
      deploy: (serverId) => hypervisor.deploy(serverId),
      nbdSocketPath: '',
      space: async () => ({ totalBytes: 0, freeBytes: 0 }),
    };
  }

  const report = (nodeId: string): Promise<void> =>
    locks.within(nodeId, async () => {
      const [node] = await nodes.list(nodeId);
      if (node?.resourceClass !== undefined) {
        const summary = JSON.stringify(node);
        if (joined.get(nodeId)?.summary !== summary)
          joined.set(nodeId, { summary, leave: await join(hostOf(nodeId)) });
        return;
      }
      joined.get(nodeId)?.leave();
      joined.delete(nodeId);
      const row = await findRow(core.db, 'compute_host', { name: nodeId, type: bareMetalType }, [
        'id',
      ]);
      if (row !== undefined) await core.change((transaction) => removeHost(transaction, row.id));
    });

  nodes.watch((nodeId) => {
    report(nodeId).catch((error: unknown) =>
      core.log.warn(
        { node: nodeId },
        `could not update the host of a bare-metal node: ${messageOf(error)}`,
      ),
    );
  });
  for (const { id } of await nodes.list()) await report(id);
  for (const { name } of await findRows(core.db, 'compute_host', { type: bareMetalType }, ['name']))
    await report(name);
}
