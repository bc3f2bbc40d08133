/** A node's traits, which become those of its resource provider. */
import Type from 'typebox';
import { invalid, missing, parameter } from '#core/api';
import type { BareMetalCore } from '../core.ts';
import { changeNode, nodeOf, type Request, type Routes, route } from './requests.ts';

const traitsMax = 50;
const traitPattern = /^(CUSTOM|HW|STORAGE|COMPUTE|MISC)_[A-Z0-9_]{1,240}$/;
const path = '/v1/nodes/:node/traits';

export function traitRoutes(core: BareMetalCore): Routes {
  const change = (request: Request, edit: (traits: string[]) => string[]) =>
    changeNode(core, request, async (transaction, node) => {
      const traits = [...new Set(edit(JSON.parse(node.traits_json)))].sort();
      if (traits.length > traitsMax || !traits.every((trait) => traitPattern.test(trait)))
        throw invalid(
          `Invalid traits. Use at most ${traitsMax}, each a standard trait or CUSTOM_ followed by A-Z, 0-9 and _.`,
        );
      await core.update(transaction, node.uuid, { traits_json: JSON.stringify(traits) });
      return { status: 204 };
    });
  return [
    route.get(path, {
      policy: 'baremetal:node:traits:list',
      handle: async (request) => ({
        body: { traits: JSON.parse((await nodeOf(core.db, request)).traits_json) },
      }),
    }),
    route.put(path, {
      policy: 'baremetal:node:traits:set',
      body: Type.Object({ traits: Type.Array(Type.String()) }),
      handle: (request) => change(request, () => request.body.traits),
    }),
    route.put(`${path}/:trait`, {
      policy: 'baremetal:node:traits:set',
      handle: (request) => change(request, (traits) => [...traits, parameter(request, 'trait')]),
    }),
    route.delete(path, {
      policy: 'baremetal:node:traits:delete',
      handle: (request) => change(request, () => []),
    }),
    route.delete(`${path}/:trait`, {
      policy: 'baremetal:node:traits:delete',
      handle: (request) =>
        change(request, (traits) => {
          const trait = parameter(request, 'trait');
          if (!traits.includes(trait))
            throw missing(`The node does not have the trait ${trait.slice(0, 255)}.`);
          return traits.filter((one) => one !== trait);
        }),
    }),
  ];
}
