/** Grants of one bucket: an ACL entry for a user of another project, a policy for an IAM user. */
import { Failure } from '#common';
import type { BucketDetails } from '#core/control/calls/storage-call-table';
import type { Bucket, BucketCallParts } from './bucket-call-parts.ts';
import { findIamUser } from './find-iam-user.ts';

type Grant = BucketDetails['grants'][number];

export async function namedGrants(
  parts: BucketCallParts,
  { account, container }: Bucket,
  ofAcl: readonly Omit<Grant, 'user'>[],
): Promise<Grant[]> {
  const { operator } = parts.identity;
  const grants: Grant[] = [];
  const users = [];
  for (const grant of ofAcl) {
    const id = grant.user_id;
    const ofKeystone = await operator.find('user', id);
    const ofIam = ofKeystone ? undefined : await findById(parts, id);
    grants.push({ user: (ofKeystone ?? ofIam)?.name ?? id, ...grant });
    const projects = ofKeystone ? await operator.projectIdsOf(ofKeystone.id) : [];
    users.push(ofIam ?? { id: ofKeystone?.id ?? id, projects });
  }
  for (const { id, name, buckets } of await parts.objects.iamUsers.list(account))
    for (const { read_only } of buckets.filter((one) => one.name === container)) {
      grants.push({ user: name, user_id: id, read_only });
      users.push({ id, name, account });
    }
  if (grants.length === 0) return grants;
  const abilities = await parts.objects.access.abilities({ account, container }, users);
  return grants.map((grant, at) => ({ ...grant, can: abilities[at] ?? [] }));
}

const findById = async (parts: BucketCallParts, id: string) =>
  id.startsWith('AIDA') ? await findIamUser(parts, id) : undefined;

/** `none` takes the ID from `namedGrants`, whose user may have been deleted. */
export async function setGrant(
  parts: BucketCallParts,
  bucket: Bucket,
  { user, right }: { readonly user: string; readonly right: 'none' | 'read' | 'write' },
): Promise<void> {
  const { buckets, iamUsers } = parts.objects;
  const iam = await findIamUser(parts, user);
  // Any project could have given that name to a user of its own.
  const isForeign =
    iam && iam.account !== bucket.account && iam.project.name !== parts.admin.project;
  if (isForeign && user !== iam.id && !user.includes(':')) {
    const message = `${user} is an IAM user of project ${iam.project.name}. If you mean that one, name it ${iam.project.name}:${iam.name}`;
    throw new Failure('conflict', 'user-ambiguous', message);
  }
  if (iam !== undefined) await iamUsers.setRight(iam, bucket.container, right);
  if (iam?.account === bucket.account) return;
  const id =
    iam?.id ?? (right === 'none' ? user : (await parts.identity.operator.get('user', user)).id);
  await buckets.setGrant(bucket, id, right);
}
