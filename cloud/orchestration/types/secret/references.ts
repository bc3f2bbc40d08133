/** The key manager names containers and orders by their URLs. Deleting either leaves its secrets. */
import { textOf, type Value, type ValueMap } from '../../template/value.ts';
import { gone } from '../entity.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

export const service = 'key_manager';

export const pathOf = (collection: string, reference: Value | undefined): string =>
  `/v1/${collection}/${encodeURIComponent(textOf(reference ?? '').replace(/^.*\//s, ''))}`;

export async function get(
  thing: Resource,
  what: 'container' | 'order',
  reference: Value | undefined = thing.physicalId,
): Promise<ValueMap> {
  const shown = await thing.ask({ service, method: 'GET', path: pathOf(`${what}s`, reference) });
  if (shown === undefined) throw gone(what);
  return shown;
}

export const actsOf = (what: 'container' | 'order') =>
  ({
    remove: async (thing) => {
      if (thing.physicalId !== undefined)
        await thing.ask({ service, method: 'DELETE', path: pathOf(`${what}s`, thing.physicalId) });
      return done();
    },
    check: async (thing) => {
      await get(thing, what);
      return done();
    },
  }) satisfies Partial<ResourceType>;
