/** `pileus export`: the file that describes a cloud. The file has no secrets. */
import type { Call } from './connection.ts';
import type { Bucket } from './file/declarations.ts';
import { renderTenants } from './file/tenants-file.ts';
import { strangersIn } from './plan/plan-policy.ts';
import { type Cloud, readCloud } from './read-cloud.ts';

/** `undescribed` is what the cloud has and the file cannot say. */
export async function exportCloud(call: Call): Promise<{ text: string; undescribed: string[] }> {
  const cloud = await readCloud(call);
  omitImplied(cloud);
  return { text: renderTenants(cloud), undescribed: cloud.undescribed.toSorted() };
}

function omitImplied(cloud: Cloud): void {
  const { users, projects, administrator, targets } = cloud;
  for (const [name, { url }] of targets) if (url === undefined) targets.delete(name);
  for (const { keys, roles } of users.values())
    for (const key of keys?.values() ?? [])
      if (roles?.size === 1 && roles.has(key.project ?? '')) key.project = undefined;
  for (const [project, { buckets, iamUsers }] of projects) {
    const shortened = (user: string) => {
      const name = user.slice(project.length + 1);
      const isOwn = user.startsWith(`${project}:`) && iamUsers?.has(name);
      return isOwn && !users.has(name) && name !== administrator ? name : user;
    };
    for (const [name, bucket] of buckets ?? []) {
      if (cloud.disabledProjects.has(project)) omitOpening(bucket, name);
      omitImpliedAccess(bucket, cloud);
      bucket.grants = new Map(
        [...(bucket.grants ?? [])].map(([user, right]) => [shortened(user), right]),
      );
    }
  }
}

/** Without `public`, `website: on` would open all objects. */
function omitImpliedAccess(bucket: Bucket, { newBlocks }: Cloud): void {
  const isUsual = newBlocks.length === 0 && bucket.publicAccessBlock?.length === 0;
  if (bucket.public === 'off' || isUsual) bucket.publicAccessBlock = undefined;
  if (bucket.public === 'per-object' && !bucket.website) bucket.public = undefined;
}

/** The file cannot disable a project, and must not open what a disabled project keeps closed. */
function omitOpening(bucket: Bucket, name: string): void {
  if (bucket.public !== 'off') Object.assign(bucket, { public: undefined, website: undefined });
  const { isPublic, isByAddress } = strangersIn(bucket.policy, name);
  if (isPublic || isByAddress) bucket.policy = undefined;
}
