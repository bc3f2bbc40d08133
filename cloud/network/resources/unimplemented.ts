/** Unimplemented Neutron resources. They return 501, so clients do not see an empty list. */
import type { Caller, Route } from '#core/api';
import { route } from '../caller.ts';
import { notImplemented } from '../failures.ts';

export const unimplemented: Readonly<Record<string, string>> = {
  segments: 'Segments of routed networks',
  network_segment_ranges: 'Segment ranges',
  'log/logs': 'Packet logging',
  'log/loggable-resources': 'Packet logging',
  'metering/metering-labels': 'Metering',
  'metering/metering-label-rules': 'Metering',
  local_ips: 'Local IPs',
  ndp_proxies: 'NDP proxies',
  'taas/tap_mirrors': 'Mirroring by GRE or ERSPAN',
  'bgp-speakers': 'BGP',
};

export function unimplementedRoutes(): Route<Caller>[] {
  return Object.entries(unimplemented).flatMap(([collection, what]) =>
    (['GET', 'POST'] as const).map((method) =>
      route({
        method,
        path: `/v2.0/${collection}`,
        policy: 'any-token',
        handle: () => {
          throw notImplemented(what);
        },
      }),
    ),
  );
}
