/** What runs over the link between regions, in order of opening. */
import type { RegionRole } from './region-interfaces.ts';

export const regionRoles: readonly RegionRole[] = [];
