/** What `pileus user` does with IAM users. Arguments and results are plain data. */

import { type Clock, Failure } from '#common';
import type { ListedCredential } from '#common/credentials';
import { accessKeyOfSshKey } from '#common/crypto/ssh-keys';
import type { Records } from '#objects';
import { ownerId } from '../access/owner-id.ts';
import { changeKey, checkKeyIsFree, deleteKey, putChosenKey } from './access-keys.ts';
import { Accounts, type AccountsOptions } from './accounts.ts';
import { inlinePoliciesMax } from './actions/policy-actions.ts';
import { checkName, checkPolicy } from './checks.ts';
import { findListedKey, isAccessKey, parentOf, recordOfKey } from './key-records.ts';
import { findKeyUse } from './key-uses.ts';
import { accessKeyOf, type Key, type KeyTerms, type User } from './store.ts';

export interface IamUserPath {
  readonly account: string;
  readonly name: string;
}

export interface IamUserState extends IamUserPath {
  readonly id: string;
  readonly enabled: boolean;
  /** The buckets that a policy of `bucketPolicy` opens. */
  readonly buckets: readonly { readonly name: string; readonly read_only: boolean }[];
  /** The names of the user's other policies and of its groups. */
  readonly policies: readonly string[];
}

interface KeySecret {
  readonly accessKey: string;
  readonly secret: string;
}

/** An absent field is left unchanged. Without a secret, a new key gets a random secret. */
interface KeyChange {
  readonly accessKey: string;
  readonly secret?: string | undefined;
  readonly name?: string | undefined;
  readonly expiresAtMs?: number | null | undefined;
}

type BucketRight = 'none' | 'read' | 'write';

const policyPrefix = 'bucket-';
const reading = ['s3:GetObject', 's3:GetObjectTagging', 's3:ListBucket', 's3:GetBucketLocation'];
const writing = [
  ...['s3:PutObject', 's3:PutObjectTagging', 's3:DeleteObject', 's3:AbortMultipartUpload'],
  ...['s3:ListMultipartUploadParts', 's3:ListBucketMultipartUploads'],
];

/** The dashboard writes the same policy. */
function bucketPolicy(bucket: string, right: BucketRight): string {
  // A Swift container's name may contain wildcards.
  const arn = `arn:aws:s3:::${bucket.replace(/[*?$]/g, (special) => `\${${special}}`)}`;
  const Action = right === 'write' ? [...reading, ...writing] : reading;
  const Statement = [{ Effect: 'Allow', Action, Resource: [arn, `${arn}/*`] }];
  return JSON.stringify({ Version: '2012-10-17', Statement }, null, 2);
}

export function iamUserAdmin(options: AccountsOptions) {
  const reads = <T>(work: (accounts: Accounts) => Promise<T>): Promise<T> => {
    const accounts = new Accounts(options);
    return work(accounts).finally(accounts.close);
  };
  const changes = <T>({ account }: IamUserPath, work: (accounts: Accounts) => Promise<T>) =>
    reads(async (accounts) => {
      const result = await work(accounts);
      await accounts.changed(account);
      return result;
    });
  const change = (path: IamUserPath, next: (present: User) => User) =>
    changes(path, ({ store }) => store.users.change(path.account, path.name, next));
  return {
    /** All users of a project, which has at most 5,000. */
    list: (account: string) =>
      reads(async ({ store }) => {
        const users: IamUserState[] = [];
        for await (const user of store.users.all(account))
          if (parentOf(user) === undefined) users.push(stateOf(account, user));
        return users;
      }),
    /** The keys of all users. With a bucket, omits the keys that are only for other buckets. */
    credentials: (account: string, bucket?: string) =>
      reads((accounts) => listCredentials(accounts, options.records, { account, bucket })),
    find: ({ account, name }: IamUserPath) =>
      reads(async ({ store }) => {
        const user = await store.users.find(account, name);
        return user && stateOf(account, user);
      }),
    create: (path: IamUserPath, bucket: string, right: BucketRight) =>
      changes(path, async (accounts) => {
        const createdMs = Math.floor(options.clock.latestUs() / 1000);
        const id = accounts.newId('AIDA');
        const user = { name: checkName(path.name), id, path: '/', createdMs };
        const bare = { ...user, policies: {}, attached: [], keys: [] };
        await accounts.noteNumber(path.account);
        await accounts.store.users.create(path.account, path.name, withRight(bare, bucket, right));
        return id;
      }),
    /** The keys end with the user's document. Their records are only cleaned up. */
    remove: (path: IamUserPath) =>
      changes(path, async ({ store }) => {
        let keys: readonly Key[] = [];
        await store.users.remove(path.account, path.name, (present) => {
          ({ keys } = present);
        });
        for (const { id } of keys) await store.putKey(id, undefined);
      }),
    setEnabled: (path: IamUserPath, isEnabled: boolean) =>
      change(path, (present) => ({ ...present, disabled: !isEnabled })),
    setRight: (path: IamUserPath, bucket: string, right: BucketRight) =>
      change(path, (present) => withRight(present, bucket, right)),
    listKeys: ({ account, name }: IamUserPath) =>
      reads(async ({ store }) => {
        const { keys } = await store.users.get(account, name);
        return await Promise.all(keys.map((key) => describeKey(options.records, key)));
      }),
    createKey: (path: IamUserPath, terms: KeyTerms, sshKey?: string) =>
      changes(path, (accounts) => createKey(accounts, { ...options, path, terms, sshKey })),
    /** IAM calls a suspended key Inactive. Returns whose key it is, if IAM has it. */
    setKeySuspended: (accessKey: string, isSuspended: boolean) =>
      reads(async (accounts) => {
        const listed = await findListedKey(accounts.store, accessKey);
        if (listed === undefined) return undefined;
        const { account, user } = listed;
        const ref = { account, userName: user.name, accessKey };
        await changeKey(accounts.store, ref, (key) => ({
          ...key,
          active: !isSuspended,
          isSuspended: isSuspended || undefined,
        }));
        await accounts.changed(account);
        return { user: user.name, parentId: parentOf(user)?.userId, projectId: ownerId(account) };
      }),
    /** The user's inline policies that are not grants, and the keys that have the given secrets. */
    compare: ({ account, name }: IamUserPath, secrets: readonly KeySecret[]) =>
      reads(async (accounts) => {
        const user = await accounts.store.users.get(account, name);
        const matching: string[] = [];
        for (const { accessKey, secret } of secrets) {
          const listed = await findListedKey(accounts.store, accessKey);
          if (listed?.user.id === user.id && accounts.secretOf(listed.stored) === secret)
            matching.push(accessKey);
        }
        const own = new Set(stateOf(account, user).policies);
        const policies = Object.entries(user.policies).filter(([one]) => own.has(one));
        return { policies: Object.fromEntries(policies), matching };
      }),
    setPolicy: async (path: IamUserPath, name: string, text: string | null) => {
      if (text !== null) await reads((accounts) => checkPolicy({ accounts }, text, path));
      await change(path, (present) => withPolicy(present, checkName(name), text));
    },
    setKey: (path: IamUserPath, key: KeyChange) =>
      changes(path, (accounts) => setKey(accounts, { ...path, key, clock: options.clock })),
    deleteKey: (path: IamUserPath, accessKey: string) =>
      changes(path, ({ store }) => deleteKey(store, { ...path, userName: path.name, accessKey })),
  };
}

function withRight(user: User, bucket: string, right: BucketRight): User {
  const name = policyPrefix + encodeURIComponent(bucket).replace(/[^\w.-]/g, '=');
  return withPolicy(user, name, right === 'none' ? null : bucketPolicy(bucket, right));
}

function withPolicy(user: User, name: string, text: string | null): User {
  const { [name]: _, ...others } = user.policies;
  if (text === null) return { ...user, policies: others };
  if (Object.keys(others).length < inlinePoliciesMax)
    return { ...user, policies: { ...others, [name]: text } };
  const message = `IAM user ${user.name} has ${inlinePoliciesMax} policies, which is the limit. For more buckets, create a user with --project`;
  throw new Failure('conflict', 'too-many-policies', message);
}

function stateOf(account: string, user: User): IamUserState {
  const own = Object.entries(user.policies).map(([policy, text]) => {
    const name = /"arn:aws:s3:::([^"/]+)"/.exec(text)?.[1] ?? '';
    const right = (['read', 'write'] as const).find((one) => text === bucketPolicy(name, one));
    return { policy, name, right: policy.startsWith(policyPrefix) ? right : undefined };
  });
  return {
    ...{ account, name: user.name, id: user.id, enabled: user.disabled !== true },
    buckets: own.flatMap(({ name, right }) => (right ? { name, read_only: right === 'read' } : [])),
    policies: [
      ...own.flatMap(({ policy, right }) => (right ? [] : policy)),
      ...user.attached.map((arn) => arn.slice(arn.lastIndexOf('/') + 1)),
      ...(user.groups ?? []).map((group) => `group ${group}`),
    ],
  };
}

async function listCredentials(
  accounts: Accounts,
  records: Records,
  { account, bucket }: { readonly account: string; readonly bucket: string | undefined },
): Promise<ListedCredential[]> {
  const listed: ListedCredential[] = [];
  for await (const user of accounts.store.users.all(account)) {
    const { buckets, policies } = stateOf(account, user);
    const only = policies.length === 0 ? buckets.map(({ name }) => name) : [];
    if (bucket !== undefined && only.length > 0 && !only.includes(bucket)) continue;
    for (const key of user.keys)
      listed.push({
        kind: 'iam-key',
        id: accessKeyOf(key),
        name: key.name,
        projectId: ownerId(account),
        bucket: only.join(', ') || undefined,
        iamUser: user.name,
        record: recordOfKey(user, key),
        state: await accounts.stateOf(account, user, key),
        lastUsedAtMs: (await findKeyUse(records, accessKeyOf(key), key.createdMs))?.atMs,
      });
  }
  return listed;
}

interface NewKey {
  readonly path: IamUserPath;
  readonly terms: KeyTerms;
  /** The digest of a public key, which makes it an SSH key. */
  readonly sshKey: string | undefined;
  readonly clock: Clock;
  readonly records: Records;
}

const keysMax = 100;

async function createKey(accounts: Accounts, { path, terms, sshKey, clock, records }: NewKey) {
  const { account } = path;
  const { users } = accounts.store;
  const user = await users.get(account, path.name);
  const { name, keys } = user;
  const createdMs = Math.floor(clock.latestUs() / 1000);
  if ((terms.expiresMs ?? Infinity) <= createdMs)
    throw new Failure('invalid', 'bad-arguments', 'The key would have expired. Give a later time');
  if (keys.length >= keysMax)
    throw new Failure('conflict', 'too-many-keys', `${name} has ${keysMax} keys. Delete one first`);
  if (sshKey !== undefined) {
    const accessKey = accessKeyOfSshKey(sshKey, user.id);
    await checkKeyIsFree(accounts, accessKey, undefined);
    const [secret, state] = [accounts.newSecret(), { ...terms, active: true }];
    const chosen = { account, user, accessKey, secret, createdMs, grounds: {}, isSsh: true };
    await putChosenKey(accounts, { ...chosen, stateOf: () => state });
    const described = await describeKey(records, { ...state, id: accessKey, createdMs });
    return { ...described, secret_key: secret };
  }
  const { id, secret } = await accounts.createKey(account, name, {});
  const key = { ...terms, id, createdMs, active: true };
  await users.change(account, name, (present) => ({ ...present, keys: [...present.keys, key] }));
  return { ...(await describeKey(records, key)), secret_key: secret };
}

/** A key that is inactive stays so. */
async function setKey(
  accounts: Accounts,
  { account, name, key, clock }: IamUserPath & { readonly key: KeyChange; readonly clock: Clock },
): Promise<void> {
  const { accessKey, expiresAtMs } = key;
  if (!isAccessKey(accessKey))
    throw new Failure('invalid', 'bad-arguments', 'The access key is not valid. Choose another');
  const terms = {
    ...(key.name !== undefined && { name: key.name }),
    ...(expiresAtMs !== undefined && { expiresMs: expiresAtMs ?? undefined }),
  };
  const user = await accounts.store.users.get(account, name);
  if (key.secret === undefined && user.keys.some((one) => accessKeyOf(one) === accessKey)) {
    const ref = { account, userName: name, accessKey };
    await changeKey(accounts.store, ref, (present) => ({ ...present, ...terms }));
    return;
  }
  await putChosenKey(accounts, {
    ...{ account, user, accessKey, grounds: {}, secret: key.secret ?? accounts.newSecret() },
    createdMs: Math.floor(clock.latestUs() / 1000),
    stateOf: (present) => ({ active: true, ...present, ...terms }),
  });
}

async function describeKey(records: Records, key: Key) {
  const timeOf = (ms: number | undefined) => (ms === undefined ? null : new Date(ms).toISOString());
  const use = await findKeyUse(records, accessKeyOf(key), key.createdMs);
  return {
    name: key.name ?? null,
    access_key: accessKeyOf(key),
    created_at: timeOf(key.createdMs),
    expires_at: timeOf(key.expiresMs),
    last_used_at: timeOf(use?.atMs),
    is_suspended: !key.active,
  };
}
