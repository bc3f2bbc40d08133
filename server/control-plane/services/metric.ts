/** The metering service (Gnocchi and PromQL). */
import { openMetering, startMeasuring } from '../metering/open-metering.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'metric'> = async (parts) => {
  const { core, data, traffic, services, context, opened } = parts;
  const metering = openMetering({ ...core, tables: data.tables }, context, opened);
  const sources = {
    objects: data.objects,
    traffic,
    compute: services.find('compute'),
    outside: services.find('network')?.outside,
    added: services.find('monitors') ?? [],
  };
  return {
    provides: metering,
    apis: { '/metric': metering.service },
    startWork: async () => startMeasuring({ ...core, ...sources, metering }, context),
  };
};
