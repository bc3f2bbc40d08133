/** Bounds a JSON text before it is parsed: 8 MB of `[],` would take over 100 MiB. */

/** Counts the values in arrays and objects, and one for each empty one. `json` may be invalid. */
export function hasMoreValues(json: string, valuesMax: number): boolean {
  let count = 0;
  for (let at = 0; at < json.length; at++) {
    const character = json[at];
    if (character === '"') {
      for (at++; at < json.length && json[at] !== '"'; at++) if (json[at] === '\\') at++;
    } else if (character === ',' || character === '[' || character === '{') {
      if (++count > valuesMax) return true;
    }
  }
  return false;
}
