/** The temporary URL keys of accounts and containers: their holders, and the access they grant. */

import { hash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/schema';
import { type Clock, isFailure } from '#common';
import { CredentialRecord } from '#common/credential-record';
import { type Chain, checkChain, isShownTo } from '#common/credentials';
import {
  type Container,
  type Fields,
  isEndedKey,
  type ObjectService,
  signingKeyNames,
} from '#objects';
import {
  type AccessRules,
  type Caller,
  type Grant,
  isOwner,
  type Signer,
} from '../../access/caller.ts';
import { type Authenticator, type Identity, memberOf, parentOf } from '../../authenticator.ts';
import type { MetadataChange } from '../metadata.ts';
import { refusal } from '../refusal.ts';
import type { SwiftServices } from '../swift-request.ts';
import { loadAccountRight } from './account-acl.ts';
import { noteKeyUser } from './key-users.ts';

export interface SigningKey {
  readonly key: string;
  readonly id: string;
  readonly grant: Grant;
}

/** The row of an account or of a container. */
export interface KeyRow {
  readonly account: string;
  readonly metadata: Fields;
  readonly system: Fields;
}

export interface SignerDirectory {
  readonly objects: Pick<ObjectService, 'accounts' | 'records'>;
  readonly authenticator: Authenticator;
  readonly rules: AccessRules;
  readonly clock: Clock;
}

/** docs/formats/credential-record.md */
export const StoredSigner = Type.Object({
  project: Type.String(),
  id: Type.String(),
  name: Type.String(),
  /** The user had a role that owns the account, and the credential needs that role. */
  hasRole: Type.Optional(Type.Boolean()),
  /** The account ACL made the user `admin`, and the credential needs that entry. */
  byAcl: Type.Optional(Type.Boolean()),
  /** The other users who were shown the key. It works only while they are enabled. */
  readers: Type.Optional(Type.Array(Type.String())),
  /** Release 0.7 wrote no record, and showed the key to all owners. */
  record: Type.Optional(CredentialRecord),
});
export type StoredSigner = Static<typeof StoredSigner>;

/**
 * The signer is stored with the key's digest, since an earlier release replaces the key and leaves
 * this field.
 */
const keySigner = Compile(Type.Object({ digest: Type.String(), ...StoredSigner.properties }));

const readersMax = 32;

const signerField = (name: string): string => `${name}-signer`;

export const keyIdOf = (account: string, container: string | undefined, name: string): string =>
  [account, ...(container === undefined ? [] : [container]), name].join('/');

/** The keys that sign for the container now. */
export async function signingKeys(
  services: SwiftServices,
  account: string,
  container: string,
): Promise<readonly SigningKey[]> {
  const { objects } = services;
  const [whole, found] = await Promise.all([
    objects.accounts.get(account),
    objects.containers.open(account, container).catch((error: unknown) => {
      if (isFailure(error, 'missing')) return undefined;
      throw error;
    }),
  ]);
  const keysIn = async (row: KeyRow, scope: { readonly container?: string }) => {
    const metadata = await withoutEndedKeys(services, row);
    return signingKeyNames.flatMap((name): SigningKey[] => {
      const key = metadata[name];
      if (!key) return [];
      const isEndedFor = (bucket: Container) => isEndedKey(bucket, key);
      const grant = { account, ...scope, signer: signerOf(row, name), isEndedFor };
      const id = keyIdOf(account, scope.container, name);
      return found !== undefined && isEndedFor(found) ? [] : [{ key, id, grant }];
    });
  };
  const own = found === undefined ? [] : await keysIn(found, { container });
  return [...own, ...(await keysIn({ ...whole, account }, {}))];
}

/** Undefined if the project holds the key. */
export function storedSignerOf(
  { metadata, system }: Omit<KeyRow, 'account'>,
  name: string,
): StoredSigner | undefined {
  const text = system[signerField(name)];
  const stored = text === undefined ? undefined : keySigner.Parse(JSON.parse(text));
  return stored?.digest === hash('sha256', metadata[name] ?? '') ? stored : undefined;
}

export function recordOf(stored: StoredSigner | undefined): CredentialRecord {
  if (stored === undefined) return {};
  const { id: userId, project: projectId, hasRole, record } = stored;
  return record ?? { parent: hasRole === true ? { userId, projectId } : { userId } };
}

export const asSigner = (stored: StoredSigner | undefined): Signer =>
  stored === undefined || recordOf(stored).parent === undefined
    ? 'any user'
    : { ...memberOf(stored.project), userId: stored.id, userName: stored.name };

/** The user who holds the key, if one does. */
export const signerOf = (row: Omit<KeyRow, 'account'>, name: string): Signer =>
  asSigner(storedSignerOf(row, name));

/** The state of a key or a share link of the account. */
export function checkSigner(
  directory: SignerDirectory,
  account: string,
  stored: StoredSigner | undefined,
): Promise<Chain<Identity>> {
  const { authenticator, rules, clock } = directory;
  return checkChain(recordOf(stored), {
    nowMs: clock.latestUs() / 1000,
    findHolder: async (parent) => {
      for (const reader of stored?.readers ?? [])
        if (!(await authenticator.findUser?.(reader, undefined))) return undefined;
      const identity = await authenticator.findUser?.(parent.userId, parent.projectId, parent);
      const caller = { identity, referer: undefined, rules };
      if (stored?.byAcl !== true)
        return stored?.hasRole !== true || isOwner(caller, account) ? identity : undefined;
      const withAcl = { ...caller, rights: new Map(), accountStates: new Map() };
      await loadAccountRight(withAcl, account, directory);
      return isOwner(withAcl, account) ? identity : undefined;
    },
  });
}

/** The row's metadata without the keys that do not work now. */
export async function withoutEndedKeys(directory: SignerDirectory, row: KeyRow): Promise<Fields> {
  let { metadata } = row;
  for (const name of signingKeyNames) {
    if (!metadata[name]) continue;
    const { state } = await checkSigner(directory, row.account, storedSignerOf(row, name));
    if (state !== 'active') metadata = without(metadata, name);
  }
  return metadata;
}

/** The row's metadata with only the caller's keys and the project's. */
export async function withOwnKeys(
  directory: SignerDirectory,
  row: KeyRow,
  { identity }: Caller,
): Promise<Fields> {
  let metadata = await withoutEndedKeys(directory, row);
  for (const name of signingKeyNames)
    if (!isShownTo(recordOf(storedSignerOf(row, name)), identity?.userId))
      metadata = without(metadata, name);
  return metadata;
}

/**
 * As in Swift, the account ACL `admin` reveals the account's keys. The caller is first recorded as
 * their reader, so that they do not outlive that user either.
 */
export async function withAccountKeys(
  directory: SignerDirectory,
  row: KeyRow,
  caller: Caller,
): Promise<Fields> {
  let own = await withOwnKeys(directory, row, caller);
  const userId = caller.identity?.userId;
  if (userId === undefined || caller.rights?.get(row.account) !== 'admin') return own;
  const working = await withoutEndedKeys(directory, row);
  for (const name of signingKeyNames) {
    const key = working[name];
    if (key && !own[name] && (await addReader(directory, row, { name, userId })))
      own = { ...own, [name]: key };
  }
  return own;
}

/** Whether the user is now a reader of the key that `row` has. */
async function addReader(
  { objects, authenticator }: SignerDirectory,
  row: KeyRow,
  { name, userId }: { readonly name: string; readonly userId: string },
): Promise<boolean> {
  const isReader = (of: Omit<KeyRow, 'account'>) =>
    of.metadata[name] === row.metadata[name] &&
    storedSignerOf(of, name)?.readers?.includes(userId) === true;
  if (isReader(row)) return true;
  if (!(await authenticator.findUser?.(userId, undefined))) return false;
  const addTo = (present: Omit<KeyRow, 'account'>) => {
    const signer = storedSignerOf(present, name);
    const readers = [...new Set([...(signer?.readers ?? []), userId])];
    if (!signer || present.metadata[name] !== row.metadata[name] || readers.length > readersMax)
      return {};
    const field = JSON.stringify({ ...signer, readers });
    return { system: { ...present.system, [signerField(name)]: field } };
  };
  await noteKeyUser(objects.records, userId, row.account);
  return isReader(await objects.accounts.update(row.account, addTo, { frees: true }));
}

const without = (fields: Fields, name: string): Fields =>
  Object.fromEntries(Object.entries(fields).filter(([one]) => one !== name));

export function refuseEndedKeys(container: Container, { set }: MetadataChange): void {
  if (signingKeyNames.some((name) => isEndedKey(container, set.get(name) ?? '')))
    throw refusal('conflict', 'Links signed with this key were ended. Choose a new key.');
}

/** The signer for a new key or link. Undefined where users cannot be looked up. */
export async function newSigner(
  { authenticator, rules, clock, objects }: SignerDirectory,
  { identity, account }: { readonly identity: Identity; readonly account: string },
): Promise<StoredSigner | undefined> {
  if (authenticator.findUser === undefined) return undefined;
  const parent = parentOf(identity);
  const stored = await authenticator.findUser(parent.userId, parent.projectId, parent);
  await noteKeyUser(objects.records, identity.userId, account);
  return {
    project: identity.projectId ?? '',
    id: identity.userId,
    name: identity.formerUserName ?? identity.userName,
    hasRole: isOwner({ identity: stored, referer: undefined, rules }, account),
    record: { parent, createdAtMs: Math.ceil(clock.latestUs() / 1000) },
  };
}

/** The caller, if the change sets a key. */
export async function findKeySetter(
  directory: SignerDirectory,
  { identity, rights, account }: Pick<Caller, 'identity' | 'rights'> & { readonly account: string },
  { set }: MetadataChange,
): Promise<StoredSigner | undefined> {
  if (identity === undefined || !signingKeyNames.some((name) => set.has(name))) return undefined;
  const signer = await newSigner(directory, { identity, account });
  if (signer === undefined) return undefined;
  const byAcl = rights?.get(account) === 'admin';
  return { ...signer, ...(byAcl && { byAcl }) };
}

/** Records who sets the keys, so that their URLs do not exceed or outlive that user. */
export function withSigners(
  system: Fields,
  { set, removed }: Pick<MetadataChange, 'set' | 'removed'>,
  setter: StoredSigner | undefined,
): Fields {
  const next = { ...system };
  for (const name of signingKeyNames) {
    const key = set.get(name);
    if (key !== undefined || removed.has(name)) delete next[signerField(name)];
    if (key === undefined || setter === undefined) continue;
    // Setting the same key again, under either name, keeps all its readers.
    const known = signingKeyNames.flatMap(
      (one) => storedSignerOf({ metadata: { [one]: key }, system }, one)?.readers ?? [],
    );
    const readers = known.length > 0 ? [...new Set(known)] : undefined;
    next[signerField(name)] = JSON.stringify({ ...setter, readers, digest: hash('sha256', key) });
  }
  return next;
}
