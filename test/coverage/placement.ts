/** API coverage of Placement up to 1.39, with the policy rule of each operation. */
import type { Route } from '#core/api';
import type { ComputeCaller } from '../../compute-hooks/caller.ts';

const notes: Readonly<Record<string, string>> = {
  'PUT /resource_providers/:uuid': '409 for renaming or reparenting a compute host',
  'DELETE /resource_providers/:uuid': '409 for a compute host: delete its compute service instead',
  'PUT /resource_providers/:uuid/inventories':
    'for inventory that a host reports, only `reserved` and `allocation_ratio` can change',
};

/** Several declarations of one operation serve different versions. */
export function placementRows(routes: readonly Route<ComputeCaller>[]): string[][] {
  const rules = new Map(routes.map(({ method, path, policy }) => [`${method} ${path}`, policy]));
  return [...rules]
    .map(([operation, policy]) => {
      const note = notes[operation];
      return [`\`${operation}\``, 'works', `\`${policy}\`${note === undefined ? '' : `; ${note}`}`];
    })
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}
