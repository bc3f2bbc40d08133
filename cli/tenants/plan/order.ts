/**
 * The order of a run. Up to the pivot access only narrows, and after the pivot access only widens,
 * so each state allows no more than the cloud did before the run, or no more than it does
 * afterwards.
 *
 * 1. `prepare` gives nobody access, and comes first because the cloud may refuse it.
 * 2. `narrow` allows nothing new.
 * 3. `pivot` is one write that narrows and widens, such as the write of a policy.
 * 4. `widen` refuses nothing that was allowed.
 *
 * Two pivots that bear on one request would allow a mixture of both versions. The bucket's policy
 * then keeps the pivot, and the other change narrows to its `interim` and widens from there.
 */
import type { Call } from '../connection.ts';
import { Mistake } from '../file/yaml-document.ts';

const stages = ['prepare', 'narrow', 'pivot', 'widen'] as const;

/**
 * The order within a stage. Buckets precede users, because a change of a bucket reads the IAM users
 * of its project. A new user's key follows its policies.
 */
const kinds = [
  'project',
  'bucket',
  'user',
  'policy',
  'role',
  'grant',
  'key',
  'volume',
  'share',
  'target',
] as const;

export type Stage = (typeof stages)[number];
export type Make = (call: Call) => Promise<unknown>;
export type Steps = { readonly [One in Stage]?: Make | undefined };

export interface Change {
  readonly action: 'create' | 'change' | 'remove';
  readonly kind: (typeof kinds)[number];
  readonly name: string;
  readonly details?: readonly string[];
  /** The consequences for which the change must be confirmed. */
  readonly asks?: readonly string[];
  readonly warning?: string | undefined;
  readonly steps: Steps;
  /** For a pivot that concerns one user. `make` allows only what both versions do, if it can. */
  readonly interim?: { readonly user: string; readonly make: Make | Mistake } | undefined;
}

export interface Step {
  readonly change: Change;
  readonly make: Make;
  /** This step completes the change. */
  readonly isLast: boolean;
}

export const inSequence =
  (...all: readonly (Make | undefined)[]): Make =>
  async (call) => {
    for (const make of all) await make?.(call);
  };

/** The changes in the order in which they are completed, with at most one pivot for any request. */
export function ordered(changes: readonly Change[], mistakes: Mistake[]): Change[] {
  const pivoting = changes.filter(({ steps }) => steps.pivot);
  const byUser = Map.groupBy(pivoting, ({ interim }) => interim?.user);
  const alone = changes.map((change): Change => {
    const { kind, steps, interim } = change;
    if (interim === undefined || steps.pivot === undefined) return change;
    // A request has one key, but all policies of its user.
    const rivals = kind === 'policy' ? (byUser.get(interim.user)?.length ?? 0) - 1 : 0;
    if (rivals === 0 && !byUser.has(undefined)) return change;
    if (interim.make instanceof Mistake) {
      mistakes.push(interim.make);
      return change;
    }
    const [narrow, widen] = [
      inSequence(steps.narrow, interim.make),
      inSequence(steps.pivot, steps.widen),
    ];
    return { ...change, steps: { prepare: steps.prepare, narrow, widen } };
  });
  return stepsOf(alone).flatMap(({ change, isLast }) => (isLast ? change : []));
}

export function stepsOf(changes: readonly Change[]): Step[] {
  const byKind = changes.toSorted((a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind));
  return stages.flatMap((stage) =>
    byKind.flatMap((change) => {
      const make = change.steps[stage];
      const isLast = stages.findLast((one) => change.steps[one]) === stage;
      return make === undefined ? [] : { change, make, isLast };
    }),
  );
}
