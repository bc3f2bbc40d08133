/** The users of the link between regions, in order of opening. */
import { bucketRole } from './bucket-role.ts';
import type { RegionRole } from './region-context.ts';

export const regionRoles: readonly RegionRole[] = [bucketRole];
