/** A node's NICs, and the interfaces of compute hosts that they are cabled to. */
import Type from 'typebox';
import { conflict, invalid, missing, parameter } from '#core/api';
import { deleteRows, findRow, insertRows, updateRows } from '#core/state';
import { type BareMetalCore, type Db, getNode, portsOf, type Tx } from '../core.ts';
import { Dictionary, Flag, isTrue, noExtraFields, parseFields, Uuid } from '../node-fields.ts';
import type { PortRow } from '../tables.ts';
import { requireUnlocked } from '../transitions.ts';
import { isCabled, reconnect } from '../wiring.ts';
import {
  applyNodePatch,
  equals,
  type Listing,
  linksTo,
  list,
  nodeOf,
  Patch,
  patchTypes,
  type Request,
  type Routes,
  route,
  selectFields,
  timeOf,
  type View,
} from './requests.ts';

const portsMax = 32;

const PortFields = Type.Object(
  {
    node_uuid: Uuid,
    address: Type.String({ pattern: '^[0-9a-fA-F][02468aceACE](:[0-9a-fA-F]{2}){5}$' }),
    pxe_enabled: Flag,
    extra: Dictionary,
    local_link_connection: Type.Object(
      {
        switch_info: Type.Optional(Type.String({ minLength: 1, maxLength: 255 })),
        port_id: Type.Optional(Type.String({ pattern: '^\\w[\\w.-]{0,14}$' })),
        switch_id: Type.Optional(Type.String({ maxLength: 64 })),
      },
      noExtraFields,
    ),
  },
  noExtraFields,
);

const fieldsOf = (port: PortRow) => ({
  node_uuid: port.node_uuid,
  address: port.address,
  pxe_enabled: port.pxe_enabled === 1,
  extra: JSON.parse(port.extra_json) as unknown,
  local_link_connection: {
    ...(isCabled(port) && { switch_info: port.link_host, port_id: port.link_device }),
    ...(port.link_switch_id !== null && { switch_id: port.link_switch_id }),
  },
});

const view = (request: Request, port: PortRow): View => ({
  ...fieldsOf(port),
  uuid: port.uuid,
  internal_info: port.vif_id === null ? {} : { tenant_vif_port_id: port.vif_id },
  portgroup_uuid: null,
  physical_network: null,
  created_at: timeOf(port.created_at_us),
  updated_at: timeOf(port.updated_at_us),
  links: linksTo(request, `ports/${port.uuid}`),
});

export function portRoutes(core: BareMetalCore): Routes {
  const byNode = async (ident: string) => equals('node_uuid')((await getNode(core.db, ident)).uuid);
  const listing: Listing<PortRow> = {
    name: 'ports',
    view,
    summary: ['uuid', 'address'],
    sortKeys: ['uuid', 'address', 'pxe_enabled', 'created_at', 'updated_at'],
    filters: {
      node: byNode,
      node_uuid: byNode,
      address: (value) => equals('address')(value.toLowerCase()),
    },
  };
  return [
    ...[
      '/v1/ports',
      '/v1/ports/detail',
      '/v1/nodes/:node/ports',
      '/v1/nodes/:node/ports/detail',
    ].map((path) =>
      route.get(path, {
        policy: 'baremetal:port:list_all',
        handle: async (request) => {
          const all = core.db.selectFrom('baremetal_port').selectAll();
          const node =
            request.params.node === undefined ? undefined : await nodeOf(core.db, request);
          return list(request, node ? all.where('node_uuid', '=', node.uuid) : all, listing);
        },
      }),
    ),
    route.post('/v1/ports', {
      policy: 'baremetal:port:create',
      body: Dictionary,
      handle: (request) =>
        core.change(async (transaction) => {
          const port = {
            ...readColumns(request.body),
            uuid: core.newId(),
            vif_id: null,
            created_at_us: core.nowUs(),
            updated_at_us: null,
          };
          await checkPort(transaction, port);
          await insertRows(transaction, 'baremetal_port', port);
          return { status: 201, body: view(request, port) };
        }),
    }),
    route.get('/v1/ports/:port', {
      policy: 'baremetal:port:get',
      handle: async (request) => ({
        body: selectFields(request, view(request, await portOf(core.db, request))),
      }),
    }),
    route.patch('/v1/ports/:port', {
      policy: 'baremetal:port:update',
      body: Patch,
      mediaTypes: patchTypes,
      handle: async (request) => {
        const port = await core.change(async (transaction) => {
          const before = await portOf(transaction, request);
          const after = {
            ...before,
            ...readColumns(applyNodePatch(fieldsOf(before), request.body)),
            updated_at_us: core.nowUs(),
          };
          if (after.node_uuid !== before.node_uuid || !isCabled(after))
            await requireUnused(transaction, before);
          await checkPort(transaction, after);
          await updateRows(transaction, 'baremetal_port', { uuid: after.uuid }, after);
          return after;
        });
        await reconnect(core, port.node_uuid);
        return { body: view(request, port) };
      },
    }),
    route.delete('/v1/ports/:port', {
      policy: 'baremetal:port:delete',
      handle: (request) =>
        core.change(async (transaction) => {
          const port = await portOf(transaction, request);
          await requireUnused(transaction, port);
          await deleteRows(transaction, 'baremetal_port', { uuid: port.uuid });
          return { status: 204 };
        }),
    }),
  ];
}

async function portOf(db: Db, request: Request): Promise<PortRow> {
  const uuid = parameter(request, 'port');
  const port = await findRow(db, 'baremetal_port', { uuid });
  if (port === undefined) throw missing(`Port ${uuid.slice(0, 64)} could not be found.`);
  return port;
}

function readColumns(input: View) {
  const fields = parseFields(
    PortFields,
    { pxe_enabled: true, extra: {}, local_link_connection: {} },
    input,
  );
  const { switch_info = null, port_id = null, switch_id = null } = fields.local_link_connection;
  if ((switch_info === null) !== (port_id === null))
    throw invalid(
      'local_link_connection needs both switch_info (a compute host) and port_id (its interface to the node).',
    );
  return {
    node_uuid: fields.node_uuid,
    address: fields.address.toLowerCase(),
    link_host: switch_info,
    link_device: port_id,
    link_switch_id: switch_id,
    pxe_enabled: Number(isTrue(fields.pxe_enabled)),
    extra_json: JSON.stringify(fields.extra),
  };
}

async function requireUnused(transaction: Tx, port: PortRow): Promise<void> {
  requireUnlocked(await getNode(transaction, port.node_uuid));
  if (port.vif_id !== null)
    throw invalid(`Port ${port.uuid} is attached to VIF ${port.vif_id}. Detach the VIF first.`);
}

async function checkPort(transaction: Tx, port: PortRow): Promise<void> {
  const { address, link_host, link_device } = port;
  requireUnlocked(await getNode(transaction, port.node_uuid));
  const isOther = (other: PortRow | undefined) => other !== undefined && other.uuid !== port.uuid;
  if ((await portsOf(transaction, port.node_uuid)).filter(isOther).length >= portsMax)
    throw invalid(`A node can have at most ${portsMax} ports. Delete one first.`);
  if (isOther(await findRow(transaction, 'baremetal_port', { address })))
    throw conflict(`A port with MAC address ${address} already exists.`);
  if (
    link_host &&
    link_device &&
    isOther(await findRow(transaction, 'baremetal_port', { link_host, link_device }))
  )
    throw conflict(
      `Another port uses the interface ${link_device} of ${link_host}. Give each NIC its own VLAN.`,
    );
}
