/** Requests for containers and orders, which are named by URL. Deletion leaves their secrets. */
import { textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { removeAt, resourceNotFoundFailure } from '../entity.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

export const service = 'key_manager';

export const pathOf = (collection: string, reference: Value | undefined): string =>
  `/v1/${collection}/${encodeURIComponent(textOf(reference ?? '').replace(/^.*\//s, ''))}`;

export async function get(
  resource: Resource,
  what: 'container' | 'order',
  reference: Value | undefined = resource.physicalId,
): Promise<ValueMap> {
  const shown = await resource.get(service, pathOf(`${what}s`, reference));
  if (shown === undefined) throw resourceNotFoundFailure(what);
  return shown;
}

export const keyManagerActions = (what: 'container' | 'order') =>
  ({
    remove: removeAt(service, (id) => pathOf(`${what}s`, id)),
    check: async (resource) => {
      await get(resource, what);
      return done();
    },
  }) satisfies Partial<ResourceType>;
