/** IAM users and access keys. Without a user name, the IAM or Keystone caller is meant. */

import { arnWithAccountNumber } from '../../access/account-number.ts';
import { ownerId } from '../../access/owner-id.ts';
import { userNameOf } from '../../access/request-context.ts';
import { element, optionalElement, wrap } from '../../xml/write.ts';
import { changeKey, deleteKey, type KeyRef } from '../access-keys.ts';
import { checkName, pathOf, timeText } from '../checks.ts';
import { IamFailure } from '../iam-failure.ts';
import { listEntities } from '../list-entities.ts';
import type { Action, Query } from '../query.ts';
import { accessKeyOf, type Key, type User } from '../store.ts';
import { policyActions } from './policy-actions.ts';
import { renderTags, tagsOfForm } from './tag-actions.ts';

const keysMax = 2;

function arnOf({ caller }: Query, { path, name }: Pick<User, 'path' | 'name'>): string {
  return `arn:aws:iam::${ownerId(caller.account)}:user${path}${name}`;
}

export function renderUser(query: Query, user: User): string {
  return (
    element('Path', user.path) +
    element('UserName', user.name) +
    element('UserId', user.id) +
    element('Arn', arnWithAccountNumber(arnOf(query, user))) +
    element('CreateDate', timeText(user.createdMs)) +
    (user.tags === undefined ? '' : renderTags(user.tags))
  );
}

function renderKey(user: string, key: Key, secret?: string): string {
  return (
    element('UserName', user) +
    element('AccessKeyId', accessKeyOf(key)) +
    element('Status', key.active ? 'Active' : 'Inactive') +
    optionalElement('SecretAccessKey', secret) +
    element('CreateDate', timeText(key.createdMs)) +
    // AWS has neither element, and its SDKs skip them.
    optionalElement('Name', key.name) +
    optionalElement('Expiration', key.expiresMs === undefined ? undefined : timeText(key.expiresMs))
  );
}

function nameOf({ find, caller }: Query): string {
  const name = find('UserName') ?? userNameOf(caller);
  if (name !== undefined) return name;
  throw new IamFailure(
    'ValidationError',
    'Must specify userName when calling with non-User credentials',
  );
}

const changeUser = (query: Query, name: string, change: (present: User) => User) =>
  query.accounts.store.users.change(query.caller.account, name, change);

const getUser = ({ accounts, caller }: Query, name: string) =>
  accounts.store.users.get(caller.account, name);

function renderCaller({ caller }: Query): string {
  const { userId, userName } = caller.identity;
  return (
    element('Path', '/') +
    element('UserName', userName) +
    element('UserId', userId) +
    element('Arn', arnWithAccountNumber(`arn:aws:iam::${ownerId(caller.account)}:user/${userName}`))
  );
}

/** The name is the record's key, so access keys are updated before the old record is deleted. */
async function rename(query: Query, name: string, next: string): Promise<void> {
  const { accounts, caller } = query;
  const user = await getUser(query, name);
  // A change of case keeps the same record.
  if (name.toLowerCase() === next.toLowerCase()) {
    await changeUser(query, name, (present) => ({ ...present, name: next }));
    for (const { id } of user.keys) await accounts.store.renameKey(id, next);
    return;
  }
  await accounts.store.users.insert(caller.account, next, { ...user, name: next });
  for (const { id } of user.keys) await accounts.store.renameKey(id, next);
  await accounts.store.users.removeFormer(caller.account, name, user.id);
}

const own: Readonly<Record<string, Action>> = {
  CreateUser: async (query) => {
    const { accounts, caller, nowMs } = query;
    const name = checkName(query.get('UserName'));
    const user: User = {
      name,
      id: accounts.newId('AIDA'),
      path: pathOf(query),
      createdMs: nowMs,
      policies: {},
      attached: [],
      keys: [],
      tags: tagsOfForm(query),
    };
    await accounts.store.users.create(caller.account, name, user);
    return wrap('User', renderUser(query, user));
  },
  GetUser: async (query) => {
    const { accounts, caller } = query;
    const name = nameOf(query);
    const isOwn = query.find('UserName') === undefined && caller.identity.policies === undefined;
    const user = isOwn
      ? await accounts.store.users.find(caller.account, name)
      : await getUser(query, name);
    return wrap('User', user === undefined ? renderCaller(query) : renderUser(query, user));
  },
  ListUsers: (query) =>
    listEntities(query, {
      name: 'Users',
      list: (page) => query.accounts.store.users.list(query.caller.account, page),
      render: (user) => renderUser(query, user),
    }),
  UpdateUser: async (query) => {
    const name = query.get('UserName');
    const [nextName, nextPath] = [query.find('NewUserName'), query.find('NewPath')];
    if (nextPath !== undefined) {
      const path = pathOf(query, 'NewPath');
      await changeUser(query, name, (present) => ({ ...present, path }));
    }
    if (nextName !== undefined && nextName !== name) await rename(query, name, checkName(nextName));
    return '';
  },
  DeleteUser: async (query) => {
    const { accounts, caller } = query;
    await accounts.store.users.remove(caller.account, query.get('UserName'), (present) => {
      const { keys, policies, attached, groups = [] } = present;
      if (keys.length + Object.keys(policies).length + attached.length + groups.length === 0)
        return;
      throw new IamFailure(
        'DeleteConflict',
        'Cannot delete entity, must delete policies, access keys and memberships first.',
      );
    });
    return '';
  },
  CreateAccessKey: async (query) => {
    const { accounts, caller, nowMs } = query;
    const user = await getUser(query, nameOf(query));
    const { name } = user;
    const { id, secret } = await accounts.createKey(caller.account, name, query.grounds);
    const key = { id, createdMs: nowMs, active: true };
    await changeUser(query, name, (present) => {
      if (present.keys.filter((one) => one.accessKey === undefined).length >= keysMax)
        throw new IamFailure(
          'LimitExceeded',
          `Cannot exceed quota for AccessKeysPerUser: ${keysMax}`,
        );
      return { ...present, keys: [...present.keys, key] };
    }).catch(async (error: unknown) => {
      // After any other error the user may have the key.
      if (error instanceof IamFailure) await accounts.store.putKey(id, undefined);
      throw error;
    });
    return wrap('AccessKey', renderKey(name, key, secret));
  },
  ListAccessKeys: async (query) => {
    const { name, keys } = await getUser(query, nameOf(query));
    const members = keys.map((key) => wrap('member', renderKey(name, key)));
    return wrap('AccessKeyMetadata', members.join('')) + element('IsTruncated', false);
  },
  UpdateAccessKey: async (query) => {
    const [key, status] = [keyOf(query), query.get('Status')];
    if (status !== 'Active' && status !== 'Inactive')
      throw new IamFailure(
        'ValidationError',
        'The Status of an access key must be Active or Inactive.',
      );
    const change = (present: Key) => ({ ...present, active: status === 'Active' });
    await changeKey(query.accounts.store, key, change);
    return '';
  },
  DeleteAccessKey: async (query) => {
    await deleteKey(query.accounts.store, keyOf(query));
    return '';
  },
};

const keyOf = (query: Query): KeyRef => ({
  account: query.caller.account,
  userName: nameOf(query),
  accessKey: query.get('AccessKeyId'),
});

export const userActions: Readonly<Record<string, Action>> = {
  ...own,
  ...policyActions<User>({
    word: 'User',
    nameOf: (query) => query.get('UserName'),
    get: getUser,
    change: changeUser,
  }),
};
