/** Discovery of versions, import methods, stores and a project's usage. */
import type { Route } from '#core/api';
import { callerOf, type ImageCaller, projectOf, type Request, route } from '../caller.ts';
import type { ImageCore } from '../core.ts';
import { usageView } from '../images/quotas.ts';
import { storeId } from '../images/view.ts';
import { importMethods } from '../tasks/methods.ts';

/** 2.14 and 2.16 are omitted, because they add only the image cache API. */
const minors = [17, 15, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0];

const versions = (request: Request) =>
  minors.map((minor, at) => ({
    id: `v2.${minor}`,
    status: at === 0 ? 'CURRENT' : 'SUPPORTED',
    links: [{ rel: 'self', href: `${request.baseUrl}/v2/` }],
  }));

export function discoveryRoutes(core: ImageCore): Route<ImageCaller>[] {
  const listed = (path: string, status: number) =>
    route.get(path, {
      policy: 'public',
      handle: (request) => ({ status, body: { versions: versions(request) } }),
    });
  const store = { id: storeId, description: 'The object storage of this cloud', default: 'true' };
  return [
    listed('/', 300),
    listed('/versions', 200),
    listed('/v2', 200),
    route.get('/v2/info/import', {
      policy: 'any-token',
      handle: () => ({
        body: {
          'import-methods': {
            description: 'Import methods available.',
            type: 'array',
            value: importMethods,
          },
        },
      }),
    }),
    route.get('/v2/info/stores', {
      policy: 'any-token',
      handle: () => ({ body: { stores: [store] } }),
    }),
    route.get('/v2/info/stores/detail', {
      policy: 'stores_info_detail',
      handle: () => ({ body: { stores: [{ ...store, type: 'swift', properties: {} }] } }),
    }),
    route.get('/v2/info/usage', {
      policy: 'any-token',
      handle: async (request) => {
        callerOf(request);
        return { body: { usage: await usageView(core, projectOf(request)) } };
      },
    }),
  ];
}
