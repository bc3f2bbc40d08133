/** Detects duplicate keys in JSON, of which `JSON.parse` silently keeps the last. */

/** `json` must be valid. */
export function repeatedKey(json: string): string | undefined {
  const open: Set<string>[] = [];
  let start = 0;
  let end = 0;
  for (let at = 0; at < json.length; at++) {
    const character = json[at];
    if (character === '{') open.push(new Set());
    else if (character === '}') open.pop();
    else if (character === '"') {
      start = at;
      for (at++; at < json.length && json[at] !== '"'; at++) if (json[at] === '\\') at++;
      end = at + 1;
    } else if (character === ':') {
      const name: string = JSON.parse(json.slice(start, end));
      if (open.at(-1)?.has(name) === true) return name;
      open.at(-1)?.add(name);
    }
  }
  return undefined;
}
