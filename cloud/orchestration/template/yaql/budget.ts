/** Bounds the work and memory of one expression. Evaluation is synchronous and never nested, so one counter serves. */
import { problem } from '../problem.ts';

/** A unit is about one item of a list, or eight characters of a string. */
const unitsMax = 2_000_000;

let left = 0;

export function withBudget<T>(evaluate: () => T): T {
  left = unitsMax;
  return evaluate();
}

/** Called before work whose size is known, and otherwise as it goes. */
export function spend(units: number): void {
  left -= Math.max(0, units);
  if (left < 0) throw problem('The expression takes too many steps or too much memory');
}

export const spendCharacters = (count: number): void => spend(count / 8);
