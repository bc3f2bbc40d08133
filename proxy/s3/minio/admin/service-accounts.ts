/**
 * `mc admin accesskey` and `mc admin user svcacct`. A service account is any key of an IAM user but
 * the key that has the user's name. The service accounts of a Keystone user belong to an IAM user
 * of their own.
 */
import { type Static, Type } from 'typebox';
import { parseIsoTime } from '#common';
import {
  changeKey,
  checkKeyIsFree,
  deleteKey,
  holderNameOf,
  putChosenKey,
} from '../../iam/access-keys.ts';
import { checkMinioPolicy } from '../../iam/checks.ts';
import { IamFailure } from '../../iam/iam-failure.ts';
import { findListedKey, isAccessKey, parentOf, plainNameOf } from '../../iam/key-records.ts';
import { findKeyUse } from '../../iam/key-uses.ts';
import { administratorArn } from '../../iam/managed-policies.ts';
import { accessKeyOf, type Key, type KeyTerms, termsOf, type User } from '../../iam/store.ts';
import { asWritten, isEmptyPolicy } from '../policies.ts';
import {
  type AdminCall,
  type AdminInput,
  type AdminOperations,
  ensureEntity,
  findExact,
  newHolder,
  noSuchUser,
  plain,
  timeOf,
} from './admin-call.ts';
import { AdminFailure, invalidArgument } from './admin-failure.ts';
import { checkSecret } from './users.ts';

const optionalText = (maxLength: number) =>
  Type.Optional(Type.Union([Type.String({ maxLength }), Type.Null()]));

const Creation = Type.Object({
  targetUser: optionalText(256),
  accessKey: optionalText(256),
  secretKey: optionalText(256),
  name: optionalText(255),
  description: optionalText(1_024),
  expiration: optionalText(64),
  policy: Type.Optional(Type.Unknown()),
  /** MinIO lacks this field. With it, a migrated key that was disabled is never active. */
  status: Type.Optional(Type.Literal('off')),
});

const Update = Type.Object({
  newSecretKey: optionalText(256),
  newStatus: optionalText(16),
  newName: optionalText(255),
  newDescription: optionalText(1_024),
  newExpiration: optionalText(64),
  newPolicy: Type.Optional(Type.Unknown()),
});

/** The terms that a request sets. A time of 1970 or before removes the expiry. */
async function changedTerms(call: AdminCall, input: Static<typeof Creation>): Promise<KeyTerms> {
  const { name, description, expiration, policy } = input;
  const terms = { ...(name && { name }), ...(description && { description }) };
  const expiry = expiration ? { expiresMs: expiryOf(call, expiration) } : {};
  if (policy == null) return { ...terms, ...expiry };
  const text = typeof policy === 'string' ? policy : JSON.stringify(policy);
  const stored = isEmptyPolicy(policy)
    ? undefined
    : await checkMinioPolicy(call, text, call.account);
  return { ...terms, ...expiry, policy: stored };
}

function expiryOf({ nowMs }: AdminCall, text: string): number | undefined {
  const ms = text.startsWith('0001-') ? 0 : Math.floor((parseIsoTime(text) ?? Number.NaN) / 1000);
  if (ms <= 0) return undefined;
  if (ms > nowMs) return ms;
  throw invalidArgument('The expiration must be a time in the future, in RFC 3339.');
}

const isKeystoneKey = ({ caller }: AdminInput): boolean =>
  caller.identity.policies === undefined && caller.session === undefined;

/** The name by which MinIO knows the owner of a user's keys. */
const ownerNameOf = (user: User): string => parentOf(user)?.accessKey ?? user.name;

const serviceAccountsOf = (user: User): Key[] =>
  user.keys.filter((key) => accessKeyOf(key) !== plainNameOf(user));

/**
 * As in MinIO, a user manages its own service accounts unless a policy denies that. This takes the
 * user's own key, so that neither a restricted key nor a key from IAM's API can obtain more.
 */
function isOwner({ caller }: AdminInput, user: User | undefined): boolean {
  const { identity, accessKey, session } = caller;
  return user?.id === identity.userId && accessKey === plainNameOf(user) && !session;
}

async function isOwnCreation(call: AdminInput): Promise<boolean> {
  if (!isOwner(call, await findCallingUser(call))) return false;
  const { targetUser } = await call.json(Creation);
  const target = targetUser || call.caller.accessKey;
  return isOwner(call, await findExact(call.accounts.store.users, call.account, target));
}

async function isOwnKey(call: AdminInput): Promise<boolean> {
  const listed = await findListedKey(call.accounts.store, call.parameter('accessKey'));
  return listed?.account === call.account && isOwner(call, listed.user);
}

async function isOwnListing(call: AdminInput, names: readonly string[] | 'all'): Promise<boolean> {
  const own = await findCallingUser(call);
  if (own === undefined || names === 'all') return false;
  return names.every((name) => name === ownerNameOf(own)) && isOwner(call, own);
}

async function findCallingUser({ accounts, caller }: AdminInput): Promise<User | undefined> {
  return (await findListedKey(accounts.store, caller.session?.base ?? caller.accessKey))?.user;
}

async function addServiceAccount(call: AdminCall) {
  const { accounts, account, caller, grounds } = call;
  const { users } = accounts.store;
  const input = await call.json(Creation);
  const target = input.targetUser || caller.accessKey;
  const accessKey = input.accessKey || accounts.newId('AKSA');
  call.audit(accessKey, { user: target, expiration: input.expiration ?? undefined });
  const isForKeystone = isKeystoneKey(call) && target === caller.accessKey;
  const found = isForKeystone ? undefined : await findExact(users, account, target);
  if (!isAccessKey(accessKey))
    throw new AdminFailure(
      'XMinioAdminInvalidAccessKey',
      'The access key is invalid. Use 3 to 128 ASCII characters, without spaces and without / , : =',
    );
  const secret = checkSecret(input.secretKey || accounts.newSecret());
  const terms = await changedTerms(call, input);
  await checkKeyIsFree(accounts, accessKey, undefined);
  const holderName = holderNameOf({ userId: caller.identity.userId, accessKey: target });
  const holder = { ...newHolder(call, 'AIDA', holderName), attached: [administratorArn], keys: [] };
  const user = isForKeystone ? await ensureEntity(users, account, holder) : found;
  if (user === undefined) throw noSuchUser(target);
  const stateOf = (present: Key | undefined) => {
    if (present === undefined && accessKey !== plainNameOf(user))
      return { ...terms, active: input.status !== 'off' };
    throw new IamFailure('EntityAlreadyExists', `The access key ${accessKey} is already in use.`);
  };
  const createdMs = call.nowMs;
  await putChosenKey(accounts, { account, user, accessKey, secret, grounds, createdMs, stateOf });
  const expiration = timeOf(terms.expiresMs ?? 0);
  return { credentials: { accessKey, secretKey: secret, expiration } };
}

/** A key of another account does not exist for the caller. */
async function openServiceAccount(call: AdminCall) {
  const accessKey = call.parameter('accessKey');
  const listed = await findListedKey(call.accounts.store, accessKey);
  let user = listed?.account === call.account ? listed.user : undefined;
  const keyIn = (one: User) => serviceAccountsOf(one).find((key) => accessKeyOf(key) === accessKey);
  // In joined regions, another holder's key of this name may have precedence.
  if (listed !== undefined && user === undefined)
    for await (const one of call.accounts.store.users.all(call.account)) if (keyIn(one)) user = one;
  const key = user && keyIn(user);
  if (user === undefined || key === undefined)
    throw new AdminFailure(
      'XMinioInvalidIAMCredentials',
      `The specified service account is not found: ${accessKey}`,
    );
  return { user, key, ref: { account: call.account, userName: user.name, accessKey } };
}

async function updateServiceAccount(call: AdminCall): Promise<void> {
  const { grounds } = call;
  const { user, ref } = await openServiceAccount(call);
  const {
    newSecretKey,
    newStatus,
    newExpiration: expiration = null,
    ...input
  } = await call.json(Update);
  call.audit(ref.accessKey, {
    status: newStatus ?? undefined,
    expiration: expiration ?? undefined,
    new_secret: newSecretKey ? 'true' : undefined,
    new_policy: input.newPolicy == null ? undefined : 'true',
  });
  if (newStatus && !/^(on|off|enabled|disabled)$/.test(newStatus))
    throw invalidArgument('The status must be on or off.');
  const { newName: name = null, newDescription: description = null, newPolicy: policy } = input;
  const terms = await changedTerms(call, { name, description, expiration, policy });
  const stateOf = (present: Key | undefined) => {
    if (present === undefined)
      throw new IamFailure('NoSuchEntity', `The key ${ref.accessKey} was deleted meanwhile.`);
    const active = newStatus ? /^(on|enabled)$/.test(newStatus) : present.active;
    return { ...termsOf(present), ...terms, active };
  };
  if (newSecretKey) {
    const [secret, createdMs] = [checkSecret(newSecretKey), call.nowMs];
    await putChosenKey(call.accounts, { ...ref, user, secret, grounds, createdMs, stateOf });
  } else await changeKey(call.accounts.store, ref, (key) => ({ ...key, ...stateOf(key) }));
}

const describe = (user: User, key: Key) => ({
  accessKey: accessKeyOf(key),
  parentUser: ownerNameOf(user),
  accountStatus: key.active ? 'on' : 'off',
  impliedPolicy: key.policy === undefined,
  name: key.name,
  description: key.description,
  expiration: timeOf(key.expiresMs ?? 0),
  /** MinIO has neither this field nor `lastUsedAt`. */
  createdAt: timeOf(key.createdMs),
});

async function describeFully(call: AdminCall) {
  const { accounts, account } = call;
  const { user, key } = await openServiceAccount(call);
  const implied = async () => {
    const identity = await accounts.findIdentity(account, { ...user, kind: 'user', session: '' });
    const texts = (identity?.policies ?? []).map(asWritten);
    const Statement = texts.flatMap((text) => JSON.parse(text).Statement);
    return JSON.stringify({ Version: '2012-10-17', Statement });
  };
  const use = await findKeyUse(accounts.store.records, accessKeyOf(key), key.createdMs);
  return {
    ...describe(user, key),
    policy: key.policy === undefined ? await implied() : asWritten(key.policy),
    lastUsedAt: use && timeOf(use.atMs),
    userType: 'Service Account',
    userProvider: 'builtin',
  };
}

/** Lists keys by owner. Without names, lists the caller's own keys. */
async function listByOwner(call: AdminCall, names: readonly string[] | 'all') {
  const { accounts, account, caller } = call;
  const own = await findCallingUser(call);
  const ownName = own === undefined ? caller.accessKey : ownerNameOf(own);
  const wanted = names !== 'all' && names.length === 0 ? [ownName] : names;
  const isWanted = (name: string) => wanted === 'all' || wanted.includes(name);
  const lists = new Map<string, object[]>();
  if (isKeystoneKey(call) && isWanted(ownName)) lists.set(ownName, []);
  for await (const user of accounts.store.users.all(account)) {
    const name = ownerNameOf(user);
    if (!isWanted(name)) continue;
    const keys = serviceAccountsOf(user).map((key) => describe(user, key));
    lists.set(name, [...(lists.get(name) ?? []), ...keys]);
  }
  return lists;
}

const ofKey = ['access key', 'accessKey'] as const;
const ofOneKey = { parameters: plain('accessKey'), isOwn: isOwnKey };
const namedUser = (call: AdminInput) => [call.parameter('user')].filter(Boolean);
const namedUsers = (call: AdminInput) =>
  call.parameter('all') === 'true' ? 'all' : call.values('users');
const read = { encrypts: 'response' } as const;

export const serviceAccountOperations: AdminOperations = {
  'PUT add-service-account': {
    name: 'AddServiceAccount',
    action: 'CreateServiceAccount',
    parameters: {},
    isOwn: isOwnCreation,
    changes: ofKey,
    encrypts: 'both',
    run: addServiceAccount,
  },
  'POST update-service-account': {
    name: 'UpdateServiceAccount',
    action: 'UpdateServiceAccount',
    ...ofOneKey,
    changes: ofKey,
    encrypts: 'request',
    status: 204,
    run: updateServiceAccount,
  },
  'DELETE delete-service-account': {
    name: 'DeleteServiceAccount',
    action: 'RemoveServiceAccount',
    ...ofOneKey,
    changes: ofKey,
    status: 204,
    run: async (call) => {
      const { ref } = await openServiceAccount(call);
      await deleteKey(call.accounts.store, ref);
    },
  },
  'GET info-service-account': {
    name: 'InfoServiceAccount',
    action: 'ListServiceAccounts',
    ...ofOneKey,
    ...read,
    run: describeFully,
  },
  'GET info-access-key': {
    name: 'InfoAccessKey',
    action: 'ListServiceAccounts',
    ...ofOneKey,
    ...read,
    run: describeFully,
  },
  'GET list-service-accounts': {
    name: 'ListServiceAccounts',
    action: 'ListServiceAccounts',
    parameters: plain('user'),
    isOwn: (call) => isOwnListing(call, namedUser(call)),
    ...read,
    run: async (call) => {
      const lists = await listByOwner(call, namedUser(call));
      return { accounts: [...lists.values()].flat() };
    },
  },
  /** Sessions are not stored, so there are no STS keys to list. */
  'GET list-access-keys-bulk': {
    name: 'ListAccessKeys',
    action: 'ListServiceAccounts',
    parameters: { ...plain('users', 'listType'), all: 'ListUsers' },
    isOwn: (call) => isOwnListing(call, namedUsers(call)),
    ...read,
    run: async (call) => {
      const type = call.parameter('listType');
      if (type === 'sts-only')
        throw new AdminFailure(
          'NotImplemented',
          'Temporary keys are not stored, and so not listed.',
        );
      const lists = await listByOwner(call, namedUsers(call));
      const entries = [...lists]
        .filter(([, keys]) => type !== 'svcacc-only' || keys.length > 0)
        .map(([name, keys]) => [name, { serviceAccounts: type === 'users-only' ? null : keys }]);
      return Object.fromEntries(entries);
    },
  },
};
