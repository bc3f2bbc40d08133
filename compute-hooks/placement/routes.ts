/** The routes of the Placement API. */
import type { Route } from '#core/api';
import { type ComputeCaller, placement } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import { allocationRoutes } from './allocations.ts';
import { candidateRoutes } from './candidates/routes.ts';
import { inventoryRoutes } from './inventories.ts';
import { nameRoutes } from './names.ts';
import { providerRoutes } from './providers.ts';
import { traitAndAggregateRoutes } from './traits-and-aggregates.ts';
import { usageRoutes } from './usages.ts';
import { placementMax, placementMin } from './versions.ts';

export function placementRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    placement.get('/', {
      policy: 'public',
      handle: () => ({
        body: {
          versions: [
            {
              id: 'v1.0',
              min_version: placementMin,
              max_version: placementMax,
              status: 'CURRENT',
              links: [{ rel: 'self', href: '' }],
            },
          ],
        },
      }),
    }),
    ...providerRoutes(core),
    ...inventoryRoutes(core),
    ...traitAndAggregateRoutes(core),
    ...usageRoutes(core),
    ...nameRoutes(core),
    ...allocationRoutes(core),
    ...candidateRoutes(core),
  ];
}
