/** Enrolling, listing, changing and deleting nodes. */
import { sql } from 'kysely';
import { conflict, invalid } from '#core/api';
import { deleteRows, findRow, insertRows } from '#core/state';
import { type BareMetalCore, getNode, labelOf, type Tx, uuidPattern } from '../core.ts';
import {
  columnsOf,
  Dictionary,
  fieldsOf,
  interfaces,
  isTrue,
  NodeFields,
  parseFields,
  passwordMask,
} from '../node-fields.ts';
import type { NodeRow } from '../tables.ts';
import { isProtected, requireUnlocked, requireUnprotected } from '../transitions.ts';
import { connectNics, detachVifs, serverOf } from '../wiring.ts';
import {
  applyNodePatch,
  changeNode,
  equals,
  flagOf,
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

export const statesOf = (node: NodeRow): View => ({
  provision_state: node.provision_state,
  target_provision_state: node.target_provision_state,
  provision_updated_at: timeOf(node.provision_updated_at_us),
  power_state: node.power_state,
  target_power_state: node.target_power_state,
  last_error: node.last_error,
  console_enabled: false,
});

function view(request: Request, node: NodeRow): View {
  const fields = fieldsOf(node);
  return {
    ...Object.fromEntries(
      Object.entries(interfaces).map(([name, [first]]) => [`${name}_interface`, first]),
    ),
    ...fields,
    ...statesOf(node),
    uuid: node.uuid,
    name: node.name,
    description: node.description,
    resource_class: node.resource_class,
    instance_uuid: node.instance_uuid,
    automated_clean: fields.automated_clean === undefined ? null : isTrue(fields.automated_clean),
    protected: isProtected(node),
    protected_reason: fields.protected_reason ?? null,
    traits: JSON.parse(node.traits_json),
    maintenance: node.maintenance === 1,
    maintenance_reason: node.maintenance_reason,
    reservation: node.operation_id,
    chassis_uuid: null,
    driver_internal_info: { agent_last_heartbeat: timeOf(node.heartbeat_at_us) },
    created_at: timeOf(node.created_at_us),
    updated_at: timeOf(node.updated_at_us),
    inspection_finished_at: timeOf(node.inspection_finished_at_us),
    links: linksTo(request, `nodes/${node.uuid}`),
  };
}

const summary = ['uuid', 'name', 'instance_uuid', 'power_state', 'provision_state', 'maintenance'];
const listing: Listing<NodeRow> = {
  name: 'nodes',
  view,
  summary,
  sortKeys: [...summary, 'resource_class', 'created_at', 'updated_at', 'provision_updated_at'],
  filters: {
    instance_uuid: equals('instance_uuid'),
    provision_state: equals('provision_state'),
    resource_class: equals('resource_class'),
    maintenance: (value) => equals('maintenance')(Number(flagOf(value))),
    associated: (value) =>
      flagOf(value) ? sql`instance_uuid is not null` : sql`instance_uuid is null`,
    driver: (value) => sql`'redfish' = ${value}`,
    description_contains: (value) => sql`replace(description, ${value}, '') <> description`,
  },
};

export const nodeRoutes = (core: BareMetalCore): Routes => [
  ...['/v1/nodes', '/v1/nodes/detail'].map((path) =>
    route.get(path, {
      policy: 'baremetal:node:list_all',
      handle: (request) => list(request, core.db.selectFrom('baremetal_node').selectAll(), listing),
    }),
  ),
  route.post('/v1/nodes', {
    policy: 'baremetal:node:create',
    body: Dictionary,
    handle: async (request) => {
      const node = await enroll(core, request.body);
      return {
        status: 201,
        body: view(request, node),
        headers: { location: `${request.baseUrl}/v1/nodes/${node.uuid}` },
      };
    },
  }),
  route.get('/v1/nodes/:node', {
    policy: 'baremetal:node:get',
    handle: async (request) => ({
      body: selectFields(request, view(request, await nodeOf(core.db, request))),
    }),
  }),
  route.patch('/v1/nodes/:node', {
    policy: 'baremetal:node:update',
    body: Patch,
    mediaTypes: patchTypes,
    handle: async (request) => {
      const before = await nodeOf(core.db, request);
      const columns = await readColumns(
        core,
        before,
        applyNodePatch(fieldsOf(before), request.body),
      );
      await changeNode(core, request, async (transaction, node) => {
        requireUnlocked(node);
        if (node.updated_at_us !== before.updated_at_us)
          throw conflict(`Node ${labelOf(node)} was changed concurrently. Retry.`);
        if (
          columns.instance_uuid !== node.instance_uuid ||
          columns.resource_class !== node.resource_class
        )
          requireNoServer(node);
        await checkColumns(transaction, { ...node, ...columns });
        await core.update(transaction, node.uuid, columns);
      });
      return { body: view(request, await getNode(core.db, before.uuid)) };
    },
  }),
  route.delete('/v1/nodes/:node', {
    policy: 'baremetal:node:delete',
    handle: async (request) => {
      const { uuid } = deletable(await nodeOf(core.db, request));
      await detachVifs(core, uuid);
      await connectNics(core, uuid, 'nothing');
      await core.change(async (transaction) => {
        deletable(await getNode(transaction, uuid));
        await deleteRows(transaction, 'baremetal_port', { node_uuid: uuid });
        await deleteRows(transaction, 'baremetal_node', { uuid });
        core.announce(transaction, uuid);
      });
      return { status: 204 };
    },
  }),
];

export function requireNoServer(node: NodeRow): void {
  if (serverOf(node) !== undefined)
    throw invalid(
      `Node ${labelOf(node)} is associated with instance ${node.instance_uuid}. Use openstack server rebuild or delete.`,
    );
}

function deletable(node: NodeRow): NodeRow {
  requireUnlocked(node);
  requireUnprotected(node);
  requireNoServer(node);
  if (
    node.maintenance === 1 ||
    ['enroll', 'manageable', 'available'].includes(node.provision_state)
  )
    return node;
  throw conflict(
    `Can not delete node "${labelOf(node)}" while it is in provision state "${node.provision_state}". Undeploy or manage it, or set maintenance.`,
  );
}

async function enroll(core: BareMetalCore, { uuid: input, ...fields }: View): Promise<NodeRow> {
  const uuid = input ?? core.newId();
  if (typeof uuid !== 'string' || !uuidPattern.test(uuid))
    throw invalid('Invalid value for uuid. Use a UUID in lower case.');
  const columns = await readColumns(core, { uuid, password: null }, fields);
  return core.change(async (transaction) => {
    if (await findRow(transaction, 'baremetal_node', { uuid }))
      throw conflict(`A node with UUID ${uuid} already exists.`);
    await insertRows(transaction, 'baremetal_node', {
      ...columns,
      uuid,
      traits_json: '[]',
      disk_count: 0,
      provision_state: 'enroll',
      maintenance: 0,
      created_at_us: core.nowUs(),
    });
    const node = await getNode(transaction, uuid);
    await checkColumns(transaction, node);
    return node;
  });
}

/** Invariant: the password is replaced by its mask here, so no view can show it. */
async function readColumns(
  core: BareMetalCore,
  before: Pick<NodeRow, 'uuid' | 'password'>,
  input: View,
) {
  const fields = parseFields(
    NodeFields,
    { driver_info: {}, properties: {}, instance_info: {}, extra: {} },
    input,
  );
  const plain = fields.driver_info.redfish_password;
  if (plain === undefined) return { ...columnsOf(fields), password: null };
  return {
    ...columnsOf({
      ...fields,
      driver_info: { ...fields.driver_info, redfish_password: passwordMask },
    }),
    password:
      plain === passwordMask
        ? before.password
        : await core.parts.passwords.encrypt(before.uuid, plain),
  };
}

async function checkColumns(transaction: Tx, node: NodeRow): Promise<void> {
  if (/^(detail|\.\.?)$/.test(node.name ?? '') || uuidPattern.test(node.name?.toLowerCase() ?? ''))
    throw invalid(`The node name ${node.name} is reserved. Choose another.`);
  if (isProtected(node) && node.provision_state !== 'active')
    throw invalid(`Node ${labelOf(node)} cannot be protected, because it is not active.`);
  const others = transaction
    .selectFrom('baremetal_node')
    .select('uuid')
    .where('uuid', '<>', node.uuid);
  for (const column of ['name', 'instance_uuid'] as const)
    if (node[column] !== null && (await others.where(column, '=', node[column]).executeTakeFirst()))
      throw conflict(`A node with ${column} ${node[column]} already exists.`);
}
