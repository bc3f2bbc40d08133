/** Auto-allocated topology: a project's network, subnet and router, created on demand. */
import type { ApiReply, Caller, Route } from '#core/api';
import { type Actor, actorOf, type Request, route, systemActor } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { fail } from '../failures.ts';
import type { Network, Router } from '../model/documents.ts';
import { createAsSystem } from '../model/resource.ts';
import { param } from '../model/routes.ts';
import { claim, claimant } from '../model/store.ts';
import { networks } from './networks.ts';
import { addInterface, removeInterface } from './routers/interfaces.ts';
import { routers } from './routers/routers.ts';
import { subnets } from './subnets.ts';

const scope = 'auto-allocated topology';

export function topologyRoutes(core: NetworkCore): Route<Caller>[] {
  const path = '/v2.0/auto-allocated-topology/:project_id';
  return [
    route.get(path, {
      policy: 'any-token',
      handle: (request) => getTopology(core, request),
    }),
    route.delete(path, {
      policy: 'any-token',
      handle: (request) => removeTopology(core, request),
    }),
  ];
}

function projectInPath(request: Request, actor: Actor): string {
  const requested = param(request, 'project_id');
  const project =
    requested === 'None' || requested === 'null' ? (actor.projectId ?? '') : requested;
  if (!actor.isAdmin && project !== actor.projectId)
    throw fail('policy-not-authorized', 'rule:get_auto_allocated_topology is disallowed by policy');
  return project;
}

async function getTopology(core: NetworkCore, request: Request): Promise<ApiReply> {
  const project = projectInPath(request, actorOf(request));
  const dry = request.query.getAll('fields').includes('dry-run');
  if (dry) {
    await core.change((tx) => requirements(core, tx));
    return { body: { auto_allocated_topology: { id: 'dry-run=pass', tenant_id: project } } };
  }
  const id = await ensureTopology(core, project);
  return { body: { auto_allocated_topology: { id, tenant_id: project, project_id: project } } };
}

export async function ensureTopology(core: NetworkCore, project: string): Promise<string> {
  const present = await claimant(core.db, scope, project);
  if (present !== undefined && (await core.find(core.db, 'network', present)) !== undefined)
    return present;
  return await core.change((tx) => makeTopology(core, tx, project), 'network subnets');
}

async function requirements(core: NetworkCore, tx: Tx): Promise<Network> {
  const external = (await core.list(tx, 'network')).find(
    (one) => one['router:external'] && one.is_default,
  );
  if (external === undefined)
    throw fail('auto-allocation-failure', 'Deployment error: No default router:external network.');
  return external;
}

async function makeTopology(core: NetworkCore, tx: Tx, project: string): Promise<string> {
  const external = await requirements(core, tx);
  const created = await createAsSystem(tx, networks(core), project, {
    name: 'auto_allocated_network',
  });
  await claim(tx, scope, project, created.id);
  const pools = await core.list(tx, 'subnetpool');
  const pool = pools.find((one) => one.is_default && one.ip_version === 4);
  const subnetInput =
    pool === undefined ? { cidr: await freeRange(core, tx, project) } : { subnetpool_id: pool.id };
  const subnet = await createAsSystem(tx, subnets(core), project, {
    name: 'auto_allocated_subnet_v4',
    network_id: created.id,
    ip_version: 4,
    ...subnetInput,
  });
  const router = await createAsSystem(tx, routers(core), project, {
    name: 'auto_allocated_router',
    external_gateway_info: { network_id: external.id },
  });
  await addInterface(core, tx, router, { subnet_id: subnet.id }, systemActor(project));
  return created.id;
}

/** Without a default subnet pool: the first /24 of 10.0/16 that the project does not use. */
async function freeRange(core: NetworkCore, tx: Tx, project: string): Promise<string> {
  const used = new Set(
    (await core.list(tx, 'subnet', { projectId: project })).map((one) => one.cidr),
  );
  for (let third = 0; third < 256; third++)
    if (!used.has(`10.0.${third}.0/24`)) return `10.0.${third}.0/24`;
  throw fail(
    'auto-allocation-failure',
    'Deployment error: no free CIDR is left for the automatic subnet. Delete an unused subnet, or create the network manually.',
  );
}

async function removeTopology(core: NetworkCore, request: Request): Promise<ApiReply> {
  const actor = actorOf(request);
  const project = projectInPath(request, actor);
  const rule = 'delete_auto_allocated_topology';
  if (!actor.may(rule, { project_id: project }))
    throw fail('policy-not-authorized', `rule:${rule} is disallowed by policy`);
  await core.change(async (tx) => {
    const id = await claimant(tx, scope, project);
    const network = id === undefined ? undefined : await core.find(tx, 'network', id);
    if (network === undefined)
      throw fail(
        'auto-allocation-not-found',
        `Project ${project} has no auto-allocated topology to delete.`,
      );
    await removeRouters(core, tx, network);
    const resource = networks(core);
    await resource.remove?.(tx, network, { actor: systemActor(project), explicit: new Set() });
  });
  return { status: 204 };
}

async function removeRouters(core: NetworkCore, tx: Tx, network: Network): Promise<void> {
  const legs = await core.list(tx, 'port', {
    projectId: network.project_id,
    by: { network_id: network.id, device_owner: 'network:router_interface' },
  });
  const resource = routers(core);
  for (const leg of legs) {
    const router: Router = await core.get(tx, 'router', leg.device_id);
    await removeInterface(core, tx, router, { port_id: leg.id });
    await resource.remove?.(tx, router, { actor: systemActor(undefined), explicit: new Set() });
  }
}
