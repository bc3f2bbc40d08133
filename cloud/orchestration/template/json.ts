/** JSON with numbers as Python reads them: `2.0` stays a float, and a long integer keeps its digits. */
import { isMap, numberFrom, type Value, type ValueMap } from './value.ts';

/** Finds every such number, and some others; most texts have none, and a reviver is slow. */
const mayHaveNumeral = /(?:\.\d*0|\d[eE][-+]?\d{1,3}|\d{16})\s*(?:[,}\]]|$)/;

/** `T` is for documents that this service wrote itself. */
export function parseJson<T = Value>(text: string): T {
  if (!mayHaveNumeral.test(text)) return JSON.parse(text) as T;
  return JSON.parse(text, (_, value: unknown, context?: { readonly source?: string }) =>
    typeof value === 'number' && context?.source !== undefined ? numberFrom(context.source) : value,
  ) as T;
}

/** Undefined for a text that is not a JSON object. */
export function jsonMapIn(text: string): ValueMap | undefined {
  if (!/^\s*\{/.test(text)) return undefined;
  try {
    const value = parseJson(text);
    return isMap(value) ? value : undefined;
  } catch (error) {
    // A RangeError says that it is nested too deeply.
    if (error instanceof SyntaxError || error instanceof RangeError) return undefined;
    throw error;
  }
}

/** With JavaScript's own numbers only. */
export const withPlainNumbers = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;
