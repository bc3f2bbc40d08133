/** IAM users. IAM accepts no token, so requests are signed with one of the user's S3 keys. */

import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { p } from '../i18n/pages.ts';
import { Collection, type Named } from '../live/collection.ts';
import { findUsableKey, type S3Key, s3Keys } from './access.ts';
import { fetchXml, xmlAll, xmlText, xmlTexts } from './buckets/requests.ts';
import { currentSession } from './session.ts';

export type AccessKey = Pick<S3Key, 'access' | 'secret'>;

const digestOf = (text: string): string => bytesToHex(sha256(utf8ToBytes(text)));

/** Signature Version 4, for the path that the API sees behind the dashboard's `/api`. */
function signedHeaders({ access, secret }: AccessKey, body: string): Record<string, string> {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = [time.slice(0, 8), currentSession.value?.s3.region ?? '', 'iam', 'aws4_request'];
  const names = 'host;x-amz-date';
  const canonical = [
    'POST',
    '/s3/',
    '',
    `host:${location.host}`,
    `x-amz-date:${time}`,
    '',
    names,
    digestOf(body),
  ].join('\n');
  const toSign = ['AWS4-HMAC-SHA256', time, scope.join('/'), digestOf(canonical)].join('\n');
  const signature = [...scope, toSign].reduce<Uint8Array>(
    (key, text) => hmac(sha256, key, utf8ToBytes(text)),
    utf8ToBytes(`AWS4${secret}`),
  );
  return {
    Authorization: `AWS4-HMAC-SHA256 Credential=${access}/${scope.join('/')}, SignedHeaders=${names}, Signature=${bytesToHex(signature)}`,
    'Content-Type': 'application/x-www-form-urlencoded',
    'x-amz-content-sha256': digestOf(body),
    'x-amz-date': time,
  };
}

export async function iam(
  action: string,
  parameters: Readonly<Record<string, string>> = {},
): Promise<Element> {
  const key = findUsableKey(await s3Keys.get());
  if (key === undefined) throw new Error(p.access.needsKey);
  const body = String(
    new URLSearchParams({ Action: action, Version: '2010-05-08', ...parameters }),
  );
  return fetchXml('/api/s3/', { method: 'POST', body, headers: signedHeaders(key, body) });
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

export async function iamUserDetails(UserName: string): Promise<IamUserDetails> {
  const [keys, inline, attached, groups] = await Promise.all(
    ['ListAccessKeys', 'ListUserPolicies', 'ListAttachedUserPolicies', 'ListGroupsForUser'].map(
      (action) => iam(action, { UserName }),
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
    policies: await Promise.all(
      xmlTexts(inline, 'member').map(async (name) => ({
        name,
        text: decodeURIComponent(
          xmlText(await iam('GetUserPolicy', { UserName, PolicyName: name }), 'PolicyDocument'),
        ),
      })),
    ),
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
