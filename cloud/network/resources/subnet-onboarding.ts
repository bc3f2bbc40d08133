/** `onboard_network_subnets`: moves subnets without a pool into a subnet pool. */
import type { Caller, Route } from '#core/api';
import { cidrOf, overlaps } from '../addresses/ip.ts';
import { actorOf, type Request, route } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { fail, invalid } from '../failures.ts';
import type { Input } from '../model/attributes.ts';
import { enforce } from '../model/enforcement.ts';
import { notFound } from '../model/not-found.ts';
import { AnyBody, getInPath } from '../model/routes.ts';
import { checkPool, mergePrefixes, subnetPools } from './subnet-pools.ts';
import { visibleNetwork } from './subnets.ts';

export function onboardRoute(core: NetworkCore): Route<Caller> {
  const verb = 'onboard_network_subnets';
  const pools = subnetPools(core);
  return route.put(`/v2.0/subnetpools/:id/${verb}`, {
    policy: 'any-token',
    body: AnyBody,
    handle: async (request: Request) => {
      const actor = actorOf(request);
      const networkId = (request.body as Input).network_id;
      if (typeof networkId !== 'string') throw invalid('network_id must be specified.');
      const onboarded = await core.change(async (tx) => {
        const { document: pool, target } = await getInPath(core, tx, pools, request);
        enforce(actor, verb, target);
        const network = await visibleNetwork(core, tx, networkId, actor);
        // Access to a shared network does not include changing its subnets.
        if (!actor.isAdmin && network.project_id !== actor.projectId)
          throw notFound('network', networkId);
        const subnets = (await core.list(tx, 'subnet', { by: { network_id: networkId } })).filter(
          (subnet) => subnet.ip_version === pool.ip_version,
        );
        const allocated = await core.list(tx, 'subnet', { by: { subnetpool_id: pool.id } });
        for (const { id, cidr } of subnets)
          if (allocated.some((one) => overlaps(cidrOf(one.cidr), cidrOf(cidr))))
            throw fail(
              'illegal-subnet-pool-update',
              `Illegal subnetpool update : Onboarding subnet ${id}: ${cidr} conflicts with allocations already in subnetpool ${pool.id}.`,
            );
        const prefixes = mergePrefixes([...pool.prefixes, ...subnets.map(({ cidr }) => cidr)]);
        await checkPool(core, tx, { ...pool, prefixes }, actor);
        await core.update(tx, 'subnetpool', pool, { prefixes });
        for (const subnet of subnets)
          await core.update(tx, 'subnet', subnet, { subnetpool_id: pool.id });
        return subnets;
      }, 'network subnets');
      return { body: onboarded.map(({ id, cidr }) => ({ id, cidr })) };
    },
  });
}
