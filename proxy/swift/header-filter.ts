/** Header lists in settings, such as `x-timestamp x-object-meta-*`. */

import { splitList } from './text.ts';

/** Matches the lowercase names that are in `removed` but not in `kept`. */
export function headerFilter(removed: string, kept: string): (name: string) => boolean {
  const [drops, keeps] = [matcher(removed), matcher(kept)];
  return (name) => drops(name) && !keeps(name);
}

function matcher(list: string): (name: string) => boolean {
  const words = splitList(list.toLowerCase());
  const whole = new Set(words.filter((word) => !word.endsWith('*')));
  const prefixes = words.filter((word) => word.endsWith('*')).map((word) => word.slice(0, -1));
  return (name) => whole.has(name) || prefixes.some((prefix) => name.startsWith(prefix));
}
