/** `pileus export`: the file that describes a cloud. It has no secret. */
import type { Call } from './connection.ts';
import { renderTenants } from './file/tenants-file.ts';
import { type Cloud, readCloud } from './read-cloud.ts';

/** `undescribed` is what the cloud has and the file cannot say. */
export async function exportCloud(call: Call): Promise<{ text: string; undescribed: string[] }> {
  const cloud = await readCloud(call);
  omitImplied(cloud);
  return { text: renderTenants(cloud), undescribed: cloud.undescribed.toSorted() };
}

function omitImplied({ users, projects, administrator }: Cloud): void {
  for (const { keys, roles } of users.values())
    for (const key of keys?.values() ?? [])
      if (roles?.size === 1 && roles.has(key.project ?? '')) key.project = undefined;
  for (const [project, { buckets, iamUsers }] of projects) {
    const shortened = (user: string) => {
      const name = user.slice(project.length + 1);
      const isOwn = user.startsWith(`${project}:`) && iamUsers?.has(name);
      return isOwn && !users.has(name) && name !== administrator ? name : user;
    };
    for (const bucket of buckets?.values() ?? []) {
      if (bucket.public === undefined) bucket.website = undefined;
      bucket.grants = new Map(
        [...(bucket.grants ?? [])].map(([user, right]) => [shortened(user), right]),
      );
    }
  }
}
