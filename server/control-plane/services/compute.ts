/** The compute service (Nova and Placement), with the consoles of servers. */

import { currentServerUsage } from '#compute-hooks';
import { beginUsage } from '#core/usage';
import { startRecovery } from '#hosts/members/recovery-work';
import { newSiteMarkerPath } from '#membership/folder/restore-marker';
import { about } from '#membership/status/status-parts';
import { prepareHost } from '../../host/host-packages.ts';
import { openCompute } from '../compute/open-compute.ts';
import { hostStatus, missingRequirementsOf } from '../compute/server-requirements.ts';
import { serviceCalls } from '../compute/service-calls.ts';
import type { OpenService } from './service.ts';
import { signalsToStacks } from './signals.ts';

export const open: OpenService<'compute'> = async (parts) => {
  const { core, data, folder, services, context, opened } = parts;
  const { settings } = context;
  const { operations } = core;
  const { gateway, endpoints, status } = data;
  const images = services.get('image');
  const volumes = services.get('volume');
  const { networks } = services.get('network');
  const { localHosts, memberHosts: hosts, members: registry } = services.get('host-registry');
  await beginUsage(core.state, 'server', context.clock.latestUs(), currentServerUsage);
  const compute = await openCompute(
    {
      ...core,
      folder,
      localHosts,
      listenHost: parts.baseAddress.host,
      takeSignal: signalsToStacks(parts),
      deploymentsFor: async (guest) => services.find('orchestration')?.deploymentsFor(guest),
      gateway,
      images,
      networks,
      status,
      api: endpoints.api,
      services: serviceCalls(endpoints, core.ask),
      volumes: volumes.forServers,
    },
    context,
    opened,
  );
  if (folder.files.existsSync(newSiteMarkerPath(folder))) await compute.forgetLostHosts();
  return {
    provides: compute,
    apis: { '/compute': compute.service, '/placement': compute.placement },
    rawHandlers: { '/compute-console': compute.consoles.serve },
    upgrades: { '/compute-console': compute.consoles.upgrade },
    calls: {
      'stop-guests': async ({ graceMs }) => {
        await Promise.all(compute.localGuests.map((guests) => guests.stopGuests(graceMs)));
        return {};
      },
    },
    listen: {
      beforeApi: async () =>
        networks.metadata.serve((request, response, who) => {
          // Only the ports of the provisioning network belong to no project.
          const bareMetal = who.projectId === '' ? services.find('baremetal') : undefined;
          if (bareMetal) void bareMetal.serveBoot({ request, response, portId: who.portId });
          else void compute.answerGuest(request, response, who);
        }),
    },
    status: async () =>
      about('compute', {
        missingRequirements: await missingRequirementsOf({
          settings,
          networks,
          images: images.local,
          operations,
        }),
        ...(await hostStatus(core.state)),
      }),
    startWork: async () => {
      const leases = parts.member?.hosts?.leases;
      // Each member installs its own packages, and is reconciled when it connects.
      if (hosts !== undefined && leases !== undefined)
        return startRecovery(
          {
            hosts,
            leases,
            registry,
            compute,
            networks,
            log: context.log,
            observers: context.observers,
            clock: context.clock,
          },
          opened,
        );
      await compute.reconcile();
      if (parts.preparesMachine) await prepareHost(operations, settings);
    },
  };
};
