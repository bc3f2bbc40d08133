/** Glob patterns: `*`, `?`, `[abc]`, `[!a-z]`. A match takes at most pattern × text steps. */

import type { TaskContext } from '#common';

type Part = 'any' | ((character: string) => boolean);

export const matchesMetricPattern = (pattern: string, text: string): boolean =>
  matches(partsOf(pattern), text);

export const isLiteral = (pattern: string): boolean => !/[*?[]/.test(pattern);

/** A task that returns the indexes of the matching patterns for each name. */
export function matchNames(
  { patterns, names }: { readonly patterns: readonly string[]; readonly names: readonly string[] },
  { budget }: TaskContext,
): readonly (readonly number[])[] {
  const all = patterns.map((pattern) => {
    budget.charge(pattern.length * 2, pattern.length * 64);
    // Only a part that follows a star is tried more than once for a character.
    const star = pattern.indexOf('*');
    return {
      parts: partsOf(pattern),
      length: pattern.length,
      retried: star < 0 ? 0 : pattern.length - star,
    };
  });
  return names.map((name) => {
    const indexes: number[] = [];
    for (const [at, { parts, length, retried }] of all.entries()) {
      budget.charge(2 + (length + name.length * retried) / 8);
      if (matches(parts, name)) indexes.push(at);
    }
    budget.charge(0, indexes.length * 8);
    return indexes;
  });
}

function matches(parts: readonly Part[], text: string): boolean {
  let part = 0;
  let at = 0;
  let star = -1;
  let from = 0;
  while (at < text.length) {
    const present = parts[part];
    if (present === 'any') {
      star = part++;
      from = at;
    } else if (present?.(text.charAt(at))) {
      part++;
      at++;
    } else if (star >= 0) {
      part = star + 1;
      at = ++from;
    } else return false;
  }
  while (parts[part] === 'any') part++;
  return part === parts.length;
}

function partsOf(pattern: string): Part[] {
  const parts: Part[] = [];
  const lastEnd = pattern.lastIndexOf(']');
  for (let at = 0; at < pattern.length; at++) {
    const character = pattern.charAt(at);
    const end = character === '[' && at + 2 <= lastEnd ? pattern.indexOf(']', at + 2) : -1;
    if (end > 0) {
      parts.push(setOf(pattern.slice(at + 1, end)));
      at = end;
    } else if (character === '*') parts.push('any');
    else parts.push(character === '?' ? () => true : (one) => one === character);
  }
  return parts;
}

function setOf(text: string): (character: string) => boolean {
  const other = text.startsWith('!');
  const set = other ? text.slice(1) : text;
  const has = (character: string): boolean => {
    for (let at = 0; at < set.length; at++) {
      const isRange = set.charAt(at + 1) === '-' && at + 2 < set.length;
      const last = isRange ? set.charAt(at + 2) : set.charAt(at);
      if (character >= set.charAt(at) && character <= last) return true;
      if (isRange) at += 2;
    }
    return false;
  };
  return (character) => has(character) !== other;
}
