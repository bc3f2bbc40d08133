/** Trunks: a guest's port that carries other networks as VLANs. */

import type { Caller, Route } from '#core/api';
import { type Actor, actorOf, type Request, route } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { badRequest, fail } from '../failures.ts';
import {
  createOnly,
  type Input,
  mutable,
  type Reader,
  readOnly,
  readValue,
  required,
  standardFields,
} from '../model/attributes.ts';
import { insertCounted } from '../model/counted.ts';
import type { Port, SubPort, Trunk } from '../model/documents.ts';
import { enforce } from '../model/enforcement.ts';
import { notFound } from '../model/not-found.ts';
import { flag, integerIn, listOf, name, oneOf, record, toNumber, uuid } from '../model/readers.ts';
import { type Resource, standardNames } from '../model/resource.ts';
import { AnyBody, getInPath } from '../model/routes.ts';
import { plainView } from '../model/views.ts';
import { statusOf } from './ports/views.ts';

const subPort: Reader = record({
  port_id: { read: uuid, required: true },
  segmentation_type: { read: oneOf(['vlan']), required: true },
  segmentation_id: { read: (value) => integerIn(1, 4_094)(toNumber(value)), required: true },
});
const subPorts = listOf(subPort, 128);
/** Clients send back whole subport objects; only `port_id` is used. */
const removedPorts = listOf(
  record({
    port_id: { read: uuid, required: true },
    segmentation_type: { read: (value) => value },
    segmentation_id: { read: (value) => value },
  }),
  128,
);

const attributes = {
  ...standardFields(name),
  admin_state_up: mutable(flag, true),
  port_id: required(uuid),
  sub_ports: createOnly(subPorts, [], { filter: false, sort: false }),
  status: readOnly({ filter: false }),
};

export function trunks(core: NetworkCore): Resource<'trunk'> {
  return {
    ...standardNames('trunk', '/v2.0/trunks'),
    attributes,
    indexed: { name: 'name', port_id: 'port_id' },
    views: async (db, documents) => {
      const ids = documents.map((one) => one.port_id);
      const parents = await core.byId(db, 'port', ids);
      return documents.map((trunk) => {
        const parent = parents.get(trunk.port_id);
        return {
          ...plainView(attributes, trunk),
          status: parent === undefined ? 'DOWN' : statusOf(core, parent),
        };
      });
    },
    create: async (tx, values, { actor }) => {
      const input = values as unknown as Trunk;
      checkUnique(input.sub_ports);
      await usablePort(core, tx, input.port_id, actor);
      await checkSubPorts(core, tx, input.port_id, [], input.sub_ports, actor);
      const trunk = await insertCounted(core, tx, 'trunk', values);
      await own(core, tx, trunk, trunk.sub_ports);
      return trunk;
    },
    update: (tx, before, values) => core.update(tx, 'trunk', before, values),
    remove: async (tx, trunk) => {
      refuseDisabled(trunk);
      const parent = await core.find(tx, 'port', trunk.port_id);
      if (parent !== undefined && parent['binding:host_id'] !== '' && parent.device_id !== '')
        throw fail('trunk-in-use', `Trunk ${trunk.id} is currently in use.`);
      await disown(core, tx, trunk.sub_ports);
      await core.remove(tx, trunk);
    },
    lock: () => 'network trunks',
  };
}

async function usablePort(core: NetworkCore, tx: Tx, id: string, actor: Actor): Promise<void> {
  const port = await core.find(tx, 'port', id);
  if (port === undefined || (!actor.isAdmin && port.project_id !== actor.projectId))
    throw notFound('port', id);
  const [parentOf] = await core.list(tx, 'trunk', { by: { port_id: id } });
  if (parentOf !== undefined)
    throw fail(
      'parent-port-in-use',
      `Port ${id} is currently in use as a parent of trunk ${parentOf.id}.`,
    );
  const [childOf] = await core.list(tx, 'trunk', { by: { sub_port: id } });
  if (childOf !== undefined)
    throw fail('port-in-use', `Port ${id} is in use by trunk ${childOf.id}.`);
}

function refuseDisabled(trunk: Trunk): void {
  if (!trunk.admin_state_up)
    throw fail('trunk-disabled', `Trunk ${trunk.id} is currently disabled.`);
}

function checkUnique(input: readonly SubPort[]): void {
  for (const value of ['port_id', 'segmentation_id'] as const)
    if (new Set(input.map((one) => one[value])).size < input.length)
      throw badRequest(
        `Invalid input for sub_ports. Reason: duplicate ${value}. Each subport needs its own.`,
      );
}

async function checkSubPorts(
  core: NetworkCore,
  tx: Tx,
  parentId: string,
  held: readonly SubPort[],
  input: readonly SubPort[],
  actor: Actor,
): Promise<void> {
  const numbers = new Set(held.map((one) => one.segmentation_id));
  if (input.some((one) => numbers.has(one.segmentation_id)))
    throw fail(
      'duplicate-sub-port',
      'segmentation_type vlan and segmentation_id already in use on trunk.',
    );
  const mtuOf = async (port: Port) => (await core.get(tx, 'network', port.network_id)).mtu;
  const most = await mtuOf(await core.get(tx, 'port', parentId));
  for (const { port_id: id } of input) {
    if (id === parentId)
      throw fail(
        'parent-port-in-use',
        `Port ${id} is the parent of this trunk and cannot also be a subport. Use another port.`,
      );
    await usablePort(core, tx, id, actor);
    const port = await core.get(tx, 'port', id);
    const mtu = await mtuOf(port);
    if (mtu > most)
      throw fail(
        'sub-port-mtu-greater-than-trunk-port-mtu',
        `MTU ${mtu} of subport ${id} cannot be greater than MTU ${most} of trunk ${parentId}.`,
      );
    if (port.device_id !== '')
      throw fail(
        'port-in-use',
        `Port ${id} is in use by ${port.device_id}. Detach it before you add it to a trunk.`,
      );
  }
}

const owner = 'trunk:subport';

async function own(
  core: NetworkCore,
  tx: Tx,
  trunk: Trunk,
  subs: readonly SubPort[],
): Promise<void> {
  for (const { port_id: id } of subs)
    await core.update(tx, 'port', await core.get(tx, 'port', id), {
      device_owner: owner,
      device_id: trunk.id,
    });
}

async function disown(core: NetworkCore, tx: Tx, subs: readonly SubPort[]): Promise<void> {
  for (const { port_id: id } of subs) {
    const port = await core.find(tx, 'port', id);
    if (port !== undefined)
      await core.update(tx, 'port', port, { device_owner: '', device_id: '' });
  }
}

export function trunkActions(core: NetworkCore): Route<Caller>[] {
  const resource = trunks(core);
  const change = (
    verb: string,
    run: (tx: Tx, trunk: Trunk, request: Request) => Promise<readonly SubPort[]>,
  ) =>
    route.put(`/v2.0/trunks/:id/${verb}`, {
      policy: 'any-token',
      body: AnyBody,
      handle: async (request) => {
        const actor = actorOf(request);
        const after = await core.change(async (tx) => {
          const { document, target } = await getInPath(core, tx, resource, request);
          enforce(actor, verb, target);
          return await core.update(tx, 'trunk', document, {
            sub_ports: await run(tx, document, request),
          });
        }, 'network trunks');
        const [view] = await resource.views(core.db, [after], actor);
        return { body: view };
      },
    });
  return [
    route.get('/v2.0/trunks/:id/get_subports', {
      policy: 'any-token',
      handle: async (request) => {
        const { document } = await getInPath(core, core.db, resource, request);
        return { body: { sub_ports: document.sub_ports } };
      },
    }),
    change('add_subports', async (tx, trunk, request) => {
      refuseDisabled(trunk);
      const input = readSubPorts(subPorts, request);
      checkUnique(input);
      await checkSubPorts(core, tx, trunk.port_id, trunk.sub_ports, input, actorOf(request));
      await own(core, tx, trunk, input);
      return [...trunk.sub_ports, ...input];
    }),
    change('remove_subports', async (tx, trunk, request) => {
      refuseDisabled(trunk);
      const input = readSubPorts(removedPorts, request);
      const removed = input.map((one) => one.port_id);
      const unknownId = removed.find((id) => !trunk.sub_ports.some((one) => one.port_id === id));
      if (unknownId !== undefined)
        throw fail(
          'sub-port-not-found',
          `SubPort on trunk ${trunk.id} with parent port ${unknownId} could not be found.`,
        );
      await disown(
        core,
        tx,
        trunk.sub_ports.filter((one) => removed.includes(one.port_id)),
      );
      return trunk.sub_ports.filter((one) => !removed.includes(one.port_id));
    }),
  ];
}

function readSubPorts(read: Reader, request: Request): SubPort[] {
  return readValue('sub_ports', read, (request.body as Input).sub_ports ?? null) as SubPort[];
}
