/** The plan of a cloud whose operator has chosen none. This file loads no schema. */
import type { Plan } from './schemas.ts';

export const dayMs = 86_400_000;
export const defaultScrubMs = 30 * dayMs;
export const defaultPlan: Plan = { everyMs: dayMs, keepMs: 30 * dayMs, excluded: [] };
