/** Wildcards in policies and CORS rules: `*` matches any string, `?` any one character. */

// Lone surrogates, which cannot occur in a name or a header.
const literal: Readonly<Record<string, string>> = { '*': '\ud800', '?': '\ud801' };
const [star, anyOne, literalStar, literalAnyOne] = [0x2a, 0x3f, 0xd800, 0xd801];

/** About 10 ms. A policy of the largest size takes a fifth of this budget on the longest key. */
const stepsMax = 2_000_000;

/**
 * The budget of character comparisons for one decision, since matching can be quadratic in user
 * input. Invariant: once it is spent nothing matches, so the caller must check `isSpent` and deny,
 * because a Deny may have been missed.
 */
export class MatchBudget {
  steps = stepsMax;

  get isSpent(): boolean {
    return this.steps < 0;
  }

  /** False if the budget is exhausted. */
  spend(steps: number): boolean {
    this.steps -= steps;
    return this.steps >= 0;
  }
}

/** Enough for 45 patterns with a `*` in front on the longest key. */
const stepsPerDecision = 50_000;

const efforts = new WeakMap<object, MatchBudget>();

/**
 * Each key of a bulk request adds an ordinary policy's cost, so only expensive policies exhaust the
 * budget.
 */
export function matchBudgetOf(request: object): MatchBudget {
  const effort = efforts.getOrInsertComputed(request, () => new MatchBudget());
  effort.steps = Math.min(stepsMax, Math.max(effort.steps, 0) + stepsPerDecision);
  return effort;
}

export function escapeGlob(text: string): string {
  return text.replace(/[*?]/g, (wildcard) => literal[wildcard] ?? wildcard);
}

export function matchesGlob(pattern: string, text: string, effort = new MatchBudget()): boolean {
  let at = 0;
  let from = 0;
  let lastStar = -1;
  let resume = 0;
  while (at < text.length) {
    if (--effort.steps < 0) return false;
    const expected = from < pattern.length ? pattern.charCodeAt(from) : -1;
    if (expected === star) {
      lastStar = from++;
      resume = at;
      if (from === pattern.length) return true;
    } else if (expected === anyOne || isSame(expected, text.charCodeAt(at))) {
      from++;
      at++;
    } else if (lastStar >= 0) {
      from = lastStar + 1;
      at = ++resume;
    } else return false;
  }
  while (pattern[from] === '*') from++;
  return from === pattern.length;
}

export function coversPrefix(pattern: string, prefix: string, effort: MatchBudget): boolean {
  return pattern.endsWith('*') && matchesGlob(pattern, prefix, effort);
}

export function overlapsPrefix(pattern: string, prefix: string, effort: MatchBudget): boolean {
  const head = pattern.slice(0, prefix.length);
  const starAt = head.indexOf('*');
  return matchesGlob(starAt < 0 ? head : head.slice(0, starAt + 1), prefix, effort);
}

const isSame = (expected: number, actual: number): boolean =>
  expected === actual ||
  (expected === literalStar && actual === star) ||
  (expected === literalAnyOne && actual === anyOne);
