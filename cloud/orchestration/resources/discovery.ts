/** Routes for API versions, build information and services. */
import { type Route, routesFor } from '#core/api';
import { type Request, route, type StackCaller } from '../caller.ts';

const declare = routesFor<StackCaller>();

const version = (request: Request) => ({
  id: 'v1.0',
  status: 'CURRENT',
  links: [{ rel: 'self', href: `${request.baseUrl}/v1/` }],
});

export function discoveryRoutes(): Route<StackCaller>[] {
  return [
    declare({
      method: 'GET',
      path: '/',
      policy: 'public',
      handle: (request) => ({ status: 300, body: { versions: [version(request)] } }),
    }),
    route.get('/build_info', {
      policy: 'build_info:build_info',
      handle: () => ({ body: { api: { revision: 'pileus' }, engine: { revision: 'pileus' } } }),
    }),
    // Any control plane can advance a stack, so there are no engines to list.
    route.get('/services', {
      policy: 'service:index',
      handle: () => ({ body: { services: [] } }),
    }),
  ];
}
