/** Routes for version discovery and capabilities. */
import type { Route } from '#core/api';
import { type AlarmCaller, route } from '../caller.ts';

const types = ['json', 'xml'].map((kind) => ({
  base: `application/${kind}`,
  type: `application/vnd.openstack.telemetry-v2+${kind}`,
}));

const able = {
  'alarms:query:simple': true,
  'alarms:query:complex': true,
  'alarms:history:query:simple': true,
  'alarms:history:query:complex': true,
};

export function alarmDiscoveryRoutes(): Route<AlarmCaller>[] {
  return [
    route.get('/', {
      policy: 'public',
      handle: ({ baseUrl }) => ({
        body: {
          versions: {
            values: [
              {
                id: 'v2',
                status: 'stable',
                updated: '2013-02-13T00:00:00Z',
                links: [
                  { rel: 'self', href: `${baseUrl}/v2` },
                  {
                    rel: 'describedby',
                    type: 'text/html',
                    href: 'https://docs.openstack.org/',
                  },
                ],
                'media-types': types,
              },
            ],
          },
        },
      }),
    }),
    route.get('/v2/capabilities', {
      policy: 'any-token',
      handle: () => ({ body: { api: able, alarm_storage: { 'storage:production_ready': true } } }),
    }),
  ];
}
