/** Parses ACLs from canned names, grant headers and XML, and renders them. */

import {
  type Acl,
  type Grant,
  type Grantee,
  type GroupName,
  isGroup,
  type Permission,
  permissions,
} from '#objects';
import { readDocument } from '../body/read-document.ts';
import type { S3Services } from '../context.ts';
import { renderOwner } from '../reply/owner-element.ts';
import { invalidArgument, invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import type { S3Request } from '../request/request.ts';
import { xmlSchemas } from '../xml/documents.ts';
import { parseXml, type XmlNode } from '../xml/parse.ts';
import { malformedXml } from '../xml/schema.ts';
import { element, s3Document, wrap } from '../xml/write.ts';
import { cannedAcl, groupUris } from './acl.ts';

const grantsMax = 100;

export interface AclOwners {
  readonly owner: string;
  readonly bucketOwner: string;
}

export function hasAclHeaders({ head }: S3Request): boolean {
  return aclHeaders.some((header) => head.headers.has(header));
}

/** Undefined if the request has no ACL header. */
export async function aclOfHeaders(
  request: S3Request,
  services: S3Services,
  { owner, bucketOwner }: AclOwners,
): Promise<Acl | undefined> {
  const name = request.head.headers.get('x-amz-acl');
  const granted = await grantHeaders(request, services);
  if (name !== undefined && granted.length > 0)
    throw invalidRequest('Specifying both Canned ACLs and Header Grants is not allowed');
  if (granted.length > 0) return { owner, grants: granted };
  if (name === undefined) return undefined;
  const acl = cannedAcl(name, owner, bucketOwner);
  if (acl === undefined) throw invalidArgument('x-amz-acl', name, 'Invalid canned ACL');
  return acl;
}

const headerNames: Readonly<Record<string, Permission>> = {
  'x-amz-grant-full-control': 'FULL_CONTROL',
  'x-amz-grant-read': 'READ',
  'x-amz-grant-write': 'WRITE',
  'x-amz-grant-read-acp': 'READ_ACP',
  'x-amz-grant-write-acp': 'WRITE_ACP',
};

const grantingHeaders = Object.entries(headerNames);
const aclHeaders = ['x-amz-acl', ...Object.keys(headerNames)];

async function grantHeaders(request: S3Request, services: S3Services): Promise<readonly Grant[]> {
  const grants: Grant[] = [];
  for (const [header, permission] of grantingHeaders) {
    const value = request.head.headers.get(header);
    if (value === undefined) continue;
    for (const grantee of value.split(',')) {
      const match = /^\s*(id|uri|emailAddress)\s*=\s*"?([^"]*)"?\s*$/i.exec(grantee);
      if (match === null || grants.length >= grantsMax)
        throw invalidArgument(header, value, 'Argument format not recognized');
      const [, kind = '', who = ''] = match;
      grants.push({ grantee: await granteeOf(kind.toLowerCase(), who, services), permission });
    }
  }
  return grants;
}

async function granteeOf(kind: string, who: string, services: S3Services): Promise<Grantee> {
  if (kind === 'uri') return { group: groupOf(who) };
  // Refused as at Amazon: such a grant would reveal which project an address belongs to.
  if (kind !== 'id')
    throw new S3Failure('MethodNotAllowed', {
      message:
        'Grants by email address are not supported. Specify the canonical user ID, which is the project ID.',
    });
  const owner = await services.findOwner({ id: who });
  if (owner !== undefined) return { id: owner.id };
  throw invalidArgument('CanonicalUser/ID', who, 'Invalid id');
}

function groupOf(uri: string): GroupName {
  const group = Object.entries(groupUris).find(([, known]) => known === uri)?.[0];
  if (group !== undefined && isGroup(group)) return group;
  throw invalidArgument('Group/URI', uri, 'Invalid group uri');
}

/** PutBucketAcl and PutObjectAcl: headers, or a document that names its owner. */
export async function aclOfRequest(
  request: S3Request,
  services: S3Services,
  owners: AclOwners,
): Promise<Acl> {
  const ofHeaders = await aclOfHeaders(request, services, owners);
  const document = await readDocument(request, services.settings.documentBytesMax);
  if (ofHeaders !== undefined) {
    if (document.length > 0) throw new S3Failure('UnexpectedContent');
    return ofHeaders;
  }
  if (document.length === 0)
    throw new S3Failure('MissingSecurityHeader', {
      message: 'Your request was missing a required header',
      details: { MissingHeaderName: 'x-amz-acl' },
    });
  const root = parseXml(document, xmlSchemas.acl);
  return await parseAcl(root, services, owners);
}

async function parseAcl(root: XmlNode, services: S3Services, owners: AclOwners): Promise<Acl> {
  const owner = root.child('Owner')?.childText('ID');
  if (owner !== undefined && owner !== owners.owner) throw new S3Failure('AccessDenied');
  const nodes = root.child('AccessControlList')?.children('Grant') ?? [];
  if (nodes.length > grantsMax) throw malformedAcl(`an ACL can have at most ${grantsMax} grants`);
  const grants: Grant[] = [];
  for (const node of nodes) grants.push(await parseGrant(node, services));
  return { owner: owners.owner, grants };
}

async function parseGrant(node: XmlNode, services: S3Services): Promise<Grant> {
  const permission = permissions.find((name) => name === node.childText('Permission')?.trim());
  if (permission === undefined)
    throw malformedAcl(`Permission must be ${permissions.join(' or ')}`);
  const [id, uri, email] = ['ID', 'URI', 'EmailAddress'].map((name) =>
    node.child('Grantee')?.childText(name)?.trim(),
  );
  if (id && uri) throw malformedAcl('a Grantee must have either ID or URI, not both');
  if (id !== undefined) return { grantee: await granteeOf('id', id, services), permission };
  if (uri !== undefined) return { grantee: await granteeOf('uri', uri, services), permission };
  if (email !== undefined)
    return { grantee: await granteeOf('email', email, services), permission };
  throw malformedAcl('a Grantee must have an ID or a URI');
}

const malformedAcl = (cause: string) => malformedXml(cause, 'MalformedACLError');

const instance = 'xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"';

export async function renderAcl(acl: Acl, services: S3Services): Promise<string> {
  let grants = '';
  for (const { grantee, permission } of acl.grants) {
    const inner =
      grantee.id === undefined
        ? `<Grantee ${instance} xsi:type="Group">${element('URI', groupUris[grantee.group])}</Grantee>`
        : `<Grantee ${instance} xsi:type="CanonicalUser">${await renderOwner(grantee.id, services)}</Grantee>`;
    grants += wrap('Grant', inner + element('Permission', permission));
  }
  const owner = wrap('Owner', await renderOwner(acl.owner, services));
  return s3Document('AccessControlPolicy', owner + wrap('AccessControlList', grants));
}
