/** The service catalog of a token: enabled services and their endpoints. */

import { sortedRows } from '#core/state';
import type { Db, IdentityCore } from '../../core.ts';
import { regionId } from '../../regions/former-names.ts';
import type { EndpointRow } from '../../tables.ts';
import type { View } from '../views.ts';
import { endpointsOfProject } from './endpoint-filters.ts';

/** As in Keystone, a token without a project omits endpoints whose URL needs a project. */
export async function catalogFor(
  { db, formerNames, catalogOrigin, ownUrls, isCatalogPending }: IdentityCore,
  projectId: string | undefined,
  requestUrl: string,
): Promise<View[]> {
  const services = await db
    .selectFrom('identity_service')
    .select(['id', 'type', 'name'])
    .where('enabled', '=', 1)
    .orderBy('type')
    .orderBy('name')
    .execute();
  const endpoints = localFirst(await visibleEndpoints(db, projectId), formerNames.region);
  const requested = URL.parse(requestUrl);
  const origin = requested === null ? undefined : await catalogOrigin?.(requested);
  const urlOf = ({ url, region_id }: EndpointRow, type: string) => {
    const own = ownUrls.get(type);
    const isLocal = region_id === formerNames.region || region_id === regionId;
    const isOwn = isLocal && own !== undefined && pathOf(url) === pathOf(own);
    if (!isOwn) return url;
    if (origin !== undefined) return origin + pathOf(url);
    return isCatalogPending ? own : url;
  };
  return services.map((service) => ({
    ...service,
    endpoints: endpoints
      .filter((endpoint) => endpoint.service_id === service.id)
      .flatMap((endpoint) => {
        const url = fillUrl(urlOf(endpoint, service.type), projectId);
        if (url === undefined) return [];
        const { id, interface: face, region_id } = endpoint;
        return [{ id, interface: face, region_id, region: region_id, url }];
      }),
  }));
}

/** Clients without a region, or with `RegionOne`, must stay in the region of their login. */
function localFirst(endpoints: readonly EndpointRow[], region: string): readonly EndpointRow[] {
  if (region === regionId) return endpoints;
  const local = endpoints.filter(({ region_id }) => region_id === region);
  return [
    ...local,
    ...endpoints.filter(({ region_id }) => region_id !== region),
    ...local.map((endpoint) => ({ ...endpoint, region_id: regionId })),
  ];
}

/**
 * A project with endpoint filters sees only those endpoints; any other project sees all endpoints.
 */
async function visibleEndpoints(db: Db, projectId: string | undefined): Promise<EndpointRow[]> {
  const enabled = await sortedRows(db, 'identity_endpoint', { enabled: 1 }, ['interface']);
  const chosen = projectId === undefined ? undefined : await endpointsOfProject(db, projectId);
  if (chosen === undefined) return enabled;
  const ids = new Set(chosen.map((endpoint) => endpoint.id));
  return enabled.filter((endpoint) => ids.has(endpoint.id));
}

const pathOf = (url: string): string => url.replace(/^https?:\/\/[^/]*/, '');

const placeholder = /[%$]\((?:project_id|tenant_id)\)s/g;

export function fillUrl(template: string, projectId: string | undefined): string | undefined {
  if (projectId !== undefined) return template.replaceAll(placeholder, projectId);
  return template.search(placeholder) < 0 ? template : undefined;
}
