/** RE2 regular expressions, as in Prometheus. JavaScript's own can take exponential time. */
import { RE2JS } from 're2js';
import type { Budget } from '#common';
import { invalid } from '../failures.ts';
import { costs, inlineMax } from '../work/costs.ts';

const patternMax = 1_000;

/** Counted repetitions, flags and Unicode classes: their cost does not follow from their length. */
const expands = /\{|\(\?[a-zA-OQ-Z]|\\[pP]/;

export function patternOf(text: string, budget: Budget): RE2JS {
  if (text.length > patternMax)
    throw invalid(`The regular expression exceeds ${patternMax} characters. Shorten it`);
  // Such a pattern is compiled in a thread, which can be stopped.
  const isCostly = expands.test(text);
  budget.charge((text.length + 10) * costs.patternCharacter + (isCostly ? inlineMax.values : 0));
  let pattern: RE2JS;
  try {
    pattern = RE2JS.compile(text, RE2JS.DOTALL);
  } catch (error) {
    throw invalid(`parse error: ${String(error).slice(0, 200)}`);
  }
  budget.charge(pattern.programSize() * costs.patternInstruction, pattern.programSize() * 100);
  return pattern;
}

export const chargeMatch = (pattern: RE2JS, text: string, budget: Budget): void =>
  budget.charge((text.length + 10) * (1 + pattern.programSize() / 32));

export function anchoredMatcher(text: string, budget: Budget): (value: string) => boolean {
  const pattern = patternOf(text, budget);
  const known = new Map<string, boolean>();
  return (value) => {
    let fits = known.get(value);
    if (fits === undefined) {
      chargeMatch(pattern, value, budget);
      fits = pattern.matches(value);
      known.set(value, fits);
    }
    return fits;
  };
}
