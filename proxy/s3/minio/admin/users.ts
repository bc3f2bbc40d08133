/** `mc admin user`. A user of MinIO is an IAM user with an access key of the same name. */
import { Type } from 'typebox';
import { checkKeyIsFree, putChosenKey } from '../../iam/access-keys.ts';
import { IamFailure } from '../../iam/iam-failure.ts';
import { parentOf } from '../../iam/key-records.ts';
import { nameOfArn } from '../../iam/policy-arns.ts';
import { termsOf, type User } from '../../iam/store.ts';
import {
  type AdminCall,
  type AdminOperations,
  ensureEntity,
  findExact,
  getUser,
  isDisabled,
  newHolder,
  plain,
  statusOf,
  timeOf,
} from './admin-call.ts';
import { AdminFailure, invalidArgument } from './admin-failure.ts';

export function checkSecret(secret: string): string {
  if (/^\P{Cc}{8,256}$/u.test(secret)) return secret;
  throw new AdminFailure(
    'XMinioAdminInvalidSecretKey',
    'The secret key is invalid. Use 8 to 256 characters.',
  );
}

const NewUser = Type.Object({
  secretKey: Type.String(),
  status: Type.Optional(Type.String()),
  policy: Type.Optional(Type.String()),
});

/** For an existing user this sets the secret, so a set-up script can run again. */
async function addUser(call: AdminCall): Promise<void> {
  const { accounts, account, grounds } = call;
  const { users } = accounts.store;
  const name = call.parameter('accessKey');
  if (!/^[\w+.@-]{3,128}$/.test(name))
    throw new AdminFailure(
      'XMinioAdminInvalidAccessKey',
      'The access key is invalid. Use 3 to 128 letters, digits or characters from +.@-_.',
    );
  const { secretKey: secret, status, policy } = await call.json(NewUser);
  checkSecret(secret);
  if (policy) throw invalidArgument('Attach the policy with `mc admin policy attach` instead.');
  const disabled = isDisabled(status || 'enabled');
  const fresh = { ...newHolder(call, 'AIDA', name), keys: [], disabled };
  const listed = await checkKeyIsFree(accounts, name, await findExact(users, account, name));
  const user = await ensureEntity(users, account, fresh);
  if (listed?.key.active !== true || accounts.secretOf(listed.stored) !== secret)
    await putChosenKey(accounts, {
      ...{ account, user, accessKey: name, secret, grounds },
      createdMs: call.nowMs,
      stateOf: (present) => ({ ...termsOf(present ?? {}), active: true }),
    }).catch(async (error: unknown) => {
      if (error instanceof IamFailure && user.id === fresh.id) await removeUser(call, user);
      throw error;
    });
  if (statusOf(user) !== statusOf(fresh))
    await users.change(account, name, (present) => ({ ...present, disabled }));
}

/** The keys end with the user's document. Their records are only cleaned up. */
async function removeUser({ accounts: { store }, account }: AdminCall, user: User): Promise<void> {
  let { keys } = user;
  await store.users.remove(account, user.name, (present) => {
    ({ keys } = present);
  });
  for (const { id } of keys) await store.putKey(id, undefined);
}

const userInfo = (user: User) => ({
  policyName: user.attached.map(nameOfArn).sort().join(',') || undefined,
  status: statusOf(user),
  memberOf: user.groups?.length ? user.groups.toSorted() : undefined,
  updatedAt: timeOf(user.createdMs),
});

const ofUser = ['user', 'accessKey'] as const;

export const userOperations: AdminOperations = {
  'PUT add-user': {
    name: 'AddUser',
    action: 'CreateUser',
    parameters: plain('accessKey'),
    changes: ofUser,
    encrypts: 'request',
    run: addUser,
  },
  'DELETE remove-user': {
    name: 'RemoveUser',
    action: 'DeleteUser',
    parameters: plain('accessKey'),
    changes: ofUser,
    run: async (call) => {
      await removeUser(call, await getUser(call, call.parameter('accessKey')));
    },
  },
  'PUT set-user-status': {
    name: 'SetUserStatus',
    action: {
      either: ['EnableUser', 'DisableUser'],
      isSecond: (call) => isDisabled(call.parameter('status')),
    },
    parameters: plain('status', 'accessKey'),
    changes: ofUser,
    run: async (call) => {
      const disabled = isDisabled(call.parameter('status'));
      const { name, id } = await getUser(call, call.parameter('accessKey'));
      if (disabled && id === call.caller.identity.userId)
        throw invalidArgument('A user cannot disable itself. Use the key of another one.');
      const { users } = call.accounts.store;
      await users.change(call.account, name, (present) => ({ ...present, disabled }));
    },
  },
  'GET user-info': {
    name: 'GetUserInfo',
    action: 'GetUser',
    parameters: plain('accessKey'),
    isOwn: (call) => call.parameter('accessKey') === call.caller.accessKey,
    run: async (call) => {
      const name = call.parameter('accessKey');
      return userInfo(await getUser(call, name));
    },
  },
  'GET list-users': {
    name: 'ListUsers',
    action: 'ListUsers',
    parameters: {},
    encrypts: 'response',
    run: async (call) => {
      const infos = new Map<string, object>();
      for await (const user of call.accounts.store.users.all(call.account))
        if (parentOf(user) === undefined) infos.set(user.name, userInfo(user));
      return Object.fromEntries(infos);
    },
  },
};
