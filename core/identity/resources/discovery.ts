/** Version discovery. */
import type { Route } from '#core/api';
import { type IdentityCaller, type Request, route } from '../caller.ts';

function versionView(request: Request) {
  return {
    id: 'v3.14',
    status: 'stable',
    updated: '2020-04-07T00:00:00Z',
    links: [{ rel: 'self', href: `${request.baseUrl}/v3/` }],
    'media-types': [
      { base: 'application/json', type: 'application/vnd.openstack.identity-v3+json' },
    ],
  };
}

export function discoveryRoutes(): Route<IdentityCaller>[] {
  return [
    route.get('/', {
      policy: 'public',
      handle: (request) => ({
        status: 300,
        body: { versions: { values: [versionView(request)] } },
      }),
    }),
    route.get('/v3', {
      policy: 'public',
      handle: (request) => ({ body: { version: versionView(request) } }),
    }),
  ];
}
