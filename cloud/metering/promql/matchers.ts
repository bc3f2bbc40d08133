/** Label matchers of selectors. */
import type { Budget } from '#common';
import { anchoredMatcher } from './patterns.ts';
import { type Labels, labelOf } from './series.ts';
import type { Matcher } from './tree.ts';

/** A missing label matches as the empty string. */
export function compileMatchers(
  matchers: readonly Matcher[],
  budget: Budget,
): (labels: Labels) => boolean {
  const checks = matchers.map(({ name, op, value }) => {
    const isSame =
      op === '=' || op === '!=' ? (text: string) => text === value : anchoredMatcher(value, budget);
    const isPositive = op === '=' || op === '=~';
    return (labels: Labels) => isSame(labelOf(labels, name)) === isPositive;
  });
  return (labels) => {
    budget.charge(checks.length);
    return checks.every((check) => check(labels));
  };
}
