/** The metering service (Gnocchi and PromQL). */
import { openMetering, startMeasuring } from '../roles/metering/metering.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'metric'> = async (parts) => {
  const { controller, data, folder, traffic, services, context, opened } = parts;
  const metering = openMetering({ ...controller, tables: data.tables }, context, opened);
  const sources = {
    ...{ objects: data.objects, traffic },
    compute: services.get('compute'),
    outside: services.get('network').outside,
  };
  return {
    provides: metering,
    apis: { '/metric': metering.service },
    startWork: () => startMeasuring({ ...controller, ...sources, metering, folder }, context),
  };
};
