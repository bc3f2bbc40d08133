/** The elements `ExcludedPrefixes` and `ExcludeFolders` of a versioning configuration. */
import { type Container, exclusionsOf, type VersioningExclusions } from '#objects';
import { requiredText } from '../config/document-fields.ts';
import { keyBytesMax } from '../request/address.ts';
import type { XmlNode } from '../xml/parse.ts';
import { isTrue, malformedXml } from '../xml/schema.ts';
import { element, wrap } from '../xml/write.ts';
import { notImplemented } from './extensions.ts';

/** As in MinIO. */
const prefixesMax = 10;

/** Undefined if nothing is excluded. */
export function parseExclusions(root: XmlNode): VersioningExclusions | undefined {
  const prefixes = root
    .children('ExcludedPrefixes')
    .filter((node) => node.child('Prefix') !== undefined)
    .map((node) => requiredText(node, 'Prefix'));
  const folders = isTrue(root.childText('ExcludeFolders'));
  if (prefixes.length > prefixesMax || prefixes.some(({ length }) => length > keyBytesMax))
    throw malformedXml(`at most ${prefixesMax} prefixes of a key's length can be excluded`);
  if (prefixes.some((prefix) => prefix.includes('?')))
    throw notImplemented('wildcard ? in an excluded prefix', 'Use * instead');
  return prefixes.length === 0 && !folders ? undefined : { prefixes, folders };
}

export function renderExclusions(container: Container): string {
  const { prefixes = [], folders = false } = exclusionsOf(container) ?? {};
  return (
    prefixes.map((prefix) => wrap('ExcludedPrefixes', element('Prefix', prefix))).join('') +
    (folders ? element('ExcludeFolders', true) : '')
  );
}
