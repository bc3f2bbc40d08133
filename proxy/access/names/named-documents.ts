/** The kinds of document that grant access by name: where each has its names. */
import { isObject } from '../../s3/access/policy-document.ts';
import { jsonAscii } from '../../swift/text.ts';
import { decodedEntry, looksLikeId } from '../entries.ts';
import { type FindHolders, findAclHolders, findArnHolders, isNamedArn } from './find-holders.ts';
import type { Holders } from './holders.ts';

export interface NamedDocument {
  readonly findHolders: FindHolders;
  namesIn(text: string): string[];
  /**
   * The text without grants to the names in `ended`, which has their former holders. `roles` are
   * the names in `ended` that were meant as the name of a role.
   */
  without(text: string, ended: Holders, roles: ReadonlySet<string>): string;
}

/** A bucket's policy, or a role's trust policy. */
export const policyNames: NamedDocument = {
  findHolders: findArnHolders,
  namesIn: (text) =>
    favoredIn(parseJson(text))
      .flatMap(({ AWS }) => [AWS].flat().map(String))
      .filter(isNamedArn),
  // As at Amazon, an ID takes the place of the ARN. That ID names nobody.
  without: (text, ended) => {
    const document = parseJson(text);
    const shown = (name: unknown) => {
      const ids = ended.get(String(name));
      return ids === undefined ? name : (ids[0] ?? 'nobody');
    };
    for (const set of favoredIn(document))
      set.AWS = Array.isArray(set.AWS) ? set.AWS.map(shown) : shown(set.AWS);
    return JSON.stringify(document);
  },
};

/**
 * The principals that an Allow includes or a Deny spares. The other principals restrict, and stay
 * names.
 */
function favoredIn(document: unknown): { AWS?: unknown }[] {
  const statements = isObject(document) ? [document.Statement].flat().filter(isObject) : [];
  return statements
    .map(({ Effect, Principal, NotPrincipal }) => (Effect === 'Allow' ? Principal : NotPrincipal))
    .filter(isObject);
}

export const containerAclNames: NamedDocument = {
  findHolders: findAclHolders,
  namesIn: (text) => text.split(',').map(decodedEntry).flatMap(namesOfEntry),
  without: (text, ended, roles) =>
    text
      .split(',')
      .filter((entry) => roles.has(decodedEntry(entry)) || !hasEnded(decodedEntry(entry), ended))
      .join(),
};

export const accountAclNames: NamedDocument = {
  findHolders: findAclHolders,
  namesIn: (text) => rightsIn(text).flatMap(([, entries]) => entries.flatMap(namesOfEntry)),
  without: (text, ended) => {
    const kept = (entries: string[]) => entries.filter((entry) => !hasEnded(entry, ended));
    return jsonAscii(Object.fromEntries(rightsIn(text).map(([right, all]) => [right, kept(all)])));
  },
};

function rightsIn(text: string): [right: string, entries: string[]][] {
  const acl = parseJson(text);
  const rights = isObject(acl) ? Object.entries(acl) : [];
  return rights.map(([right, entries]) => [right, [entries].flat().map(String)]);
}

/** A project's name is bound by itself, and a user's with the whole entry. */
function namesOfEntry(entry: string): string[] {
  if (entry.startsWith('.')) return [];
  const cut = entry.indexOf(':');
  const [project, user] = cut < 0 ? [entry, '*'] : [entry.slice(0, cut), entry.slice(cut + 1)];
  const isName = (word: string) => word !== '' && word !== '*' && !looksLikeId(word);
  return [...(isName(project) ? [project] : []), ...(isName(user) ? [entry] : [])];
}

const hasEnded = (entry: string, ended: Holders): boolean =>
  namesOfEntry(entry).some((name) => ended.has(name));

/** An empty ACL, or a malformed trust policy of an earlier release, names nobody. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
