/** HAProxy instances, shown to operators as amphorae. They have no server, image or certificate. */

import { proxyKind } from '#cloud/network';
import { type Caller, parameter, type Route, type View } from '#core/api';
import { sortedRows } from '#core/state';
import { type BalancerCore, type Request, route } from '../core.ts';
import { notFound } from '../failures.ts';
import type { Balancer } from '../model/tree.ts';
import { ruleOf } from '../policies.ts';
import { failOver } from './balancers.ts';
import { locate } from './collection.ts';
import { listReply } from './listing.ts';

const path = '/octavia/amphorae';
const statuses = { active: 'ALLOCATED', pending: 'BOOTING', error: 'ERROR' };

async function listAmphorae(core: BalancerCore): Promise<View[]> {
  const { functions } = core.cloud.networks;
  const rows = await sortedRows(core.db, 'balancer_object', { kind: 'loadbalancer' }, ['id']);
  const proxies = await functions.find(
    proxyKind,
    rows.map(({ id }) => id),
  );
  return rows.flatMap((row) => {
    const proxy = proxies.get(row.id);
    const balancer: Balancer = JSON.parse(row.document);
    return (proxy ? functions.status(proxy).instances : []).map(
      ({ id, phase, host, ports }, at, all) => ({
        id,
        loadbalancer_id: row.id,
        status: statuses[phase],
        role: all.length === 1 ? 'STANDALONE' : at === 0 ? 'MASTER' : 'BACKUP',
        cached_zone: host,
        ha_ip: balancer.vip_address,
        ha_port_id: balancer.vip_port_id,
        vrrp_ip: ports[0]?.fixedIps[0]?.ip_address,
        vrrp_port_id: ports[0]?.id,
        lb_network_ip: null,
        compute_id: null,
        image_id: null,
      }),
    );
  });
}

export function amphoraRoutes(core: BalancerCore): Route<Caller>[] {
  const get = async (request: Request): Promise<View> => {
    const id = parameter(request, 'amphora_id');
    const amphora = (await listAmphorae(core)).find((one) => one.id === id);
    if (amphora === undefined) throw notFound('Amphora', id);
    return amphora;
  };
  return [
    route.get(path, {
      policy: ruleOf('amphora', 'get_all'),
      handle: async (request) => listReply(request, 'amphorae', await listAmphorae(core)),
    }),
    route.get(`${path}/:amphora_id`, {
      policy: ruleOf('amphora', 'get_one'),
      handle: async (request) => ({ body: { amphora: await get(request) } }),
    }),
    route.put(`${path}/:amphora_id/failover`, {
      policy: ruleOf('amphora', 'put_failover'),
      handle: async (request) => {
        const { loadbalancer_id } = await get(request);
        return await failOver(
          core,
          request,
          await locate(core, 'loadbalancer', String(loadbalancer_id)),
        );
      },
    }),
  ];
}
