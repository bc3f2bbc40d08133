/** Resolves a policy ARN to an AWS managed or a customer managed policy. */

import { ownerId } from '../access/owner-id.ts';
import { IamFailure } from './iam-failure.ts';
import type { Query } from './query.ts';
import type { IamStore, Policy } from './store.ts';

export function policyArn(account: string, { path, name }: Pick<Policy, 'path' | 'name'>): string {
  return `arn:aws:iam::${ownerId(account)}:policy${path}${name}`;
}

export function nameOfArn(arn: string): string {
  return arn.slice(arn.lastIndexOf('/') + 1);
}

export async function findOwnPolicy(
  store: IamStore,
  account: string,
  arn: string,
): Promise<Policy | undefined> {
  if (!arn.startsWith(`arn:aws:iam::${ownerId(account)}:policy/`)) return undefined;
  const policy = await store.policies.find(account, nameOfArn(arn));
  return policy !== undefined && policyArn(account, policy) === arn ? policy : undefined;
}

export function defaultText({ versions, used }: Policy): string {
  return versions.find(({ number }) => number === used)?.text ?? '';
}

export async function getOwnPolicy({ accounts, caller }: Query, arn: string): Promise<Policy> {
  const policy = await findOwnPolicy(accounts.store, caller.account, arn);
  if (policy === undefined) throw noSuchPolicy(arn);
  return policy;
}

function noSuchPolicy(arn: string): IamFailure {
  return new IamFailure('NoSuchEntity', `Policy ${arn} does not exist or is not attachable.`);
}
