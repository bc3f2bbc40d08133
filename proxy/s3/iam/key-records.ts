/** The stored records of access keys, and the parents of service accounts. */
import { hash } from 'node:crypto';
import type { CredentialRecord } from '#common/credentials';
import type { IamStore, Key, StoredKey, User } from './store.ts';

export interface ListedKey {
  readonly account: string;
  readonly user: User;
  readonly key: Key;
  readonly stored: StoredKey;
}

/** The separators of an Authorization header are excluded. */
export const isAccessKey = (text: string): boolean =>
  /^[!-~]{3,128}$/.test(text) && !/[/,:=]/.test(text);

/**
 * Only the first key is in force. Other keys exist if two regions gave out the name independently.
 */
export async function* listedKeys(store: IamStore, accessKey: string): AsyncGenerator<ListedKey> {
  async function* withIds(ids: readonly string[]) {
    for (const id of ids) {
      const stored = await store.findKey(id);
      const user = stored && (await store.users.find(stored.account, stored.user));
      const key = user?.keys.find((one) => one.id === id);
      if (stored && user && key) yield { account: stored.account, user, key, stored };
    }
  }
  if (/^AKIA[A-Z2-7]{16}$/.test(accessKey)) yield* withIds([accessKey]);
  if (isAccessKey(accessKey)) yield* withIds(await store.idsOfChosen(accessKey));
}

export async function findListedKey(store: IamStore, accessKey: string) {
  for await (const listed of listedKeys(store, accessKey)) return listed;
  return undefined;
}

/** The name that the user has in its own region. */
export const plainNameOf = ({ name, shared }: User): string =>
  shared?.suffix && name.endsWith(shared.suffix) ? name.slice(0, -shared.suffix.length) : name;

/** A Keystone user, and the access key with which it created service accounts. */
export interface Parent {
  readonly userId: string;
  readonly accessKey: string;
}

export function parentOf(user: User): Parent | undefined {
  const [, userId, accessKey] = /^keystone:([^:]+):(.+)$/s.exec(plainNameOf(user)) ?? [];
  return userId === undefined || accessKey === undefined ? undefined : { userId, accessKey };
}

/** The key of an IAM user belongs to the project, and a service account to its Keystone user. */
export function recordOfKey(user: User, key: Key): CredentialRecord {
  const { userId, accessKey = '' } = parentOf(user) ?? {};
  const suspendedBy = key.isSuspended === true ? 'administrator' : 'holder';
  return {
    ...(userId !== undefined && { parent: { userId, accessKeyHash: hash('sha256', accessKey) } }),
    createdAtMs: key.createdMs,
    ...(key.expiresMs !== undefined && { expiresAtMs: key.expiresMs }),
    ...(!key.active && { suspendedBy }),
  };
}
