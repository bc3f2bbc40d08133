/** The calls of `pileus user` for IAM users, whose names are unique only within a project. */

import { Failure } from '#common';
import type { UserSummary } from '#core/control/calls/call-results';
import type { CallArguments, Handlers } from '#core/control/calls/call-table';
import type { Cursor } from '#core/control/calls/storage-call-table';
import type { Named } from '#core/identity';
import type { IamUserState } from '#proxy';
import { accountOf } from '#proxy/authenticator';
import type { BucketCallParts } from './bucket-call-parts.ts';
import { findBucket } from './bucket-calls.ts';
import { type FoundIamUser, findIamUser, projectsPageMax } from './find-iam-user.ts';

export type KeystoneCalls = Omit<
  Handlers<'user-'>,
  'user-iam-create' | 'user-iam-list' | 'user-key-suspend' | 'user-key-resume'
>;

export const summaryOf = (user: IamUserState, project: Named): UserSummary => ({
  ...{ id: user.id, name: user.name, enabled: user.enabled },
  projects: [{ name: project.name, role: 'iam' }],
  iam: { buckets: user.buckets, policies: user.policies },
});

/** A name means a Keystone user if there is one. */
export function withIamUsers(parts: BucketCallParts, keystone: KeystoneCalls): Handlers<'user-'> {
  const { iamUsers } = parts.objects;
  const either =
    <Args extends { readonly name: string }, Report, Result>(
      ofKeystone: (args: Args, report: Report) => Result | Promise<Result>,
      ofIam: (user: FoundIamUser, args: Args) => Promise<Result>,
    ) =>
    async (args: Args, report: Report): Promise<Result> => {
      const user = await findIamUser(parts, args.name);
      return await (user ? ofIam(user, args) : ofKeystone(args, report));
    };
  const enabling = (enabled: boolean) => async (user: FoundIamUser) => {
    await iamUsers.setEnabled(user, enabled);
    return summaryOf({ ...user, enabled }, user.project);
  };
  const refuse = async ({ name }: FoundIamUser): Promise<never> => {
    const message = `${name} is an IAM user, which has only S3 keys. Give it buckets with \`pileus bucket grant\`, or create a user with --project and --password`;
    throw new Failure('conflict', 'iam-user', message);
  };
  return {
    ...keystone,
    'user-iam-create': (args) => create(parts, args),
    'user-iam-list': ({ after }) => list(parts, after),
    'user-show': either(keystone['user-show'], async (user) => summaryOf(user, user.project)),
    'user-enable': either(keystone['user-enable'], enabling(true)),
    'user-disable': either(keystone['user-disable'], enabling(false)),
    'user-delete': either(keystone['user-delete'], async (user) => {
      await iamUsers.remove(user);
      return summaryOf(user, user.project);
    }),
    'user-role': either(keystone['user-role'], refuse),
    'user-totp-enrol': either(keystone['user-totp-enrol'], refuse),
    'user-password': either(keystone['user-password'], refuse),
    'user-key-list': either(keystone['user-key-list'], async (user) =>
      (await iamUsers.listKeys(user)).map((key) => ({ ...key, project: user.project.name })),
    ),
    'user-key-create': either(keystone['user-key-create'], async (user, args) => {
      const { project = user.project.id, keyName: name, expiresAtMs: expiresMs } = args;
      if (![user.project.id, user.project.name].includes(project)) await refuse(user);
      return {
        ...(await iamUsers.createKey(user, { name, expiresMs }, args.sshKey)),
        project: user.project.name,
      };
    }),
    'user-key-suspend': ({ key }) => setSuspended(parts, key, true),
    'user-key-resume': ({ key }) => setSuspended(parts, key, false),
    'user-key-delete': either(keystone['user-key-delete'], (user, { key }) =>
      iamUsers.deleteKey(user, key),
    ),
  };
}

/** In the order in which S3 looks for a key. */
async function setSuspended(parts: BucketCallParts, key: string, isSuspended: boolean) {
  const { operator } = parts.identity;
  const holder =
    (await operator.setKeySuspended(key, isSuspended)) ??
    (await parts.objects.iamUsers.setKeySuspended(key, isSuspended));
  if (holder === undefined) {
    const message = key.startsWith('ASIA')
      ? `${key} is the temporary key of a session. Suspend the key that requested it, which \`pileus requests --key ${key}\` shows`
      : 'No user has this access key. List the keys of a user with `pileus user key list USER`';
    throw new Failure('missing', 'key-missing', message);
  }
  const parentId = 'parentId' in holder ? holder.parentId : undefined;
  const parent = typeof parentId === 'string' ? await operator.find('user', parentId) : undefined;
  return {
    access_key: key,
    user: parent?.name ?? holder.user,
    project: (await operator.find('project', holder.projectId))?.name ?? holder.projectId,
    is_suspended: isSuspended,
  };
}

async function create(
  parts: BucketCallParts,
  { name, readOnly, ...bucket }: CallArguments<'user-iam-create'>,
) {
  const { iamUsers } = parts.objects;
  const { account, container, owner } = await findBucket(parts, bucket);
  const path = { account, name };
  if ((await parts.identity.operator.find('user', name)) ?? (await iamUsers.find(path))) {
    const message = `User ${name} exists already. To give it this bucket, run: pileus bucket grant ${container} ${name}`;
    throw new Failure('conflict', 'user-exists', message);
  }
  const id = await iamUsers.create(path, container, readOnly === true ? 'read' : 'write');
  const { access_key, secret_key } = await iamUsers.createKey(path, {});
  const ofProject = { project: owner.name, project_id: owner.id, role: 'iam' };
  const [can = []] = await parts.objects.access.abilities({ account, container }, [
    { ...path, id },
  ]);
  return { id, name, ...ofProject, can, s3: { access_key, secret_key } };
}

async function list({ identity, objects }: BucketCallParts, after: Cursor | undefined) {
  const entries: UserSummary[] = [];
  let last: Named | undefined;
  for (last of await identity.operator.listProjects({ after, limit: projectsPageMax })) {
    for (const user of await objects.iamUsers.list(accountOf(last.id)))
      entries.push(summaryOf(user, last));
    if (entries.length >= projectsPageMax) break;
  }
  return { entries, next: last && { id: last.id, name: last.name } };
}
