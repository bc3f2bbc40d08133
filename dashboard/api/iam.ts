/** IAM users, whom the session's token administers. */

import { Collection, type Named } from '../live/collection.ts';
import type { S3Key } from './access.ts';
import { fetchXml, xmlAll, xmlText, xmlTexts } from './buckets/requests.ts';

export type AccessKey = Pick<S3Key, 'access' | 'secret'>;

export function iam(
  action: string,
  parameters: Readonly<Record<string, string>> = {},
): Promise<Element> {
  const body = String(
    new URLSearchParams({ Action: action, Version: '2010-05-08', ...parameters }),
  );
  const headers = { 'Content-Type': 'application/x-www-form-urlencoded' };
  return fetchXml('/api/s3/', { method: 'POST', body, headers });
}

export interface IamUser extends Named {
  readonly arn: string;
  readonly created: string;
}

export const iamUsers = new Collection<IamUser>(async () => {
  const all: IamUser[] = [];
  let marker = '';
  do {
    const page = await iam('ListUsers', { MaxItems: '1000', Marker: marker });
    all.push(
      ...xmlAll(page, 'Users > member').map((user) => ({
        id: xmlText(user, 'UserId'),
        name: xmlText(user, 'UserName'),
        arn: xmlText(user, 'Arn'),
        created: xmlText(user, 'CreateDate'),
      })),
    );
    marker = xmlText(page, 'Marker');
  } while (marker !== '');
  return all;
});

export interface IamUserDetails {
  readonly keys: readonly {
    readonly id: string;
    readonly status: string;
    readonly created: string;
    readonly lastUsed: string;
  }[];
  readonly policies: readonly { readonly name: string; readonly text: string }[];
  readonly attached: readonly string[];
  readonly groups: readonly string[];
}

export async function inlinePoliciesOf(UserName: string): Promise<IamUserDetails['policies']> {
  const inline = await iam('ListUserPolicies', { UserName });
  return await Promise.all(
    xmlTexts(inline, 'member').map(async (name) => ({
      name,
      text: decodeURIComponent(
        xmlText(await iam('GetUserPolicy', { UserName, PolicyName: name }), 'PolicyDocument'),
      ),
    })),
  );
}

export async function iamUserDetails(UserName: string): Promise<IamUserDetails> {
  const [keys, attached, groups] = await Promise.all(
    ['ListAccessKeys', 'ListAttachedUserPolicies', 'ListGroupsForUser'].map((action) =>
      iam(action, { UserName }),
    ),
  );
  return {
    keys: await Promise.all(
      xmlAll(keys, 'member').map(async (key) => ({
        id: xmlText(key, 'AccessKeyId'),
        status: xmlText(key, 'Status'),
        created: xmlText(key, 'CreateDate'),
        lastUsed: xmlText(
          await iam('GetAccessKeyLastUsed', { AccessKeyId: xmlText(key, 'AccessKeyId') }),
          'LastUsedDate',
        ),
      })),
    ),
    policies: await inlinePoliciesOf(UserName),
    attached: xmlTexts(attached, 'PolicyArn'),
    groups: xmlTexts(groups, 'GroupName'),
  };
}

export const defaultPolicyName = 's3-access';

export async function createIamKey(UserName: string): Promise<AccessKey> {
  const key = await iam('CreateAccessKey', { UserName });
  return { access: xmlText(key, 'AccessKeyId'), secret: xmlText(key, 'SecretAccessKey') };
}

/** The policy for one bucket has the name that `pileus bucket grant` and `revoke` use. */
export async function createIamUser(
  UserName: string,
  PolicyDocument: string,
  bucket: string,
): Promise<AccessKey> {
  const PolicyName = bucket
    ? `bucket-${encodeURIComponent(bucket).replace(/[^\w.-]/g, '=')}`
    : defaultPolicyName;
  await iam('CreateUser', { UserName });
  try {
    await iam('PutUserPolicy', { UserName, PolicyName, PolicyDocument });
    return await createIamKey(UserName);
  } catch (error) {
    await deleteIamUser(UserName);
    throw error;
  }
}

/** IAM deletes only a user without keys, policies and groups. */
export async function deleteIamUser(UserName: string): Promise<void> {
  const { keys, policies, attached, groups } = await iamUserDetails(UserName);
  for (const { id } of keys) await iam('DeleteAccessKey', { UserName, AccessKeyId: id });
  for (const { name } of policies) await iam('DeleteUserPolicy', { UserName, PolicyName: name });
  for (const PolicyArn of attached) await iam('DetachUserPolicy', { UserName, PolicyArn });
  for (const GroupName of groups) await iam('RemoveUserFromGroup', { UserName, GroupName });
  await iam('DeleteUser', { UserName });
}
