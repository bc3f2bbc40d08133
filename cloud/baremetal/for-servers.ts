/** Nodes as the compute service uses them. All calls are idempotent. */
import { conflict } from '#core/api';
import { findRows, updateRows } from '#core/state';
import { type BareMetalCore, getNode, labelOf, portsOf, type Tx } from './core.ts';
import { columnsOf, fieldsOf } from './node-fields.ts';
import type { NodeRow } from './tables.ts';
import { beginTransition, isProtected, transitions } from './transitions.ts';
import { detachVifs, isCabled, serverOf } from './wiring.ts';
import { beginPowerChange, type PowerChange } from './workflows/power.ts';

interface Deployment {
  readonly nodeId: string;
  readonly serverId: string;
  readonly name: string;
  readonly rootDisk: string;
  readonly imageId: string;
  readonly portIds: readonly string[];
}

/** An available node that is powered on may be in use, for example after a database restore. */
const isFree = (node: NodeRow): boolean =>
  node.provision_state === 'available' &&
  node.maintenance === 0 &&
  node.instance_uuid === null &&
  node.power_state === 'power off';

export function nodesForServers(core: BareMetalCore) {
  const { operations } = core.parts;
  return {
    list: async (uuid?: string) =>
      (await findRows(core.db, 'baremetal_node', uuid === undefined ? {} : { uuid })).map(
        (node) => ({
          id: node.uuid,
          resourceClass: node.resource_class ?? undefined,
          traits: JSON.parse(node.traits_json) as string[],
          isFree: isFree(node),
          serverId: serverOf(node),
          isOn: node.power_state === 'power on',
        }),
      ),
    deploy: (deployment: Deployment): Promise<boolean> =>
      core.change((transaction) => deploy(core, transaction, deployment)),
    setPower: async (change: PowerChange): Promise<void> => {
      const { operation_id: running } = await getNode(core.db, change.nodeId);
      if (running !== null) await operations.outcome(running);
      const { id } = await core.change((transaction) =>
        beginPowerChange(core, transaction, change),
      );
      const { state, error } = await operations.outcome(id);
      if (state !== 'succeeded')
        throw conflict(error?.message ?? 'The power change was cancelled. Retry.');
    },
    release: async (nodeId: string, serverId: string): Promise<void> => {
      if (serverOf(await getNode(core.db, nodeId)) !== serverId) return;
      // The server's ports are released as soon as this returns.
      await detachVifs(core, nodeId);
      await core.change(async (transaction) => {
        const node = await getNode(transaction, nodeId);
        if (serverOf(node) !== serverId) return;
        await core.update(transaction, nodeId, { root_disk: null });
        // A protected node keeps its data until an operator undeploys it.
        if (transitions.deleted.from.includes(node.provision_state) && !isProtected(node))
          await beginTransition(core, transaction, { node, verb: 'deleted' });
      });
    },
    watch: (listener: (nodeId: string) => void): void => {
      core.onChange = listener;
    },
  };
}

async function deploy(
  core: BareMetalCore,
  transaction: Tx,
  deployment: Deployment,
): Promise<boolean> {
  const node = await getNode(transaction, deployment.nodeId);
  const isOwn = serverOf(node) === deployment.serverId;
  if (!isOwn && !isFree(node))
    throw conflict(`Node ${labelOf(node)} is no longer available. Create the server again.`);
  if (node.operation_id !== null) return false;
  if (isOwn && node.root_disk === deployment.rootDisk) {
    if (node.provision_state === 'active') return true;
    throw conflict(
      node.last_error ?? `The deployment of node ${labelOf(node)} failed. Rebuild the server.`,
    );
  }
  if (!isOwn) await assignPorts(transaction, node, deployment.portIds);
  const instance_info = { image_source: deployment.imageId, display_name: deployment.name };
  const changes = {
    ...columnsOf({ ...fieldsOf(node), instance_uuid: deployment.serverId, instance_info }),
    root_disk: deployment.rootDisk,
  };
  await core.update(transaction, node.uuid, changes);
  await beginTransition(core, transaction, {
    node: { ...node, ...changes },
    verb: isOwn ? 'rebuild' : 'active',
  });
  return false;
}

async function assignPorts(
  transaction: Tx,
  node: NodeRow,
  portIds: readonly string[],
): Promise<void> {
  const free = (await portsOf(transaction, node.uuid)).filter(
    (port) => isCabled(port) && port.vif_id === null,
  );
  for (const [at, vif_id] of portIds.entries()) {
    const uuid = free[at]?.uuid;
    if (uuid === undefined)
      throw conflict(
        `Node ${labelOf(node)} has ${free.length} free NICs, but the server has ${portIds.length} ports. Request fewer networks.`,
      );
    await updateRows(transaction, 'baremetal_port', { uuid }, { vif_id });
  }
}
