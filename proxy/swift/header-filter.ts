/** Header lists in settings, such as `x-timestamp x-object-meta-*`. */

/** Matches the lowercase names that are in `removed` but not in `kept`. */
export function headerFilter(
  removed: readonly string[],
  kept: readonly string[],
): (name: string) => boolean {
  const [drops, keeps] = [matcher(removed), matcher(kept)];
  return (name) => drops(name) && !keeps(name);
}

function matcher(list: readonly string[]): (name: string) => boolean {
  const words = list.map((word) => word.toLowerCase());
  const whole = new Set(words.filter((word) => !word.endsWith('*')));
  const prefixes = words.filter((word) => word.endsWith('*')).map((word) => word.slice(0, -1));
  return (name) => whole.has(name) || prefixes.some((prefix) => name.startsWith(prefix));
}
