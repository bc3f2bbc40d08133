/** Resolves a policy ARN to an AWS managed or a customer managed policy. */

import { ownerId } from '../access/owner-id.ts';
import { IamFailure } from './iam-failure.ts';
import { builtInArn, managedPolicy } from './managed-policies.ts';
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

export interface NamedPolicy {
  readonly arn: string;
  readonly text: string;
  /** Absent for a built-in policy. */
  readonly own?: Policy;
}

/**
 * Finds a policy by its exact name, as in MinIO. The account's own policy replaces a built-in
 * policy.
 */
export async function findNamed(
  store: IamStore,
  account: string,
  name: string,
): Promise<NamedPolicy | undefined> {
  const own = await store.policies.find(account, name);
  if (own?.name === name) return { arn: policyArn(account, own), text: defaultText(own), own };
  const text = managedPolicy(builtInArn(name));
  return text === undefined ? undefined : { arn: builtInArn(name), text };
}

export async function getOwnPolicy(
  { accounts, caller }: { accounts: { store: IamStore }; caller: { account: string } },
  arn: string,
): Promise<Policy> {
  const policy = await findOwnPolicy(accounts.store, caller.account, arn);
  if (policy === undefined) throw noSuchPolicy(arn);
  return policy;
}

function noSuchPolicy(arn: string): IamFailure {
  return new IamFailure('NoSuchEntity', `Policy ${arn} does not exist or is not attachable.`);
}
