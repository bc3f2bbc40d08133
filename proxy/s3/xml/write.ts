/** Renders and escapes XML. */
import type { ListingFrame } from '../../render-listing.ts';

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must be escaped.
const special = /[&<>"'\x00-\x08\x0b-\x1f\x7f\ufffe\uffff\ud800-\udfff]/u;
const specials = new RegExp(special.source, 'gu');

const named: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&apos;',
};

/** As in S3, characters that XML 1.0 forbids become references; `encoding-type=url` avoids that. */
export function escapeXml(text: string): string {
  if (!special.test(text)) return text;
  return text.replace(
    specials,
    (character) => named[character] ?? `&#x${(character.codePointAt(0) ?? 0).toString(16)};`,
  );
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what XML 1.0 forbids.
const forbidden = /[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff\ud800-\udfff]/u;

/** False if a strict parser would refuse the whole document for this text. */
export const isXmlText = (text: string): boolean => !forbidden.test(text);

/** For a text that people read and no request repeats, such as a display name. */
export function label(name: string, text: string): string {
  return element(name, text.split(forbidden).join('\ufffd'));
}

export function element(name: string, text: string | number | boolean): string {
  return typeof text === 'string'
    ? `<${name}>${escapeXml(text)}</${name}>`
    : `<${name}>${text}</${name}>`;
}

/** For every kind of error document. A message can repeat any input. */
export const errorElements = (code: string, message: string): string =>
  element('Code', code) + label('Message', message);

/** Nothing where the value is undefined. */
export function optionalElement(name: string, text: string | number | undefined): string {
  return text === undefined ? '' : element(name, text);
}

/** `inner` is XML already. */
export function wrap(name: string, inner: string): string {
  return `<${name}>${inner}</${name}>`;
}

export const declaration = '<?xml version="1.0" encoding="UTF-8"?>\n';

const s3Namespace = 'http://s3.amazonaws.com/doc/2006-03-01/';

/** The XML around a listing's entries. `elements` precedes them. */
export function s3Frame(root: string, elements: string): ListingFrame {
  const open = `${declaration}<${root} xmlns="${s3Namespace}">${elements}`;
  return { open, separator: '', close: `</${root}>` };
}

export function s3Document(root: string, inner: string, namespace = s3Namespace): string {
  return `${declaration}<${root} xmlns="${namespace}">${inner}</${root}>`;
}

export function plainDocument(root: string, inner: string): string {
  return `${declaration}<${root}>${inner}</${root}>`;
}
