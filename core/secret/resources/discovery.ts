/** Version discovery. Since 1.1 it has the same format as in other services. */
import type { Route } from '#core/api';
import { type Request, route, type SecretCaller } from '../caller.ts';
import { versionMax, versionMin } from '../versions.ts';

export function discoveryRoutes(): Route<SecretCaller>[] {
  return [
    route.get('/', {
      policy: 'public',
      handle: (request) => {
        const entry = versionEntry(request);
        const versions = request.within({ from: '1.1' }) ? [entry] : { values: [entry] };
        return { status: 300, body: { versions } };
      },
    }),
    route.get('/v1', {
      policy: 'public',
      handle: (request) => ({ body: { version: versionEntry(request) } }),
    }),
  ];
}

function versionEntry(request: Request) {
  const links = [
    { rel: 'self', href: `${request.baseUrl}/v1/` },
    { rel: 'describedby', type: 'text/html', href: 'https://docs.openstack.org/' },
  ];
  if (request.within({ from: '1.1' }))
    return {
      id: 'v1',
      status: 'CURRENT',
      min_version: versionMin,
      max_version: versionMax,
      links,
    };
  return {
    id: 'v1',
    status: 'stable',
    links,
    'media-types': [
      { base: 'application/json', type: 'application/vnd.openstack.key-manager-v1+json' },
    ],
  };
}
