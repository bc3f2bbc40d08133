/**
 * Names that both MinIO and Pileus have. Whoever has a right to one of the two would gain the same
 * right to the other, so a migration does not start while a name collides, and skips the collisions
 * that appear later.
 */
import {
  type ContainerName,
  importRefused,
  newBucketFields,
  type ObjectContext,
  privateObjects,
} from '#objects';
import { countContainer, isEmpty, readContainer } from '#objects/for-replicator';
import type { Item } from './migration-records.ts';
import { builtInPolicies, type IamExport, jsonObject } from './minio-configuration.ts';
import { adminPath, type OwnApi } from './own-api.ts';

export interface CollisionParts {
  readonly api: OwnApi;
  readonly context: ObjectContext;
  readonly account: string;
}

const namedMax = 10;
const policyField = 's3-policy';

export async function refuseCollisions(
  { api, context, account }: CollisionParts,
  buckets: readonly string[],
  iam: IamExport | undefined,
): Promise<void> {
  const found: string[] = [];
  const check = async (
    kind: Item['kind'],
    names: Iterable<string> = [],
    find: (name: string) => Promise<string | undefined>,
  ) => {
    for (const name of names) if ((await find(name)) !== undefined) found.push(`${kind} ${name}`);
  };
  await check('bucket', buckets, (name) => findBucketConflict(context, { account, name }));
  const policies = new Set([...(iam?.policies.keys() ?? []), ...(iam ? heldBuiltIns(iam) : [])]);
  await check('policy', policies, (name) => findPolicyConflict(api, name, iam?.policies.get(name)));
  await check('group', iam?.groups.keys(), (name) => findGroupConflict(api, name));
  await check('user', iam?.users.keys(), (name) => findUserConflict(api, name));
  await check('service account', iam?.serviceAccounts.keys(), (name) => findKeyConflict(api, name));
  if (found.length === 0) return;
  const more = found.length > namedMax ? ` and ${found.length - namedMax} more` : '';
  throw importRefused(
    `Pileus already uses these names of MinIO, and rights to one would apply to the other: ${found.slice(0, namedMax).join(', ')}${more}. Delete them in Pileus, or migrate into a new cloud. To merge single buckets, use: pileus bucket import`,
  );
}

function heldBuiltIns({ users, groups }: IamExport): string[] {
  const holders = [...users.values(), ...groups.values()];
  return builtInPolicies.filter((name) => holders.some(({ policies }) => policies.includes(name)));
}

/** An empty bucket is taken over. A default bucket may have a policy that only allows. */
export async function findBucketConflict(context: ObjectContext, bucket: ContainerName) {
  const container = await readContainer(context, bucket);
  if (container === undefined) return undefined;
  if (!(await isEmpty(context, container, await countContainer(context, container))))
    return 'Pileus already has objects in a bucket of this name. To merge the two, use: pileus bucket import';
  const { [policyField]: policy = '', ...others } = container.system;
  const usual = { ...privateObjects, ...newBucketFields({ followsMinio: true }) };
  const settings = Object.entries({ ...others, ...container.metadata });
  if (settings.every(([name, value]) => usual[name] === value) && !/"Deny"/i.test(policy))
    return undefined;
  return 'Pileus already has a bucket of this name, whose settings would apply to the objects. To accept that, use: pileus bucket import';
}

const inUse = (kind: string) => `Pileus already has a ${kind} of this name, which was not changed.`;
const conflictAt = async (api: OwnApi, kind: string, path: string) =>
  (await api.find(path)) === undefined ? undefined : inUse(kind);

export const findGroupConflict = (api: OwnApi, group: string) =>
  conflictAt(api, 'group', adminPath('group', { group }));
export const findUserConflict = (api: OwnApi, accessKey: string) =>
  conflictAt(api, 'user', adminPath('user-info', { accessKey }));
export const findKeyConflict = (api: OwnApi, accessKey: string) =>
  conflictAt(api, 'key', adminPath('info-service-account', { accessKey }));

/** `text` is undefined for a built-in policy that MinIO has not stored. */
export async function findPolicyConflict(api: OwnApi, name: string, text: string | undefined) {
  const present = await findPolicy(api, name);
  if (present === undefined) return undefined;
  if (!present.isBuiltIn) return inUse('policy');
  if (text === undefined || present.equals(text) || !(await isHeld(api, name))) return undefined;
  return 'It would replace the built-in policy of this name, which users of Pileus have.';
}

export async function findPolicy(api: OwnApi, name: string) {
  const body = await api.find(adminPath('info-canned-policy', { name, v: '2' }));
  if (body === undefined) return undefined;
  const { Policy, CreateDate } = JSON.parse(body);
  const equals = (text: string) => termsOf(JSON.stringify(Policy)) === termsOf(text);
  return { isBuiltIn: CreateDate === undefined, equals };
}

/** Enough to tell a built-in policy from one that was changed. */
const termsOf = (text: string): string =>
  [...new Set(text.match(/"(Allow|Deny|Not\w+|Condition|\w+:[^"]*)"/g))].sort().join();

async function isHeld(api: OwnApi, policy: string): Promise<boolean> {
  const has = (list: unknown) => typeof list === 'string' && list.split(',').includes(policy);
  const users = jsonObject(await api.read({ path: adminPath('list-users'), decrypts: true }));
  if (Object.values(users).some((user) => has(jsonObject(user).policyName))) return true;
  for (const group of [await api.read({ path: adminPath('groups') })].flat()) {
    const path = adminPath('group', { group: String(group) });
    if (has(jsonObject(await api.read({ path })).policy)) return true;
  }
  return false;
}
