/** Reads the XML and the times that foreign stores send. */
import assert from 'node:assert/strict';
import { XMLParser } from 'fast-xml-parser';

/** One property: an element's name with its children, or `#text`. */
type Node = { readonly [name: string]: Element | string };
export type Element = readonly Node[];

// Versions and delete markers are interleaved, and keys may begin or end with spaces.
const parser = new XMLParser({
  preserveOrder: true,
  trimValues: false,
  parseTagValue: false,
  processEntities: false,
  removeNSPrefix: true,
});
const entities: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

export const all = (parent: Element, name: string): Element[] =>
  parent.map((node) => node[name]).filter((child) => typeof child === 'object');
export const child = (parent: Element, name: string): Element => all(parent, name)[0] ?? [];

export const text = (parent: Element, name: string): string =>
  child(parent, name)
    .map((node) => node['#text'] ?? '')
    .join('')
    .replace(/&(#?)(\w+);/g, (whole, isNumeric: string, entity: string) =>
      isNumeric ? String.fromCodePoint(Number(`0${entity}`)) : (entities[entity] ?? whole),
    );

export function rootOf(body: Buffer, name: string): Element {
  const [root] = all(parser.parse(body.toString(), true), name);
  assert(root !== undefined);
  return root;
}

/** NaN if the text is not a time. Swift's times have microseconds and no zone. */
export function parseStoreTimeUs(time: string): number {
  const [, seconds, fraction = '', zone] = /^(\d{4}-.+T[\d:]{8})(?:\.(\d+))?(.*)$/.exec(time) ?? [];
  const ms = Date.parse(seconds === undefined ? time : seconds + (zone || 'Z'));
  return ms * 1_000 + Number(fraction.padEnd(6, '0').slice(0, 6));
}
