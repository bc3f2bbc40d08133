/** The temporary URL keys of accounts and containers: their holders, and the access they grant. */

import { hash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/schema';
import { type Clock, isFailure } from '#common';
import { CredentialRecord } from '#common/credential-record';
import { type Chain, checkChain, isShownTo } from '#common/credentials';
import { type Container, type Fields, isEndedKey, signingKeyNames } from '#objects';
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
  readonly authenticator: Pick<Authenticator, 'findUser'>;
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
  /** Release 0.7 wrote none, and showed the key to all owners. */
  record: Type.Optional(CredentialRecord),
});
export type StoredSigner = Static<typeof StoredSigner>;

/** With the key's digest, since an earlier release replaces the key and leaves this field. */
const keySigner = Compile(Type.Object({ digest: Type.String(), ...StoredSigner.properties }));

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
  { authenticator, rules, clock }: SignerDirectory,
  account: string,
  stored: StoredSigner | undefined,
): Promise<Chain<Identity>> {
  return checkChain(recordOf(stored), {
    nowMs: clock.latestUs() / 1000,
    findHolder: async (parent) => {
      const identity = await authenticator.findUser?.(parent.userId, parent.projectId, parent);
      const suffices =
        stored?.hasRole !== true || isOwner({ identity, referer: undefined, rules }, account);
      return suffices ? identity : undefined;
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

/** The row's metadata with only the caller's keys. Swift's account ACL `admin` reveals all. */
export async function withOwnKeys(
  directory: SignerDirectory,
  row: KeyRow,
  { identity, rights }: Caller,
): Promise<Fields> {
  let metadata = await withoutEndedKeys(directory, row);
  if (rights?.get(row.account) === 'admin') return metadata;
  for (const name of signingKeyNames)
    if (!isShownTo(recordOf(storedSignerOf(row, name)), identity?.userId))
      metadata = without(metadata, name);
  return metadata;
}

const without = (fields: Fields, name: string): Fields =>
  Object.fromEntries(Object.entries(fields).filter(([one]) => one !== name));

export function refuseEndedKeys(container: Container, { set }: MetadataChange): void {
  if (signingKeyNames.some((name) => isEndedKey(container, set.get(name) ?? '')))
    throw refusal('conflict', 'Links signed with this key were ended. Choose a new key.');
}

/** The signer for a new key or link. Undefined where users cannot be looked up. */
export async function newSigner(
  { authenticator, rules, clock }: SignerDirectory,
  { identity, account }: { readonly identity: Identity; readonly account: string },
): Promise<StoredSigner | undefined> {
  if (authenticator.findUser === undefined) return undefined;
  const parent = parentOf(identity);
  const stored = await authenticator.findUser(parent.userId, parent.projectId, parent);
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
  { identity, account }: { readonly identity: Identity | undefined; readonly account: string },
  { set }: MetadataChange,
): Promise<StoredSigner | undefined> {
  if (identity === undefined || !signingKeyNames.some((name) => set.has(name))) return undefined;
  return await newSigner(directory, { identity, account });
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
    if (key !== undefined && setter !== undefined)
      next[signerField(name)] = JSON.stringify({ ...setter, digest: hash('sha256', key) });
  }
  return next;
}
