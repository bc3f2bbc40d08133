/** A bucket's access settings, parsed once per container row. */
import { isFailure } from '#common';
import {
  type Acl,
  aclField,
  type Container,
  decodeAcl,
  type Fields,
  type ObjectInfo,
  type ObjectService,
  publicAccessField,
} from '#objects';
import { ownerId } from './owner-id.ts';
import { parsePolicy } from './policy-document.ts';
import type { Statement } from './policy-types.ts';
import { isPublicPolicy } from './public-policy.ts';

export const policyField = 's3-policy';
/** Set if the owner confirmed that the policy may lock them out. */
export const policyConfirmedField = 's3-policy-confirmed';
export const ownershipField = 's3-ownership';

export interface PublicAccessBlock {
  readonly blockPublicAcls: boolean;
  readonly ignorePublicAcls: boolean;
  readonly blockPublicPolicy: boolean;
  readonly restrictPublicBuckets: boolean;
}

export const ownerships = ['BucketOwnerEnforced', 'BucketOwnerPreferred', 'ObjectWriter'] as const;
export type Ownership = (typeof ownerships)[number];

export interface BucketRights {
  readonly policy: readonly Statement[];
  readonly isPolicyPublic: boolean;
  readonly isPolicyConfirmed: boolean;
  /** Whether the policy has conditions on the tags of stored objects. */
  readonly readsTags: boolean;
  readonly acl: Acl;
  readonly publicAccess: PublicAccessBlock;
  /** Undefined if not configured: ACLs are enabled, and the writer owns the object. */
  readonly ownership: Ownership | undefined;
}

const known = new WeakMap<Container, BucketRights>();

export function rightsOf(container: Container): BucketRights {
  return known.getOrInsertComputed(container, () => parseRights(container));
}

/** The bucket as it would be with only some statements of its policy. */
export function withStatements(container: Container, keeps: (statement: Statement) => boolean) {
  const rights = rightsOf(container);
  const copy: Container = { ...container };
  known.set(copy, { ...rights, policy: rights.policy.filter(keeps) });
  return copy;
}

function parseRights(container: Container): BucketRights {
  const { system, name } = container;
  const text = system[policyField];
  const policy = text === undefined ? [] : parsePolicy(text, { bucket: name });
  return {
    policy,
    isPolicyPublic: isPublicPolicy(policy),
    isPolicyConfirmed: system[policyConfirmedField] !== undefined,
    readsTags: policy.some(({ conditions }) =>
      conditions.some(({ key }) => key.startsWith('s3:existingobjecttag/')),
    ),
    acl: decodeAcl(system[aclField], ownerId(container.account)),
    publicAccess: publicAccessOf(system),
    ownership: ownerships.find((name) => name === system[ownershipField]),
  };
}

export function publicAccessOf(system: Fields): PublicAccessBlock {
  const block = (system[publicAccessField] ?? '').split(',');
  return {
    blockPublicAcls: block.includes('BlockPublicAcls'),
    ignorePublicAcls: block.includes('IgnorePublicAcls'),
    blockPublicPolicy: block.includes('BlockPublicPolicy'),
    restrictPublicBuckets: block.includes('RestrictPublicBuckets'),
  };
}

export function areAclsEnabled({ ownership }: BucketRights): boolean {
  return ownership !== 'BucketOwnerEnforced';
}

/** An object that is read through a symlink or a manifest, if the bucket policy needs its tags. */
export async function findForPolicy(
  { objects }: Pick<ObjectService, 'objects'>,
  container: Container,
  name: string,
): Promise<ObjectInfo | undefined> {
  if (!rightsOf(container).readsTags) return undefined;
  return await objects.head({ container, name }).catch((error: unknown) => {
    if (isFailure(error, 'missing') || isFailure(error, 'invalid')) return undefined;
    throw error;
  });
}
