/**
 * Charges template work to a budget. Evaluation is synchronous, so the running job's meter is kept
 * here instead of being passed to every function. Without a meter, as in the command line, nothing
 * is counted.
 */
import type { Failure } from '#common';
import { problem } from './problem.ts';
import type { Value, ValueMap } from './value-types.ts';

export interface Meter {
  /** Throws when the budget is used up, and again at every later call. */
  spend(values: number, bytes: number): void;
  /** Throws unless the job runs in a pool thread. */
  requireThread(): void;
  /** Whether the job opens a stored stack, which is exempt from per-document limits. */
  readonly isStored: boolean;
}

let active: { readonly meter: Meter; readonly memos: Map<object, unknown> } | undefined;

export function metered<T>(meter: Meter, work: () => T): T {
  const outer = active;
  active = { meter, memos: new Map() };
  try {
    return work();
  } finally {
    active = outer;
  }
}

/** A value is one item of a list or map, or work that takes about as long as copying one. */
export const spend = (values: number, bytes = 0): void => active?.meter.spend(values, bytes);

/** Charges for reading text without storing it. */
export const spendScan = (characters: number): void => spend(characters / 128);

/** For work whose cost cannot be counted in advance: only a pool thread can be terminated. */
export const requireThread = (): void => active?.meter.requireThread();

export const isStored = (): boolean => active?.meter.isStored === true;

export const limitExceeded = (why: string): Failure =>
  problem(`Request limit exceeded: ${why}`, 'request-limit');

export const depthMax = 500;

export const tooDeep = (): Failure =>
  limitExceeded(`A value is nested more than ${depthMax} levels deep. Flatten it.`);

/** Charges for `copies` serialized copies of a value. A shared part counts each time. */
export function spendOn<T extends Value>(value: T, copies = 1): T {
  if (active !== undefined) weigh(active.meter, value, copies, 0);
  return value;
}

function weigh(meter: Meter, value: Value, copies: number, depth: number): void {
  if (typeof value !== 'object' || value === null) {
    meter.spend(copies, typeof value === 'string' ? value.length * copies : 0);
    return;
  }
  if (depth >= depthMax) throw tooDeep();
  meter.spend(copies, 0);
  if (Array.isArray(value)) for (const item of value) weigh(meter, item, copies, depth + 1);
  else
    for (const name of Object.keys(value)) {
      meter.spend(copies, name.length * copies);
      weigh(meter, (value as ValueMap)[name] ?? null, copies, depth + 1);
    }
}

/** Memoizes until the job ends, so that a file that is used often is read and charged once. */
export function perJob<K, V>(): (key: K, compute: () => V) => V {
  const owner = {};
  return (key, compute) => {
    if (active === undefined) return compute();
    const known = (active.memos.get(owner) ?? new Map()) as Map<K, V>;
    active.memos.set(owner, known);
    if (!known.has(key)) known.set(key, compute());
    return known.get(key) as V;
  };
}
