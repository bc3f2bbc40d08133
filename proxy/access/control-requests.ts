/** Authorizes the control API's requests for a bucket, as S3's dispatcher would. */
import { Failure } from '#common';
import type { BucketPath } from '../admin/bucket-admin.ts';
import { backgroundRequest } from '../s3/access/delegation.ts';
import { Permit } from '../s3/dispatch/permit.ts';
import type { Action } from './action-table.ts';
import { s3AccessRules } from './caller.ts';
import type { AccessParts } from './explain/bucket-access.ts';

/** The client's real request, as far as the conditions of policies can see it. */
export interface Requester {
  readonly token: string;
  readonly address: string;
  readonly isSecure: boolean;
  readonly headers: Readonly<Record<string, string>>;
}

interface Declaration {
  readonly actions: readonly Action[];
  /** Needed for every key under the prefix. */
  readonly onObjects?: readonly Action[];
  /** What the work does to objects. A Deny for any key under the prefix refuses the request. */
  readonly unlessDenied?: readonly Action[];
}

/**
 * A restore writes any key, so it is only for callers who could change the policy to allow that.
 */
const restoring = [
  's3:ListBucketVersions',
  's3:PutBucketPolicy',
  's3:PutBucketVersioning',
] as const;
const copying = [
  's3:GetObjectVersion',
  's3:PutObject',
  's3:PutObjectAcl',
  's3:PutObjectTagging',
] as const;

const opening = ['s3:PutBucketAcl', 's3:PutBucketPublicAccessBlock'] as const;

const reading = ['s3:GetObject', 's3:GetObjectVersion'] as const;

const declarations = {
  // How well an object compresses reveals something of its content.
  'show-saving': { actions: [], onObjects: reading, unlessDenied: reading },
  'list-versions': { actions: ['s3:ListBucketVersions'] },
  // The list shows what the bucket policy and the project's IAM policies say.
  'list-access': { actions: ['s3:GetBucketPolicy', 'iam:ListUsers'] },
  undelete: { actions: restoring, unlessDenied: copying },
  revert: { actions: restoring, unlessDenied: [...copying, 's3:DeleteObject'] },
  'cancel-restore': { actions: restoring },
  'show-public': { actions: ['s3:GetBucketPolicyStatus'] },
  'set-public': { actions: opening },
  publish: { actions: [...opening, 's3:PutBucketWebsite'] },
  unpublish: { actions: [...opening, 's3:DeleteBucketWebsite'] },
  'allow-v2-links': { actions: opening },
  share: { actions: ['swift:PutSigningKey'] },
  'end-links': { actions: ['s3:PutBucketAcl'] },
} satisfies Record<string, Declaration>;

export type ControlOperation = keyof typeof declarations;

export function controlAuthorizer({
  objects,
  authenticator,
  settings,
  clock,
}: Pick<AccessParts, 'objects' | 'authenticator' | 'settings' | 'clock'>) {
  return async (
    { token, address, isSecure, headers }: Requester,
    operation: ControlOperation,
    { account, container: name, prefix }: BucketPath & { readonly prefix: string },
  ): Promise<void> => {
    const { actions, onObjects = [], unlessDenied = [] }: Declaration = declarations[operation];
    const bucket = await objects.containers.open(account, name);
    const request = backgroundRequest(await authenticator.validateToken(token), clock);
    const permit = new Permit(request).with({
      head: { ...request.head, headers: new Map(Object.entries(headers)) },
      query: new Map([['prefix', prefix]]),
      clientIp: address,
      secure: isSecure,
      rules: s3AccessRules(settings),
    });
    const isOwn = request.caller?.account === account;
    const lacking =
      actions.find(
        (one) => !isOwn || !permit.may(one, one.startsWith('s3:') ? bucket : undefined),
      ) ?? onObjects.find((one) => !permit.may(one, bucket, { key: prefix, isPrefix: true }));
    if (lacking !== undefined)
      throw refused(
        `This needs the permission ${lacking} for bucket ${name}. Ask a member of its project`,
      );
    const denied = unlessDenied.find((one) =>
      permit.isDenied(one, bucket, { key: prefix, isPrefix: true }),
    );
    if (denied !== undefined)
      throw refused(
        `A policy denies ${denied} on objects of bucket ${name} that this restore could change. Choose a prefix that excludes them, change the policy, or ask the operator`,
      );
  };
}

const refused = (message: string) => new Failure('denied', 'access-list-denied', message);
