/** The metering service (Gnocchi and PromQL). */
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { openMetering, startMeasuring } from '../metering/open-metering.ts';
import type { OpenService } from './service.ts';

export const open: OpenService<'metric'> = async (parts) => {
  const { core, data, traffic, services, context, opened } = parts;
  const outgoing = outgoingGateOf(parts.folder);
  const metering = openMetering({ ...core, tables: data.tables, outgoing }, context, opened);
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
