/** Addresses of buckets and objects in both dialects, and S3's XML. */

import { w } from '../../i18n/index.ts';
import { type Call, call, fetchChecked } from '../http.ts';
import { sessionIdOf } from '../session.ts';

export const accountPath = (project = sessionIdOf('project')): string =>
  `/api/object-store/v1/AUTH_${project}`;

export const baseName = (key: string): string => key.slice(key.lastIndexOf('/') + 1);

/** Browsers resolve `.` and `..` segments, so such keys have their slashes encoded too. */
export function objectPath(bucket: string, key?: string): string {
  for (const name of [bucket, key])
    if (name !== undefined && /^\.{0,2}$/.test(name)) throw new Error(w.unaddressable(name));
  if (key === undefined) return encodeURIComponent(bucket);

  const segments = /(^|\/)\.\.?(\/|$)/.test(key) ? [key] : key.split('/');
  return [bucket, ...segments].map(encodeURIComponent).join('/');
}

export const swiftPath = (bucket: string, key?: string): string =>
  `${accountPath()}/${objectPath(bucket, key)}`;

export const s3Path = (bucket: string, key?: string): string =>
  `/api/s3/${objectPath(bucket, key)}`;

const namespace = 'http://s3.amazonaws.com/doc/2006-03-01/';

export function xml(name: string, ...content: readonly (Element | string | false)[]): Element {
  const element = document.createElementNS(namespace, name);
  element.append(...content.filter((child) => child !== false));
  return element;
}

export const xmlString = (element: Element): string =>
  new XMLSerializer().serializeToString(element);

export const xmlAll = (parent: Element | undefined, selector: string): readonly Element[] => [
  ...(parent?.querySelectorAll(selector) ?? []),
];

export const xmlText = (parent: Element | undefined, selector: string): string =>
  parent?.querySelector(selector)?.textContent ?? '';

export const xmlTexts = (parent: Element | undefined, selector: string): readonly string[] =>
  xmlAll(parent, selector).map((element) => element.textContent ?? '');

/** The key of an entry of a listing that was requested with `encoding-type=url`. */
export const listedKey = (entry: Element): string =>
  decodeURIComponent(xmlText(entry, 'Key').replaceAll('+', ' '));

export const parseXml = (text: string): Element =>
  new DOMParser().parseFromString(text, 'application/xml').documentElement;

export const fetchXml = async (path: string, options: Call = {}): Promise<Element> =>
  parseXml(await (await fetchChecked(path, { mayBeRefused: true, ...options })).text());

export const putXml = (path: string, element: Element): Promise<void> =>
  call(path, { method: 'PUT', body: xmlString(element), mayBeRefused: true });

/** Indents elements for editing, and leaves their text untouched. */
export function indentedXml(element: Element, indent = ''): string {
  const { localName, children, textContent } = element;
  const content =
    children.length === 0
      ? new XMLSerializer().serializeToString(new Text(textContent ?? ''))
      : `\n${[...children].map((child) => indentedXml(child, `${indent}  `)).join('')}${indent}`;
  return `${indent}<${localName}>${content}</${localName}>\n`;
}
