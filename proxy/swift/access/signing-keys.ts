/** The temporary URL keys of accounts and containers, and the access that each grants. */

import { hash } from 'node:crypto';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { isFailure } from '#common';
import { accountKeysFor, type Container, type Fields, isEndedKey, signingKeyNames } from '#objects';
import { type AccessRules, type Grant, isOwner, type Signer } from '../../access/caller.ts';
import { type Authenticator, type Identity, memberOf } from '../../authenticator.ts';
import type { MetadataChange } from '../metadata.ts';
import { refusal } from '../refusal.ts';
import type { SwiftServices } from '../swift-request.ts';

export interface SigningKey {
  readonly key: string;
  readonly grant: Grant;
}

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
  const keysIn = (metadata: Fields, grantOf: (name: string) => Grant) =>
    signingKeyNames.flatMap((name) => {
      const key = metadata[name];
      return key ? { key, grant: grantOf(name) } : [];
    });
  const own =
    found &&
    keysIn(await withoutEndedKeys(services, found), (name) => ({
      account,
      container,
      signer: signerOf(found, name),
    }));
  const ofAccount = accountKeysFor(found, whole.metadata);
  // No bucket policy can withhold an account's key from one of its owners.
  return [...(own ?? []), ...keysIn(ofAccount, () => ({ account, signer: 'any user' }))];
}

/** docs/formats/object-row.md */
const StoredSigner = Type.Object({
  /** Of the key. An earlier release replaces the key, and leaves this field. */
  digest: Type.String(),
  project: Type.String(),
  id: Type.String(),
  name: Type.String(),
  /** The user had a role that owns the account, and the key ends with that role. */
  hasRole: Type.Optional(Type.Boolean()),
});
export type KeySetter = Omit<Static<typeof StoredSigner>, 'digest'>;

export interface SignerDirectory {
  readonly authenticator: Pick<Authenticator, 'findUser'>;
  readonly rules: AccessRules;
}

const signerField = (name: string): string => `${name}-signer`;

function setterOf({ metadata, system }: Container, name: string): KeySetter | undefined {
  const text = system[signerField(name)];
  const stored = text === undefined ? undefined : Value.Parse(StoredSigner, JSON.parse(text));
  return stored?.digest === hash('sha256', metadata[name] ?? '') ? stored : undefined;
}

/** The user who set the key, if that is known. */
export function signerOf(container: Container, name: string): Signer {
  const setter = setterOf(container, name);
  if (setter === undefined) return 'any user';
  return { ...memberOf(setter.project), userId: setter.id, userName: setter.name };
}

/** The container's metadata without the keys of users who no longer own the account. */
export async function withoutEndedKeys(
  directory: SignerDirectory,
  container: Container,
): Promise<Fields> {
  let { metadata } = container;
  for (const name of signingKeyNames) {
    const setter = setterOf(container, name);
    if (setter?.hasRole !== true || (await hasRole(directory, setter, container.account))) continue;
    const { [name]: _, ...others } = metadata;
    metadata = others;
  }
  return metadata;
}

async function hasRole(
  { authenticator, rules }: SignerDirectory,
  { id, project }: KeySetter,
  account: string,
): Promise<boolean> {
  const identity = await authenticator.findUser?.(id, project);
  return isOwner({ identity, referer: undefined, rules }, account);
}

export function refuseEndedKeys(container: Container, { set }: MetadataChange): void {
  if (signingKeyNames.some((name) => isEndedKey(container, set.get(name) ?? '')))
    throw refusal('conflict', 'Links signed with this key were ended. Choose a new key.');
}

/** The caller, if the change sets a key. */
export async function findKeySetter(
  directory: SignerDirectory,
  { identity, account }: { readonly identity: Identity | undefined; readonly account: string },
  { set }: MetadataChange,
): Promise<KeySetter | undefined> {
  if (identity === undefined || !signingKeyNames.some((name) => set.has(name))) return undefined;
  const name = identity.formerUserName ?? identity.userName;
  const setter = { project: identity.projectId ?? '', id: identity.userId, name };
  return { ...setter, hasRole: await hasRole(directory, setter, account) };
}

/** Records who sets a container's keys, so that their URLs do not exceed or outlive that user. */
export function withSigners(
  system: Fields,
  { set, removed }: MetadataChange,
  setter: KeySetter | undefined,
): Fields {
  const next = { ...system };
  for (const name of signingKeyNames) {
    const key = set.get(name);
    if (key !== undefined || removed.has(name)) delete next[signerField(name)];
    if (key !== undefined && setter !== undefined)
      next[signerField(name)] = JSON.stringify({ digest: hash('sha256', key), ...setter });
  }
  return next;
}
