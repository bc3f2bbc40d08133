/** The network ports (VIFs) of a node that is deployed without the compute service. */
import Type from 'typebox';
import { conflict, invalid, parameter } from '#core/api';
import { findRow, updateRows } from '#core/state';
import { type BareMetalCore, labelOf, portsOf } from '../core.ts';
import { noExtraFields } from '../node-fields.ts';
import { requireUnlocked } from '../transitions.ts';
import { detachVifs, isCabled, reconnect } from '../wiring.ts';
import { requireNoServer } from './nodes.ts';
import { changeNode, nodeOf, type Routes, route } from './requests.ts';

const path = '/v1/nodes/:node/vifs';
const Id = Type.String({ maxLength: 36 });

export const vifRoutes = (core: BareMetalCore): Routes => [
  route.get(path, {
    policy: 'baremetal:node:vif:list',
    handle: async (request) => {
      const ports = await portsOf(core.db, (await nodeOf(core.db, request)).uuid);
      return { body: { vifs: ports.flatMap(({ vif_id: id }) => (id === null ? [] : { id })) } };
    },
  }),
  route.post(path, {
    policy: 'baremetal:node:vif:attach',
    body: Type.Object({ id: Id, port_uuid: Type.Optional(Id) }, noExtraFields),
    handle: async (request) => {
      const { id: vif_id, port_uuid } = request.body;
      const port = await changeNode(core, request, async (transaction, node) => {
        requireUnlocked(node);
        requireNoServer(node);
        if (await findRow(transaction, 'baremetal_port', { vif_id }))
          throw conflict(`VIF ${vif_id} is already attached. Detach it first.`);
        const free = (await portsOf(transaction, node.uuid)).find(
          (one) => isCabled(one) && one.vif_id === null && one.uuid === (port_uuid ?? one.uuid),
        );
        if (free === undefined)
          throw invalid(
            `Node ${labelOf(node)} has no free port with a local_link_connection. Create one, or detach a VIF.`,
          );
        await updateRows(transaction, 'baremetal_port', { uuid: free.uuid }, { vif_id });
        return free;
      });
      try {
        await core.parts.networks.reserve(vif_id, port.node_uuid);
      } catch (error) {
        await updateRows(core.db, 'baremetal_port', { uuid: port.uuid }, { vif_id: null });
        throw error;
      }
      await reconnect(core, port.node_uuid);
      return { status: 204 };
    },
  }),
  route.delete(`${path}/:vif`, {
    policy: 'baremetal:node:vif:detach',
    handle: async (request) => {
      const node = await nodeOf(core.db, request);
      const vif_id = parameter(request, 'vif');
      requireUnlocked(node);
      requireNoServer(node);
      if (!(await findRow(core.db, 'baremetal_port', { node_uuid: node.uuid, vif_id })))
        throw invalid(`VIF ${vif_id.slice(0, 64)} is not attached to node ${labelOf(node)}.`);
      await detachVifs(core, node.uuid, vif_id);
      return { status: 204 };
    },
  }),
];
