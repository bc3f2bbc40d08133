/** The audit records of S3, IAM and STS requests. Reads and writes of objects have no record. */
import { type AuditRecord, inWords } from '#common/audit/audit-record';
import type { Identity } from '../authenticator.ts';
import type { Exchange } from '../exchange.ts';
import { ownerId } from './access/owner-id.ts';
import { findDeclaration } from './iam/dispatch/declarations.ts';
import { serviceOfAction } from './iam/query-api.ts';
import { S3Failure } from './reply/s3-failure.ts';
import type { S3Address } from './request/address.ts';
import { findRoute, levelOf } from './request/find-route.ts';
import { parseQuery } from './request/query.ts';
import type { RequestTrace, S3Reply, S3Request } from './request/request.ts';
import { readHead } from './request/request-head.ts';

/** Every other operation that is not a GET or HEAD is recorded, so a new operation is too. */
const objectWrites: ReadonlySet<string> = new Set([
  ...['PutObject', 'CopyObject', 'PostObject', 'DeleteObject', 'DeleteObjects', 'RestoreObject'],
  ...['CreateMultipartUpload', 'UploadPart', 'UploadPartCopy', 'CompleteMultipartUpload'],
  ...['AbortMultipartUpload', 'PutObjectTagging', 'DeleteObjectTagging', 'RenameObject'],
  ...['PutObjectAnnotation', 'DeleteObjectAnnotation', 'SelectObjectContent'],
]);

const bypassHeader = 'x-amz-bypass-governance-retention';

/** Runs for every request, and so reads only what is at hand. */
export function mayBeAudited({ method, headers }: Exchange, operation: string): boolean {
  if (method === 'GET' || method === 'HEAD' || method === 'OPTIONS') return false;
  return !objectWrites.has(operation) || (method !== 'PUT' && bypassesGovernance(headers));
}

const bypassesGovernance = (headers: Exchange['headers']): boolean =>
  String(headers[bypassHeader]).toLowerCase() === 'true';

export interface Answered {
  readonly exchange: Exchange;
  readonly trace: RequestTrace;
  /** Absent for a malformed path, and for a website. */
  readonly address?: S3Address;
  readonly isControl?: true;
  /** Absent if the request was refused before it was authenticated. */
  readonly request?: S3Request;
  readonly reply: S3Reply;
  readonly requestId: string;
  readonly atUs: number;
}

export interface Entry {
  readonly record: AuditRecord;
  readonly isRoutine: boolean;
}

type Subject = Pick<AuditRecord, 'service' | 'resourceType' | 'resourceName' | 'details'> & {
  readonly operation: string;
};

/** Undefined for a request that could change no access or configuration. */
export function auditEntryOf(answered: Answered): Entry | undefined {
  const { exchange, trace, request, reply, requestId, atUs } = answered;
  if (answered.address === undefined) return undefined;
  const name = trace.operation === 'unknown' ? intendedBy(answered) : trace.operation;
  if (name === undefined || trace.isUnchanged || !mayBeAudited(exchange, name)) return undefined;
  const subject =
    name === 'QueryApi' ? ofQuery(answered) : (ofAdmin(trace) ?? ofBucket(answered, name));
  if (subject === undefined) return undefined;
  const { operation, ...rest } = subject;
  const { failure } = exchange;
  // An unknown key may be a secret in the wrong field.
  const isKnownKey = failure instanceof S3Failure && failure.s3Code === 'SignatureDoesNotMatch';
  const details = defined({
    ...subject.details,
    ...trace.details,
    signed_with: isKnownKey ? failure.details.AWSAccessKeyId : request?.caller?.accessKey,
    error: reply.status < 400 ? undefined : (trace.details?.error ?? textIn(reply, 'Code')),
  });
  const record = {
    ...rest,
    ...actorOf(request?.caller?.identity),
    atUs,
    action: `${subject.service}:${operation}`,
    description: inWords(operation),
    method: exchange.method,
    path: exchange.url.split('?', 1)[0] ?? '',
    status: reply.status,
    details,
    from: exchange.peer?.remoteAddress ?? '',
    requestId,
  };
  // Backup programs extend the retention of every object that they keep.
  const isRoutine = operation === 'PutObjectRetention' && !bypassesGovernance(exchange.headers);
  return { record, isRoutine };
}

/** The operation of a request that was refused before its route was looked up. */
function intendedBy({ exchange, address, isControl }: Answered): string | undefined {
  if (address === undefined) return undefined;
  if (isControl) return exchange.method === 'DELETE' ? 'UntagResource' : 'TagResource';
  // Both have been parsed once, so neither fails.
  const head = readHead(exchange.method, exchange.url, exchange.rawHeaders);
  return findRoute(head, levelOf(address), parseQuery(head.query))?.operation;
}

export function actorOf(identity: Identity | undefined) {
  const role = identity?.roleArn?.split('/').at(-1);
  return {
    userId: identity?.userId,
    userName: role === undefined ? identity?.userName : `${role}/${identity?.userName}`,
    projectId: identity?.projectId,
    projectName: identity?.projectName,
  };
}

function ofAdmin({ operation, resource }: RequestTrace): Subject | undefined {
  const service = resource?.resourceType === 'bucket' ? 's3' : 'iam';
  return resource && { service, operation, ...resource };
}

/** Headers whose values are recorded. */
const shownHeaders =
  /^x-amz-(acl|grant-.*|object-ownership|bucket-object-lock-enabled|bypass-governance-retention)$/;

function ofBucket({ exchange, trace, address, request }: Answered, operation: string): Subject {
  const { bucket = '', key = '' } = address ?? {};
  const owner = trace.container && ownerId(trace.container.account);
  const headers = Object.entries(exchange.headers).filter(([name]) => shownHeaders.test(name));
  return {
    service: 's3',
    operation,
    resourceType: key === '' ? 'bucket' : 'object',
    resourceName: key === '' ? bucket : `${bucket}/${key}`,
    details: defined({
      ...Object.fromEntries(headers.map(([name, value]) => [name, String(value)])),
      version: request?.query.get('versionId'),
      owner: owner === request?.caller?.identity.projectId ? undefined : owner,
    }),
  };
}

/** Parameters whose values are recorded. `ExternalId` and `TokenCode` are secrets. */
const shownParameters =
  /^((New)?(User|Group|Role|Policy)Name|(New)?Path|PolicyArn|VersionId|AccessKeyId|Status|SetAsDefault|RoleSessionName|DurationSeconds)$/;

function ofQuery({ trace, reply }: Answered): Subject | undefined {
  const form = new URLSearchParams(trace.form?.toString());
  const operation = form.get('Action') ?? '';
  const service = serviceOfAction(operation);
  const isRead = /^(Get|List)/.test(operation) && operation !== 'GetSessionToken';
  if (service === undefined || isRead) return undefined;
  const kind = findDeclaration(operation)?.on;
  const main = [`${kind}Name`, 'RoleArn', 'PolicyArn'].find((name) => form.has(name));
  const others = [...new Set(form.keys())].filter(
    (name) => name !== main && shownParameters.test(name),
  );
  return {
    service,
    operation,
    resourceType: kind?.toLowerCase() ?? (main === 'RoleArn' ? 'role' : 'session'),
    resourceName: (main && form.get(main)) ?? textIn(reply, 'UserName'),
    details: defined({
      ...Object.fromEntries(others.map((name) => [name, form.get(name) ?? ''])),
      created_key: textIn(reply, 'AccessKeyId'),
    }),
  };
}

function textIn({ body }: S3Reply, name: string): string | undefined {
  if (typeof body !== 'string' && !Buffer.isBuffer(body)) return undefined;
  return new RegExp(`<${name}>([^<]*)<`).exec(body.toString())?.[1];
}

function defined(values: Record<string, string | undefined>): Record<string, string> {
  const pairs = Object.entries(values).flatMap(([name, value]) => (value ? [[name, value]] : []));
  return Object.fromEntries(pairs);
}
