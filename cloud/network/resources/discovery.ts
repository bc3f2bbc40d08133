/** Version and extension discovery. */
import type { Caller, Route } from '#core/api';
import { type Request, route } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { fail } from '../failures.ts';
import { param } from '../model/routes.ts';
import { extensionsOf } from './extensions.ts';

const collections = [
  'network',
  'subnet',
  'subnetpool',
  'port',
  'router',
  'floatingip',
  'security_group',
  'security_group_rule',
];

export function discoveryRoutes(core: NetworkCore): Route<Caller>[] {
  return [
    route.get('/', {
      policy: 'public',
      handle: (request) => ({ body: { versions: [version(request)] } }),
    }),
    route.get('/v2.0', {
      policy: 'public',
      handle: (request) => ({
        body: {
          resources: collections.map((name) => {
            const collection = `${name.replaceAll('_', '-')}s`;
            return {
              name,
              collection,
              links: [{ rel: 'self', href: `${request.baseUrl}/v2.0/${collection}` }],
            };
          }),
        },
      }),
    }),
    route.get('/v2.0/extensions', {
      policy: 'any-token',
      handle: () => ({ body: { extensions: extensionsOf(core.settings) } }),
    }),
    route.get('/v2.0/extensions/:alias', {
      policy: 'any-token',
      handle: (request) => {
        const alias = param(request, 'alias');
        const extension = extensionsOf(core.settings).find((one) => one.alias === alias);
        if (extension === undefined)
          throw fail(
            'extension-not-found',
            `Extension with alias ${alias.slice(0, 64)} does not exist`,
          );
        return { body: { extension } };
      },
    }),
  ];
}

const version = (request: Request) => ({
  id: 'v2.0',
  status: 'CURRENT',
  links: [{ rel: 'self', href: `${request.baseUrl}/v2.0/` }],
});
