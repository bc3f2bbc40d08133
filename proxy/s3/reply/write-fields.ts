/** Parses a write's metadata, tags, storage class, lock, ACL and redirect. */
import {
  aclField,
  type Container,
  encodeAcl,
  encodeTags,
  type ObjectFields,
  ownerField,
  privateAcl,
  redirectField,
  tagsField,
} from '#objects';
import { aclOfHeaders, hasAclHeaders } from '../access/acl-document.ts';
import { admitObjectAcl } from '../access/admit-object-acl.ts';
import { areAclsEnabled, rightsOf } from '../access/bucket-rights.ts';
import { ownerId } from '../access/owner-id.ts';
import { lockOfWrite } from '../config/object-lock.ts';
import { parseTagQuery } from '../config/tags.ts';
import type { S3Services } from '../context.ts';
import { parseFields } from '../object-fields.ts';
import type { S3Request } from '../request/request.ts';
import { storageClassFields } from '../storage-class.ts';
import { invalidArgument, S3Failure } from './s3-failure.ts';

export async function fieldsOfWrite(
  request: S3Request,
  container: Container,
  services: S3Services,
): Promise<ObjectFields> {
  return {
    ...parseFields(request.head),
    system: await systemOfWrite(request, container, services),
  };
}

/** The system fields. A copy takes these from its request, not from its source. */
export async function systemOfWrite(
  request: S3Request,
  container: Container,
  services: S3Services,
): Promise<Readonly<Record<string, string>>> {
  const { headers } = request.head;
  const tagging = headers.get('x-amz-tagging');
  const tags = tagging === undefined ? [] : parseTagQuery(tagging);
  const isOwnersAlone = request.caller?.account === container.account && !hasAclHeaders(request);
  return {
    ...storageClassFields(headers.get('x-amz-storage-class'), services.settings),
    ...lockOfWrite(request, container),
    ...(tags.length === 0 ? {} : { [tagsField]: encodeTags(tags) }),
    ...redirectOf(headers.get('x-amz-website-redirect-location')),
    ...(isOwnersAlone ? undefined : await aclOfWrite(request, container, services)),
  };
}

function redirectOf(location: string | undefined): Readonly<Record<string, string>> {
  if (location === undefined) return {};
  if (!/^(\/|https?:\/\/)/.test(location) || location.length > 2048)
    throw invalidArgument(
      'x-amz-website-redirect-location',
      location,
      "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.",
    );
  return { [redirectField]: location };
}

/** Empty for a private object of the bucket's owner. Otherwise the ACL includes the owner. */
async function aclOfWrite(
  request: S3Request,
  container: Container,
  services: S3Services,
): Promise<Readonly<Record<string, string>>> {
  const rights = rightsOf(container);
  const bucketOwner = ownerId(container.account);
  const writer = request.caller === undefined ? bucketOwner : ownerId(request.caller.account);
  const canned = request.head.headers.get('x-amz-acl');
  const isForOwner = canned === 'bucket-owner-full-control';
  const taken = rights.ownership === 'BucketOwnerPreferred' && isForOwner;
  const owner = !areAclsEnabled(rights) || taken ? bucketOwner : writer;
  const acl = await aclOfHeaders(request, services, { owner, bucketOwner });
  if (!areAclsEnabled(rights)) {
    if (acl !== undefined && !(isForOwner || canned === 'private'))
      throw new S3Failure('AccessControlListNotSupported');
    return {};
  }
  if (acl !== undefined) {
    await admitObjectAcl(services, container, acl);
    const plain =
      owner === bucketOwner &&
      acl.grants.length === 1 &&
      acl.grants[0]?.grantee.id === owner &&
      acl.grants[0].permission === 'FULL_CONTROL';
    if (plain) return {};
    return {
      [aclField]: encodeAcl(acl),
      ...(owner === bucketOwner ? {} : { [ownerField]: owner }),
    };
  }
  if (owner === bucketOwner) return {};
  return { [ownerField]: owner, [aclField]: encodeAcl(privateAcl(owner)) };
}
