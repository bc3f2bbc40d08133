/** Reads the fields of a bucket's configuration document. */
import type { XmlNode } from '../xml/parse.ts';
import { malformedXml, shortened } from '../xml/schema.ts';

export function requiredText(node: XmlNode, name: string): string {
  const text = node.childText(name)?.trim();
  if (text === undefined || text === '') throw malformedXml(`${name} is missing or empty`);
  return text;
}

/** The text of a child element, which must be one of the allowed values. */
export function enumText<W extends string>(
  node: XmlNode | undefined,
  name: string,
  words: readonly W[],
): W {
  const text = node?.childText(name)?.trim() ?? '';
  const found = words.find((word) => word === text);
  if (found !== undefined) return found;
  throw malformedXml(`${name} must be ${words.join(' or ')}, not "${shortened(text)}"`);
}

export function wholeNumber(node: XmlNode, name: string): number {
  const text = node.childText(name)?.trim() ?? '';
  if (/^-?\d{1,15}$/.test(text)) return Number(text);
  throw malformedXml(`${name} must be an integer, not "${shortened(text)}"`);
}
