/** The documents of an account's users, roles, groups and policies, and their fields. */
import type { Records } from '#objects';
import { listAll } from '../../list-records.ts';
import { managedPolicy } from '../managed-policies.ts';
import { policyArn } from '../policy-arns.ts';
import {
  type Group,
  type IamStore,
  type Policy,
  type Role,
  referentOf,
  termsOf,
  type User,
} from '../store.ts';
import { shortHash } from './registers.ts';

export type Document = User | Role | Group | Policy;

/** Each kind refers only to later kinds. */
export const kinds = ['user', 'role', 'group', 'policy'] as const;
export type Kind = (typeof kinds)[number];

export interface Stored {
  readonly kind: Kind;
  /** The record's name. */
  readonly row: string;
  readonly text: string;
  readonly document: Document;
}

export const partitionOf = (kind: Kind, account: string) => ({
  kind: `iam-${kind}`,
  owner: account,
});

export const keysOf = (document: Document): User['keys'] =>
  'keys' in document ? document.keys : [];

/** Referrers are read first, so a reference that does not resolve is in a changed document. */
export async function readDocuments(
  { records, store }: { readonly records: Records; readonly store: IamStore },
  account: string,
): Promise<Stored[]> {
  const { users: user, roles: role, groups: group, policies: policy } = store;
  const all: Stored[] = [];
  for (const kind of kinds)
    for (const [row, text] of await listAll(records, partitionOf(kind, account)))
      all.push({ kind, row, text, document: { user, role, group, policy }[kind].parse(text) });
  return all;
}

/** How documents refer to a group or policy. Registers use its ID, which survives a rename. */
export const referenceTo = (account: string, kind: Kind, { name, path }: Document): string =>
  kind === 'policy' ? policyArn(account, { name, path }) : name;

export type Resolve = (reference: string) => string | undefined;

/** For references whose ID is not in their document, such as those of earlier releases. */
export function resolverOf(account: string, all: readonly Stored[]): Resolve {
  const ids = new Map<string, string>();
  for (const { kind, row, document } of all) {
    if (kind === 'group') ids.set(row, document.id);
    if (kind === 'policy') ids.set(referenceTo(account, kind, document), document.id);
  }
  return (reference) =>
    managedPolicy(reference) === undefined
      ? (ids.get(reference) ?? ids.get(reference.toLowerCase()))
      : reference;
}

/** The parts of a document that change independently. A reference to nothing is left out. */
export function fieldsOf(document: Document, resolve: Resolve): Map<string, unknown> {
  const { createdMs, name, path } = document;
  const fields = new Map<string, unknown>(Object.entries({ entity: createdMs, name, path }));
  const refer = (prefix: string, references: readonly string[] = []) => {
    for (const to of references) {
      const id = ('attached' in document ? referentOf(document, to) : undefined) ?? resolve(to);
      if (id !== undefined) fields.set(`${prefix}/${id}`, true);
    }
  };
  if ('description' in document) fields.set('description', document.description);
  if ('tags' in document)
    for (const [key, value] of Object.entries(document.tags ?? {})) fields.set(`tag/${key}`, value);
  if ('attached' in document) {
    for (const [key, text] of Object.entries(document.policies)) fields.set(`inline/${key}`, text);
    refer('attached', document.attached);
  }
  if ('groups' in document) refer('group', document.groups);
  if ('disabled' in document && document.disabled === true) fields.set('disabled', true);
  for (const key of keysOf(document)) {
    fields.set(`key/${key.id}`, key.createdMs).set(`active/${key.id}`, key.active);
    // The terms pass through JSON, which omits absent terms.
    const terms = JSON.stringify(termsOf(key));
    if (terms !== '{}' || key.accessKey !== undefined)
      fields.set(`terms/${key.id}`, JSON.parse(terms));
  }
  if ('trust' in document)
    fields.set('trust', document.trust).set('maxSessionS', document.maxSessionS);
  if ('trustHolders' in document) fields.set('trustHolders', document.trustHolders);
  if ('versions' in document) {
    fields.set('last', document.last).set('updatedMs', document.updatedMs);
    for (const { number, createdMs, text } of document.versions) {
      fields.set(`version/${createdMs}`, { number, createdMs, text });
      if (number === document.used) fields.set('default', { number, createdMs, text });
    }
  }
  return fields;
}

export const hashesOf = (fields: ReadonlyMap<string, unknown>): Record<string, string> =>
  Object.fromEntries([...fields].map(([name, value]) => [name, shortHash(JSON.stringify(value))]));
