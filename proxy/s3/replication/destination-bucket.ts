/** Finds a rule's local destination, and checks that the source's project may write to it. */

import { type Clock, isFailure } from '#common';
import {
  type Container,
  type Fields,
  keepsLocks,
  legalHoldField,
  lockUntilField,
  type ObjectService,
  tagsField,
  versioningOf,
} from '#objects';
import type { Action } from '../../access/action-table.ts';
import type { AddressedObject } from '../../access/decision.ts';
import { memberOf } from '../../authenticator.ts';
import { accountNumber } from '../access/account-number.ts';
import { backgroundRequest } from '../access/delegation.ts';
import { ownerId } from '../access/owner-id.ts';
import { lockHeaders } from '../config/object-lock.ts';
import type { ReplicationRule } from '../config/replication-rule.ts';
import { Permit } from '../dispatch/permit.ts';
import { invalidRequest, S3Failure } from '../reply/s3-failure.ts';

interface Replicating {
  readonly source: Container;
  readonly rule: ReplicationRule;
  readonly key: string;
  readonly clock: Clock;
  readonly isDeleteMarker?: boolean;
}

export async function getDestination(
  { containers }: ObjectService,
  request: Replicating,
): Promise<Container> {
  const { source, rule, key } = request;
  const target = await containers
    .resolve(rule.destination.bucket, source.account)
    .catch((error: unknown) => {
      throw isFailure(error, 'missing') ? invalidRequest('Destination bucket must exist.') : error;
    });
  const action = request.isDeleteMarker === true ? 's3:ReplicateDelete' : 's3:ReplicateObject';
  checkMayReplicate(permitOfOwner(request), target, action, { key });
  const owner = ownerId(target.account);
  // Otherwise a project that reuses a deleted destination's name would receive the objects.
  if (![owner, accountNumber(owner)].includes(rule.account ?? ownerId(source.account)))
    throw invalidRequest(
      'The destination bucket belongs to another project. Set Destination.Account to the ID of that project.',
    );
  if (target.id === source.id)
    throw invalidRequest('Destination bucket cannot be the same as the source bucket.');
  if (versioningOf(target) !== 'enabled')
    throw invalidRequest('Destination bucket must have versioning enabled.');
  if (keepsLocks(source.system) && !keepsLocks(target.system))
    throw invalidRequest(
      'Destination bucket must have Object Lock enabled, as the source bucket has.',
    );
  return target;
}

/**
 * A lock binds the destination's owner, so copying it needs the permission to set a lock. Tags need
 * no permission.
 */
export function checkMayCopyFields(
  replicating: Replicating,
  target: Container,
  system: Fields,
): void {
  const { key, clock } = replicating;
  const permit = permitOfOwner(replicating).with({ requestLock: lockHeaders(system) });
  if (Number(system[lockUntilField] ?? 0) * 1e6 > clock.earliestUs())
    checkMayReplicate(permit, target, 's3:PutObjectRetention', { key });
  if (system[legalHoldField] === 'ON')
    checkMayReplicate(permit, target, 's3:PutObjectLegalHold', { key });
  if (system[tagsField] && permit.isDenied('s3:ReplicateTags', target, { key }))
    throw new S3Failure('AccessDenied', {
      message: `The policy of ${target.name} denies s3:ReplicateTags. Remove the Deny, or the object's tags.`,
    });
}

export function checkMayReplicate(
  permit: Permit,
  target: Container,
  action: Action,
  object: AddressedObject,
): void {
  if (permit.may(action, target, object)) return;
  throw new S3Failure('AccessDenied', {
    message: `Replication to ${target.name} requires ${action}. Allow it in that bucket's policy.`,
  });
}

function permitOfOwner({ source, rule, key, clock }: Replicating): Permit {
  const request = backgroundRequest(memberOf(ownerId(source.account)), clock);
  return new Permit({ ...request, bucket: rule.destination.bucket, key });
}
