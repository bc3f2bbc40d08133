/** Detects misspelled keys. Heat often ignores them, which silently changes a request. */
import { suggest } from '#common';

export function misspelling(name: string, known: readonly string[]): string {
  if (known.includes(name)) return '';
  // Any two short words are within a few edits of each other.
  const near = known.filter((one) => one.length > 5 || one[0] === name[0]?.toLowerCase());
  return suggest(name, near);
}
