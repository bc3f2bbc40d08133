/** The rights that the author of a replication rule needs, also later for each version. */

import type { Container, ObjectService } from '#objects';
import type { AddressedObject } from '../../access/decision.ts';
import { isProjectOwner } from '../access/delegation.ts';
import type { BucketArn, ReplicationRule } from '../config/replication-rule.ts';
import type { Permit } from '../dispatch/permit.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { checkMayReplicate, getDestination } from './destination-bucket.ts';

/** Replication runs with the project's rights, so whoever puts a rule must have them too. */
export async function checkRuleRights(
  permit: Permit,
  objects: ObjectService,
  { source, rule }: { readonly source: Container; readonly rule: ReplicationRule },
): Promise<void> {
  const { destination, prefix, takesMarkers } = rule;
  const selected = { key: prefix, isPrefix: true };
  checkMayReadSource(permit, source, selected);
  const { clock } = permit.request;
  const target =
    destination.target === ''
      ? await getDestination(objects, { source, rule, key: `${prefix}*`, clock })
      : undefined;
  const actions = ['s3:ReplicateObject', 's3:ReplicateDelete'] as const;
  for (const action of actions.slice(0, takesMarkers ? 2 : 1)) {
    if (target === undefined)
      checkMayWriteForeign(permit, { source, destination, action, selected });
    else checkMayReplicate(permit, target, action, selected);
  }
}

export function checkMayReadSource(
  permit: Permit,
  source: Container,
  selected: AddressedObject,
): void {
  if (!permit.may('s3:GetObjectVersionForReplication', source, selected))
    throw new S3Failure('AccessDenied', {
      message: `Replicating ${source.name} requires s3:GetObjectVersionForReplication on all objects under the rule's prefix, for whoever puts the rules.`,
    });
  for (const action of ['s3:GetObject', 's3:GetObjectVersion'] as const)
    if (permit.isDenied(action, source, selected))
      throw new S3Failure('AccessDenied', {
        message: `A policy denies the author of the rule ${action} on objects of ${source.name} under its prefix. Choose a prefix that excludes them.`,
      });
}

export interface ForeignWrite {
  readonly source: Container;
  readonly destination: BucketArn;
  readonly action: 's3:ReplicateObject' | 's3:ReplicateDelete';
  readonly selected: AddressedObject;
}

/** The operator lends a foreign bucket to a project, so no bucket policy can pass it on. */
export function checkMayWriteForeign(permit: Permit, write: ForeignWrite): void {
  const { source, destination, action, selected } = write;
  const { request } = permit;
  if (isProjectOwner(request, source.account)) return;
  const isPrefix = selected.isPrefix === true;
  const resource = `${destination.arn}/${selected.key}`;
  if (
    request.caller?.account === source.account &&
    permit.mayElsewhere(action, destination.arn, selected)
  )
    return;
  throw new S3Failure('AccessDenied', {
    message: `Replication to ${destination.arn} requires ${action} on ${resource}${isPrefix ? '*' : ''}. Allow it in the IAM policy of whoever puts the rules, or let a member of the project put them.`,
  });
}
