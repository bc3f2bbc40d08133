/** `JSON.parse` keeps the last of two members with one name, and drops the first without a word. Pure. */

/** The first name that one object has twice, in a text that is valid JSON. */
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
