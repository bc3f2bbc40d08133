/** JSON with Python's numbers: `2.0` stays a float, and a long integer keeps its digits. */
import { spend } from './meter.ts';
import { isMap, numberFrom } from './value.ts';
import type { Value, ValueMap } from './value-types.ts';

/** May give false positives. It avoids the slow reviver for most texts. */
export const mayHaveNumeral = (text: string): boolean =>
  /(?:\.\d*0|\d[eE][-+]?\d{1,3}|\d{16})\s*(?:[,}\]]|$)/.test(text);

/** `T` is for documents that this service wrote itself. */
export function parseJson<T = Value>(text: string): T {
  spend(text.length / 32, text.length);
  if (!mayHaveNumeral(text)) return JSON.parse(text) as T;
  return JSON.parse(text, (_, value: unknown, context?: { readonly source?: string }) => {
    spend(2);
    const source = typeof value === 'number' ? context?.source : undefined;
    return source === undefined ? value : numberFrom(source);
  }) as T;
}

export function jsonMapIn(text: string): ValueMap | undefined {
  if (!/^\s*\{/.test(text)) return undefined;
  try {
    const value = parseJson(text);
    return isMap(value) ? value : undefined;
  } catch (error) {
    // A RangeError means that it is nested too deeply.
    if (error instanceof SyntaxError || error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Whether an object within the first `depth` levels of a valid JSON text has a key twice. */
export function repeatsKey(text: string, depth: number): boolean {
  const open: (Set<string> | undefined)[] = [];
  const marks = /["{}[\]]/g;
  const colon = /\s*:/y;
  for (let mark = marks.exec(text); mark !== null; mark = marks.exec(text)) {
    if (mark[0] === '}' || mark[0] === ']') open.pop();
    else if (mark[0] !== '"') open.push(open.length < depth ? new Set() : undefined);
    else {
      let end = mark.index + 1;
      while (end < text.length && text[end] !== '"') end += text[end] === '\\' ? 2 : 1;
      marks.lastIndex = end + 1;
      colon.lastIndex = end + 1;
      const keys = open.at(-1);
      if (keys === undefined || !colon.test(text)) continue;
      if (keys.size === keys.add(JSON.parse(text.slice(mark.index, end + 1))).size) return true;
    }
  }
  return false;
}

export const withPlainNumbers = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;
