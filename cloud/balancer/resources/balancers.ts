/** Load balancers, with their status trees, statistics and failover. */

import { canonicalIp } from '#cloud/network';
import { type ApiReply, type Caller, projectOf, type Route } from '#core/api';
import { type BalancerCore, type Request, route } from '../core.ts';
import { ensureValid } from '../failures.ts';
import { proxyOf } from '../forwarding/declaration.ts';
import { changeTree, tenantFor } from '../model/change.ts';
import { inputs } from '../model/editor.ts';
import { flag, matching, nullable } from '../model/fields.ts';
import { ruleOf } from '../policies.ts';
import { type ChildResource, locateInPath, partRoutes, rootOf, viewOf } from './collection.ts';
import { replicasOf } from './flavors.ts';
import type { ObjectLocation } from './views.ts';

const path = '/lbaas/loadbalancers';
const projectId = nullable(matching(/^[\w-]+$/, 'a project ID', 64));

const balancers = (core: BalancerCore): ChildResource => ({
  kind: 'loadbalancer',
  path,
  names: ['loadbalancer', 'loadbalancers'],
  rootOf: (input, request) => ({
    id: core.newId(),
    projectId: projectId(input.project_id ?? input.tenant_id, 'project_id') ?? projectOf(request),
  }),
  create: async (editor, { listeners, pools, ...input }, { request, tx }) => {
    const balancer = editor.add('loadbalancer', input);
    const { vip_port_id: portId, vip_network_id: networkId, vip_subnet_id: subnetId } = balancer;
    ensureValid(
      portId ?? networkId ?? subnetId,
      'VIP must contain one of: vip_port_id, vip_network_id, vip_subnet_id.',
    );
    const address = canonicalIp(balancer.vip_address ?? '') ?? null;
    const replicas = await replicasOf(tx, balancer, input.provider != null);
    const vip = await core.cloud.networks.balancing.claim(tx, {
      ...tenantFor(request, editor.tree),
      balancerId: balancer.id,
      portId,
      networkId,
      subnetId,
      address,
    });
    for (const pool of inputs(pools, 'pools')) editor.addPool(pool);
    for (const listener of inputs(listeners, 'listeners')) editor.addListener(listener);
    return Object.assign(balancer, {
      vip_port_id: vip.portId,
      vip_network_id: vip.networkId,
      vip_subnet_id: vip.subnetId,
      vip_address: vip.address,
      isVipOnProxy: vip.isOnProxy,
      replicas: vip.isOnProxy ? 1 : replicas,
    });
  },
  checkDeletion: ({ id, objects }, { query }) =>
    ensureValid(
      flag(false)(query.get('cascade'), 'cascade') ||
        objects.listener.size + objects.pool.size === 0,
      `Cannot delete Load Balancer ${id} with children. Delete them first, or use cascade.`,
    ),
});

export function balancerRoutes(core: BalancerCore): Route<Caller>[] {
  const target = (request: Request): Promise<ObjectLocation> =>
    locateInPath(core, 'loadbalancer', request);
  return [
    ...partRoutes(core, balancers(core)),
    // Gophercloud once used the plural.
    ...['status', 'statuses'].map((word) =>
      route.get(`${path}/:loadbalancer_id/${word}`, {
        policy: ruleOf('loadbalancer', 'get_status'),
        target,
        handle: async (request) => {
          const view = await viewOf(core, await target(request));
          return { body: { statuses: { loadbalancer: view.statusTree() } } };
        },
      }),
    ),
    ...(['loadbalancer', 'listener'] as const).map((kind) =>
      route.get(`/lbaas/${kind}s/:${kind}_id/stats`, {
        policy: ruleOf(kind, 'get_stats'),
        target: (request) => locateInPath(core, kind, request),
        handle: async (request) => statistics(core, await locateInPath(core, kind, request)),
      }),
    ),
    route.put(`${path}/:loadbalancer_id/failover`, {
      policy: ruleOf('loadbalancer', 'put_failover'),
      handle: async (request) => failOver(core, request, await target(request)),
    }),
  ];
}

async function statistics(core: BalancerCore, row: ObjectLocation): Promise<ApiReply> {
  const { tree, status } = await viewOf(core, row);
  const ids = row.id === tree.id ? [...tree.objects.listener.keys()] : [row.id];
  const active_connections = ids.reduce((sum, id) => sum + (status.connections.get(id) ?? 0), 0);
  return { body: { stats: { active_connections, ...(await core.traffic.read(tree.id, ids)) } } };
}

/** Replaces the balancer's HAProxy instances. OVN's rows are reconciled all the time anyway. */
export async function failOver(
  core: BalancerCore,
  request: Request,
  row: ObjectLocation,
): Promise<ApiReply> {
  await changeTree(core, request, rootOf(row), ({ tree }, tx) =>
    core.cloud.networks.functions.rebuild(tx, proxyOf(tree.balancer.id)),
  );
  return { status: 202 };
}
