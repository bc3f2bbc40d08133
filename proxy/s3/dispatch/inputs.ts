/** The headers and parameters that several routes share, each with the action that it needs. */
import { versioningOf } from '#objects';
import type { Action } from '../../access/action-table.ts';
import { ownerId } from '../access/owner-id.ts';
import { replicaHeader } from '../replication/incoming-replica.ts';
import { enabledRules } from '../replication/selection.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { type Guard, type Inputs, plain, type Secondary, type Situation } from './declaration.ts';

export const body = plain(
  ...['content-length', 'transfer-encoding', 'content-md5', 'x-amz-decoded-content-length'],
  ...['x-amz-checksum-*', 'x-amz-sdk-checksum-algorithm', 'x-amz-trailer'],
);

export const customerKey = plain(
  ...['algorithm', 'key', 'key-md5'].map((end) => `x-amz-server-side-encryption-customer-${end}`),
);

export const writeConditions = plain('if-match', 'if-none-match');

export const readConditions = plain(
  ...['if-match', 'if-none-match', 'if-modified-since', 'if-unmodified-since'],
);

const grantNames = ['full-control', 'read', 'write', 'read-acp', 'write-acp'].map(
  (permission) => `x-amz-grant-${permission}`,
);

/** Where setting the ACL is the route's own action. */
export const aclDocument = plain('x-amz-acl', ...grantNames);

/** Many clients send one of these ACLs with every upload. */
const unshared = /^(private|aws-exec-read|bucket-owner-(read|full-control))$/;

export const cannedAcl = (action: Action): Guard => ({
  actions: [action],
  when: { text: 'if it grants anything to others', holds: (name) => !unshared.test(name) },
});

function grantsToOthers(grantees: string, { caller, container }: Situation): boolean {
  const own = [caller, container].flatMap((one) => (one ? [ownerId(one.account)] : []));
  const idOf = (grantee: string) => /^\s*id\s*=\s*"?([^"]*)"?\s*$/i.exec(grantee)?.[1];
  return grantees.split(',').some((grantee) => !own.some((id) => id === idOf(grantee)));
}

/** The ACL of a new bucket or object. */
export function newAcl(action: Action): Inputs {
  const grant: Guard = {
    actions: [action],
    when: { text: 'if it grants anything to others', holds: grantsToOthers },
  };
  const grants = Object.fromEntries(grantNames.map((name) => [name, grant]));
  return { 'x-amz-acl': cannedAcl(action), ...grants };
}

export const newTags: Guard = {
  actions: ['s3:PutObjectTagging'],
  when: { text: 'unless it is empty', holds: (tags) => tags !== '' },
};

export const isTrue: NonNullable<Guard['when']> = {
  text: 'if it is `true`',
  holds: (value) => value.toLowerCase() === 'true',
};

/** What a write can say about its object. */
export const newObject: Inputs = {
  ...plain('content-type', 'content-encoding', 'content-language', 'content-disposition'),
  ...plain('cache-control', 'expires', 'x-amz-meta-*', 'x-amz-storage-class'),
  ...plain('x-amz-website-redirect-location', 'x-amz-server-side-encryption'),
  ...plain('x-amz-server-side-encryption-aws-kms-key-id'),
  ...customerKey,
  ...newAcl('s3:PutObjectAcl'),
  'x-amz-tagging': newTags,
  'x-amz-object-lock-mode': { actions: ['s3:PutObjectRetention'] },
  'x-amz-object-lock-retain-until-date': { actions: ['s3:PutObjectRetention'] },
  'x-amz-object-lock-legal-hold': { actions: ['s3:PutObjectLegalHold'] },
};

/** Without the action, the request works on versions that are not under retention. */
export const bypass: Inputs = {
  'x-amz-bypass-governance-retention': {
    actions: ['s3:BypassGovernanceRetention'],
    when: isTrue,
    otherwise: () => 'ignore',
  },
};

/** The marks of another cloud's replication, whose writes are not replicated again. */
export function replicaMarks(action: Action): Inputs {
  const isNewVersion = ({ container, versionId }: Situation) =>
    container !== undefined && versioningOf(container) === 'enabled' && versionId === undefined;
  const mark = (text: string, isMark: (value: string) => boolean): Guard => ({
    actions: [action],
    when: { text, holds: (value, situation) => isMark(value) && isNewVersion(situation) },
    // A key that may only write keeps working where its writes cannot be sent back.
    otherwise: ({ container }) =>
      container === undefined || enabledRules(container).length === 0
        ? 'ignore'
        : new S3Failure('AccessDenied', {
            message: `${container.name} has replication rules of its own, so writing replicas to it requires ${action}. Allow it for this access key.`,
          }),
  });
  return {
    [replicaHeader]: mark('in a versioned bucket', () => true),
    'x-amz-replication-status': mark(
      'if it is `REPLICA`, in a versioned bucket',
      (value) => value === 'REPLICA',
    ),
  };
}

export const missingKey: Secondary = {
  actions: ['s3:ListBucket'],
  on: 'the bucket, to get 404 for a missing key',
};

export const segments: Secondary = {
  actions: ['s3:GetObject'],
  on: "a Swift symlink's target, and each segment of a large object",
};
