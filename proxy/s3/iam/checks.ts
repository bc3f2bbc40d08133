/** Checks of the names, paths and policies that IAM and STS are given. */
import { checkDeniedPrincipals, checkGrantees } from '../access/check-principals.ts';
import { ownerId } from '../access/owner-id.ts';
import { parsePolicy } from '../access/policy-document.ts';
import { asMinioPolicy } from '../minio/policies.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { IamFailure } from './iam-failure.ts';
import type { Query } from './query.ts';

/** `account` is the account in which the policy applies; by default the caller's. */
export async function checkPolicy(
  { accounts, caller }: Pick<Query, 'accounts'> & Partial<Pick<Query, 'caller'>>,
  text: string,
  { trust = false, account = caller?.account ?? '', isNew = true, replaces = '' } = {},
): Promise<void> {
  try {
    const project = ownerId(account);
    const statements = parsePolicy(text, { trust, project, isNew });
    await checkDeniedPrincipals(statements, project, accounts.directory);
    if (trust) await checkGrantees({ text, replaces }, project, accounts.directory);
  } catch (error) {
    if (!(error instanceof S3Failure) || error.s3Code === 'NotImplemented') throw error;
    throw new IamFailure('MalformedPolicyDocument', error.message, error);
  }
}

/** Returns the text to store for a policy that was written for MinIO. */
export async function checkMinioPolicy(
  query: Pick<Query, 'accounts'>,
  text: string,
  account: string,
): Promise<string> {
  const stored = asMinioPolicy(text);
  await checkPolicy(query, stored, { account });
  return stored;
}

export function checkName(name: string): string {
  if (/^[\w+=,.@-]{1,128}$/.test(name)) return name;
  throw new IamFailure(
    'ValidationError',
    'The IAM name is invalid. Use 1 to 128 letters, digits or characters from +=,.@-_.',
  );
}

export function pathOf(query: Query, parameter = 'Path'): string {
  const path = query.find(parameter) ?? '/';
  if (/^\/([\w+=,.@/-]{0,500}\/)?$/.test(path)) return path;
  throw new IamFailure(
    'ValidationError',
    'The IAM path is invalid. It must begin and end with a slash.',
  );
}

export function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}
