/**
 * Binds the names of a document when it is stored, and hides the names that now belong to somebody
 * else.
 */
import type { Fields } from '#objects';
import { policyField } from '../../s3/access/bucket-rights.ts';
import { ownerId } from '../../s3/access/owner-id.ts';
import { accountAclField, readAclField, writeAclField } from '../entries.ts';
import type { NameSources } from './find-holders.ts';
import { encodeHolders, type Holders, holdersField, parseHolders } from './holders.ts';
import {
  accountAclNames,
  containerAclNames,
  type NamedDocument,
  policyNames,
} from './named-documents.ts';

export interface StoredNames {
  readonly kind: NamedDocument;
  /** The document's owner. */
  readonly account: string;
  readonly text: string;
  /** The holders, as stored. */
  readonly holders?: string | undefined;
}

/** The system fields of containers and accounts that have names. */
export const namedFields = {
  [policyField]: policyNames,
  [readAclField]: containerAclNames,
  [writeAclField]: containerAclNames,
  [accountAclField]: accountAclNames,
} as const;
export type NamedField = keyof typeof namedFields;

export interface Row {
  readonly account: string;
  readonly system: Fields;
}

export const storedIn = ({ account, system }: Row, field: NamedField): StoredNames => ({
  kind: namedFields[field],
  account,
  text: system[field] ?? '',
  holders: system[holdersField(field)],
});

/** Returns the holders to store. Names that `holders` has already stay bound as they are. */
export async function bindNames(
  sources: NameSources,
  { kind, account, text, holders }: StoredNames,
): Promise<string | undefined> {
  const { names } = sources.authenticator;
  const bound = new Map(parseHolders(holders));
  const unbound = new Set(kind.namesIn(text).filter((name) => !bound.has(name)));
  if (names === undefined || unbound.size === 0) return holders;
  await names.catchUp();
  for (const name of unbound)
    bound.set(name, await kind.findHolders(sources, name, ownerId(account)));
  return encodeHolders(bound);
}

/**
 * The document as clients get it. They change a document by storing again what they have read,
 * which must not grant anything to a name's new holder.
 */
export async function shownText(sources: NameSources, stored: StoredNames): Promise<string> {
  const ended = await findEnded(sources, stored);
  if (ended.size === 0) return stored.text;
  return stored.kind.without(stored.text, ended, await findRoles(sources, ended));
}

/** The row's system fields, with each document as clients get it. */
export async function shownFields(
  sources: NameSources,
  row: Row,
  fields: readonly NamedField[],
): Promise<Fields> {
  let { system } = row;
  for (const field of fields)
    if (system[field] !== undefined && system[holdersField(field)] !== undefined)
      system = { ...system, [field]: await shownText(sources, storedIn(row, field)) };
  return system;
}

async function findEnded(sources: NameSources, stored: StoredNames): Promise<Holders> {
  const ended = new Map<string, readonly string[]>();
  for (const [name, ids] of parseHolders(stored.holders)) {
    const present = await stored.kind.findHolders(sources, name, ownerId(stored.account));
    if (present.length > 0 && !present.some((id) => ids.includes(id))) ended.set(name, ids);
  }
  return ended;
}

/** The names that had no holder, and now name a role. An ACL's entry matches a role in any case. */
async function findRoles({ authenticator }: NameSources, ended: Holders): Promise<Set<string>> {
  const roles = new Set<string>();
  for (const [name, ids] of ended)
    for (const word of ids.length === 0 ? new Set([name, name.toLowerCase()]) : [])
      if ((await authenticator.names?.find('role', word))?.length) roles.add(name);
  return roles;
}
