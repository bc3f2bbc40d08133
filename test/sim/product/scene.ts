/** What faults and checks act on. */
import type { Random } from '#common';
import type { Operator } from './operator/operator.ts';
import type { Remedies } from './operator/remedies.ts';
import type { World } from './world.ts';

export interface Scene {
  readonly world: World;
  readonly operator: Operator;
  readonly remedies: Remedies;
  readonly random: Random;
}
