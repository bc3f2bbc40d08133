/**
 * Access keys whose names and secrets the caller chooses (DESIGN.md). Such a key has a random ID
 * like any other, and an index leads from its name to that ID. A new secret is a new key.
 *
 *  1. The key's ID is added to the index, and its record is written.
 *  2. The user's document lists the key in place of the former keys of that name. Only a listed key
 *     works.
 *  3. If another holder has taken the name meanwhile, the key is removed again.
 */
import { isSshKey, reservedForSsh } from '#common/crypto/ssh-keys';
import type { Records } from '#objects';
import type { Accounts } from './accounts.ts';
import { IamFailure } from './iam-failure.ts';
import { findListedKey, type ListedKey, listedKeys, type Parent } from './key-records.ts';
import { keyUseCalls } from './key-uses.ts';
import type { Grounds } from './sharing-records.ts';
import { accessKeyOf, groundsIn, IamStore, type Key, type KeyTerms, type User } from './store.ts';

export interface ChosenKey {
  readonly account: string;
  readonly user: User;
  readonly accessKey: string;
  readonly secret: string;
  readonly createdMs: number;
  readonly grounds: Grounds;
  readonly isSsh?: boolean;
  /** Gets the user's present key of that name, and may throw to refuse. */
  stateOf(present: Key | undefined): KeyTerms & Pick<Key, 'active'>;
}

/** Every request of a user reads its document. */
const keysLengthMax = 262_144;

const taken = (accessKey: string) =>
  new IamFailure(
    'EntityAlreadyExists',
    `The access key ${accessKey} is already in use in this cloud. Choose another.`,
  );

/** Returns the key if `holder` has it already. The error does not say who else has it. */
export async function checkKeyIsFree(
  accounts: Accounts,
  accessKey: string,
  holder: User | undefined,
): Promise<ListedKey | undefined> {
  const listed = await findListedKey(accounts.store, accessKey);
  const isOthers = listed !== undefined && listed.user.id !== holder?.id;
  if (isOthers || (await accounts.isKeystoneKey(accessKey))) throw taken(accessKey);
  return listed;
}

export async function putChosenKey(accounts: Accounts, chosen: ChosenKey): Promise<void> {
  const { store } = accounts;
  const { account, user, accessKey, secret, createdMs } = chosen;
  if (isSshKey(accessKey) && !chosen.isSsh) throw new IamFailure('AccessDenied', reservedForSsh);
  const former = await checkKeyIsFree(accounts, accessKey, user);
  // If another region revokes the former key meanwhile, its successor ends too.
  const fields = former ? ['key', 'active', 'terms'].map((one) => `${one}/${former.key.id}`) : [];
  const grounds = { ...chosen.grounds, ...groundsIn(user, ...fields) };
  const id = accounts.newId('ACCA');
  const name = { accessKey, holder: user.id };
  await accounts.storeKey(id, secret, { account, user: user.name, grounds, chosen: name });
  const isNamed = (key: Key) => accessKeyOf(key) === accessKey;
  let replaced: readonly Key[] = [];
  await store.users
    .change(account, user.name, (present) => {
      if (present.id !== user.id)
        throw new IamFailure('NoSuchEntity', `The user ${user.name} was deleted meanwhile.`);
      replaced = present.keys.filter(isNamed);
      const key = { ...chosen.stateOf(replaced[0]), id, accessKey, createdMs };
      return withKeys(present, [...present.keys.filter((one) => !isNamed(one)), key]);
    })
    .catch(async (error: unknown) => {
      // After any other error the user may have the key.
      if (error instanceof IamFailure) await store.putKey(id, undefined);
      throw error;
    });
  for (const key of replaced) await store.putKey(key.id, undefined);
  if (former !== undefined) return;
  let isContested = await accounts.isKeystoneKey(accessKey);
  for await (const other of listedKeys(store, accessKey)) isContested ||= other.user.id !== user.id;
  if (!isContested) return;
  await deleteKey(store, { account, userName: user.name, accessKey });
  throw taken(accessKey);
}

function withKeys(user: User, keys: Key[]): User {
  const resumed = keys.find((key) => key.active && key.isSuspended === true);
  if (resumed !== undefined)
    throw new IamFailure(
      'AccessDenied',
      `An administrator of the cloud has suspended the access key ${accessKeyOf(resumed)}. Ask an administrator to resume it, or create a new key.`,
    );
  const length = JSON.stringify(keys).length;
  if (length <= keysLengthMax || length <= JSON.stringify(user.keys).length)
    return { ...user, keys };
  throw new IamFailure(
    'LimitExceeded',
    `The access keys of ${user.name} and their policies exceed ${keysLengthMax / 1024} KiB. Delete unused ones, or create another user.`,
  );
}

export interface KeyRef {
  readonly account: string;
  readonly userName: string;
  readonly accessKey: string;
}

/** Returns the keys as they were. `change` returns undefined to remove a key from the list. */
export async function changeKey(
  store: IamStore,
  { account, userName, accessKey }: KeyRef,
  change: (present: Key) => Key | undefined,
): Promise<readonly Key[]> {
  let named: readonly Key[] = [];
  await store.users.change(account, userName, (present) => {
    named = present.keys.filter((key) => accessKeyOf(key) === accessKey);
    if (named.length === 0)
      throw new IamFailure('NoSuchEntity', `The Access Key with id ${accessKey} cannot be found.`);
    const keys = present.keys.flatMap((key) => (named.includes(key) ? (change(key) ?? []) : key));
    return withKeys(present, keys);
  });
  return named;
}

export async function deleteKey(store: IamStore, key: KeyRef): Promise<void> {
  for (const { id } of await changeKey(store, key, () => undefined))
    await store.putKey(id, undefined);
}

/**
 * The IAM user that holds a Keystone user's service accounts. No request can give a user such a
 * name.
 */
export const holderNameOf = ({ userId, accessKey }: Parent): string =>
  `keystone:${userId}:${accessKey}`;

/** What identity needs to know about keys, which it cannot read from its own database. */
export function accessKeyCalls(records: Records) {
  const store = new IamStore(records);
  return {
    isIamKey: async (accessKey: string) => (await findListedKey(store, accessKey)) !== undefined,
    ...keyUseCalls(records),
  };
}
