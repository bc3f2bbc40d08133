/** `GET /os-hypervisor-types` (not in Nova): the caller's server types, without host names. */
import type { Route } from '#core/api';
import { type ComputeCaller, compute } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { containerDriver, driversOf } from '../drivers/capabilities.ts';
import { mayRunContainers } from '../hosts/container-access.ts';
import { hostReport } from '../hosts/host-views.ts';

export const hypervisorTypesRoute = (core: ComputeCore): Route<ComputeCaller> =>
  compute.get('/os-hypervisor-types', {
    policy: 'os_compute_api:os-availability-zone:list',
    handle: async (request) => {
      const hasContainers = await mayRunContainers(core, request);
      const hosts = await core.db
        .selectFrom('compute_host')
        .select('facts_json')
        .orderBy('created_at_us')
        .execute();
      const kinds = hosts
        .flatMap((host) => driversOf(hostReport(host)))
        .filter(({ problem }) => problem === undefined)
        .filter(({ name }) => hasContainers || name !== containerDriver.name)
        .map(({ name, types, can }) => ({ driver: name, types, capabilities: can }));
      const distinct = new Map(kinds.map((kind) => [`${kind.driver} ${kind.types[0]}`, kind]));
      return { body: { hypervisor_types: [...distinct.values()] } };
    },
  });
