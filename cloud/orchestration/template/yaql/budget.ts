/** Bounds one expression's work and memory. Evaluation is synchronous, so one counter suffices. */
import { limitExceeded, requireThread, spend as spendValues } from '../meter.ts';

/** A unit is about one item of a list, or eight characters of a string. */
const unitsMax = 2_000_000;

/** An expression also draws on the budget of its request. */
const valuesPerUnit = 0.5;

let left = 0;

export function withBudget<T>(evaluate: () => T): T {
  requireThread();
  left = unitsMax;
  return evaluate();
}

/** Call it before work of known size, and otherwise during the work. */
export function spend(units: number): void {
  left -= Math.max(0, units);
  if (left < 0)
    throw limitExceeded(
      `The expression takes too many steps or too much memory (limit: ${unitsMax} units). Simplify it.`,
    );
  spendValues(Math.max(0, units) * valuesPerUnit);
}

export const spendCharacters = (count: number): void => spend(count / 8);
