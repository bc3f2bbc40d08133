/** Validates and lowercases header names, with a small cache. */
import { Buffer } from 'node:buffer';

const token = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
const remembered = new Map<string, string>();
const rememberedMax = 1_000;
const lengthMax = 64;

/** Undefined for an invalid name (RFC 9110 §5.1). */
export function lowerName(name: string): string | undefined {
  const known = remembered.get(name);
  if (known !== undefined) return known;
  if (!token.test(name)) return undefined;
  const lower = name.toLowerCase();
  // Copied, because a substring would retain the whole request head.
  if (remembered.size < rememberedMax && name.length <= lengthMax)
    remembered.set(Buffer.from(name, 'latin1').toString('latin1'), lower);
  return lower;
}
