/** The network service (Neutron). */

import { currentFloatingUsage, ExternalTrafficMeter } from '#cloud/network';
import { findNetworkObstacle } from '#cloud/network/machine/requirements';
import { beginUsage } from '#core/usage';
import { about } from '#membership/status/status-parts';
import { networkCalls, networkProblems, networkRepairs } from '../calls/network-calls.ts';
import { missingNetworkRequirements } from '../compute/server-requirements.ts';
import { openNetworks } from '../networks/open-networks.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'network'> = async (parts) => {
  const { core, folder, baseAddress, context, opened } = parts;
  const { settings, log, observers } = context;
  const { members, memberHosts } = parts.services.get('host-registry');
  await beginUsage(core.state, 'floating-ip', context.clock.latestUs(), currentFloatingUsage);
  const networks = await openNetworks(
    { ...core, folder, baseAddress, members, memberHosts, dataKeys: parts.data.objects.keys },
    context,
    opened,
  );
  const outside = new ExternalTrafficMeter({
    state: core.state,
    clock: context.clock,
    log,
    observers,
    networks,
    isMeasured: settings.metering.sweepSeconds > 0,
  });
  outside.follow(opened);
  // The API rejects new offenders, so `status` looks only until no offender is left.
  let offenders = await networks.offenders();
  for (const { id, problem } of offenders) log.warn({ resource: id }, problem);
  const foreignProblems = async () => {
    if (offenders.length > 0) offenders = await networks.offenders();
    return offenders.map(({ problem }) => problem);
  };
  return {
    provides: { networks, outside },
    apis: { '/network': networks.service },
    calls: networkCalls(networks, settings.network),
    status: async () =>
      about('network', {
        // The cause and the remedy are among the missing requirements.
        faults:
          findNetworkObstacle() === undefined && missingNetworkRequirements(networks).length > 0
            ? ['networking is required but not running']
            : [],
        problems: [...networkProblems(networks), ...(await foreignProblems())],
        datapaths: findNetworkObstacle() === undefined ? await networks.hosts.datapaths() : {},
        repaired: networkRepairs(networks),
      }),
  };
};
