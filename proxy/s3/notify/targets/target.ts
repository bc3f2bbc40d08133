/** A target as the queue sees it, and which rules and projects lead to it. */

import { Failure } from '#common';
import { type Authenticator, accountOf } from '../../../authenticator.ts';
import type { Transport } from '../transports/transport.ts';
import type { TargetDefinition } from './definition.ts';

export interface Target
  extends Pick<Transport, 'send' | 'close'>,
    Pick<TargetDefinition, 'format' | 'projects'> {
  readonly name: string;
}

/** By name. */
export type Targets = ReadonlyMap<string, Target>;

export interface TargetDirectory {
  /** Includes every change that was announced. Other changes show within seconds. */
  recent(): Promise<Targets>;
  /** The targets from a read that began after the call. */
  fresh(): Promise<Targets>;
  /** The main thread's share of the work. */
  maintain(): Promise<void>;
  onChange(listener: () => void): void;
  close(): Promise<void>;
}

/** Amazon's ARNs end with the name. MinIO's are `arn:minio:sqs:REGION:NAME:TYPE`. */
export function findTarget(targets: Targets, arn: string): Target | undefined {
  const fields = arn.split(':');
  const [, partition, , , name = '', type] = fields;
  const ofMinio =
    partition === 'minio' ? (targets.get(`${name}:${type}`) ?? targets.get(name)) : undefined;
  return targets.get(arn) ?? ofMinio ?? targets.get(fields.at(-1) ?? '');
}

/** Only a fresh read can tell that a target does not exist. */
export async function targetsFor(
  directory: TargetDirectory,
  arns: readonly string[],
): Promise<Targets> {
  const recent = await directory.recent();
  return arns.every((arn) => findTarget(recent, arn)) ? recent : await directory.fresh();
}

/** Whether the operator has listed the account's project for the target. */
export async function mayUse(
  { projects }: Pick<Target, 'projects'>,
  account: string,
  directory: Pick<Authenticator, 'findOwner'> | undefined,
): Promise<boolean> {
  if (projects.some((one) => one === '*' || accountOf(one) === account)) return true;
  const owner = await directory?.findOwner?.({ id: account.slice(accountOf('').length) });
  // Whoever manages another domain chooses the names of its projects.
  if (owner === undefined || (owner.domainId ?? 'default') !== 'default') return false;
  return projects.includes(owner.displayName);
}

export function unlistedProject(target: string, account: string): Failure {
  const project = account.slice(accountOf('').length);
  const message = `Project ${project} may not use ${target}. Add it to the target's projects with \`pileus target set\`, or remove its rules`;
  return new Failure('denied', 'target-not-listed', message);
}

export function unknownTarget(name: string): Failure {
  const message = `There is no target ${name}. See \`pileus target list\`, and add it with \`pileus target add\``;
  return new Failure('missing', 'target-missing', message);
}
