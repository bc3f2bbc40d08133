/** Placement as a service of its own, in the catalog as `placement`. */
import { apiService, type MountableService, Policy } from '#core/api';
import type { ComputeCaller } from '../caller.ts';
import type { ComputeCore } from '../core.ts';
import type { Authenticate } from '../service.ts';
import { placementDialect } from './failures.ts';
import { placementRules } from './policies.ts';
import { placementRoutes } from './routes.ts';
import { placementMax, placementMin } from './versions.ts';

export function placementService(core: ComputeCore, authenticate: Authenticate): MountableService {
  return apiService<ComputeCaller>({
    name: 'placement',
    dialect: placementDialect,
    policy: new Policy(placementRules),
    routes: placementRoutes(core),
    versions: { service: 'placement', min: placementMin, max: placementMax, olderHeaders: [] },
    headers: {},
    authenticate,
  });
}
