/** Gnocchi's version, capabilities and status routes, and those that are not implemented. */
import type { Route } from '#core/api';
import { type MeteringCaller, route } from '../caller.ts';
import { meteringFailure } from '../failures.ts';
import { methods } from '../series/aggregate.ts';

/** The Gnocchi release that this API follows; clients check it. */
const release = '4.6.0';

const parts =
  'aggregates aggregation archive_policy archive_policy_rule batch capabilities metric resource resource_type search status';

export function aboutRoutes(): Route<MeteringCaller>[] {
  return [
    route.get('/', {
      policy: 'public',
      handle: ({ baseUrl }) => ({
        body: {
          build: release,
          versions: [
            {
              id: 'v1.0',
              status: 'CURRENT',
              updated: '2015-03-19',
              links: [{ rel: 'self', href: `${baseUrl}/v1/` }],
            },
          ],
        },
      }),
    }),
    route.get('/v1', {
      policy: 'public',
      handle: ({ baseUrl }) => ({
        body: {
          version: '1.0',
          links: [
            { rel: 'self', href: `${baseUrl}/v1` },
            ...parts.split(' ').map((rel) => ({ rel, href: `${baseUrl}/v1/${rel}` })),
          ],
        },
      }),
    }),
    route.get('/v1/capabilities', {
      policy: 'any-token',
      handle: () => ({ body: { aggregation_methods: [...methods].sort() } }),
    }),
    route.get('/v1/status', {
      policy: 'get status',
      handle: ({ query }) => ({
        body: {
          storage: {
            summary: { measures: 0, metrics: 0 },
            ...(/^(false|0|no)$/i.test(query.get('details') ?? '')
              ? {}
              : { measures_to_process: {} }),
          },
          metricd: { processors: [], statistics: {} },
        },
      }),
    }),
    ...missingParts.map(([path, what]) =>
      route.post(path, {
        policy: 'any-token',
        body: 'stream',
        handle: () => {
          throw meteringFailure('not-implemented', {
            why: `${what} is not implemented. Use /v1/metric/ID/measures instead.`,
          });
        },
      }),
    ),
  ];
}

const missingParts = [
  ['/v1/search/metric', 'Searching for measures by their values'],
  ['/v1/influxdb/write', "InfluxDB's line protocol"],
] as const;
