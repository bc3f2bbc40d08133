/** Glance's image cache API. There is no cache, because images are in the cloud's own store. */
import type { Route } from '#core/api';
import { type ImageCaller, route } from '../caller.ts';
import { missing } from '../failures.ts';

export function cacheRoutes(): Route<ImageCaller>[] {
  const refused = (method: 'GET' | 'PUT' | 'DELETE', path: string, policy: string) =>
    route({
      method,
      path,
      policy,
      handle: () => {
        throw missing('Caching via API is not supported at this site.');
      },
    });
  return [
    refused('GET', '/v2/cache', 'cache_list'),
    refused('DELETE', '/v2/cache', 'cache_delete'),
    refused('PUT', '/v2/cache/:image_id', 'cache_image'),
    refused('DELETE', '/v2/cache/:image_id', 'cache_delete'),
  ];
}
