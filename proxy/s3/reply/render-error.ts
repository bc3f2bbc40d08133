/** Maps any exception, and every failure code of the object service, to an S3 error. */

import { Failure, type FailureKind } from '#common';
import {
  type ClusterFailureCode,
  explainedCodes,
  type ObjectFailureCode,
  sourceFailureCode,
} from '#objects';
import { isReclaimingSpace } from '#quorum';
import { element, errorElements, label, plainDocument } from '../xml/write.ts';
import { errorTable, type S3Code } from './error-table.ts';
import { S3Failure } from './s3-failure.ts';

const ofService: Readonly<Record<ObjectFailureCode | ClusterFailureCode, S3Code>> = {
  'container-missing': 'NoSuchBucket',
  'object-missing': 'NoSuchKey',
  'segment-changed': 'OperationAborted',
  'link-changed': 'OperationAborted',
  'link-too-long': 'OperationAborted',
  'upload-missing': 'NoSuchUpload',
  'version-missing': 'NoSuchVersion',
  'delete-marker': 'MethodNotAllowed',
  'version-locked': 'AccessDenied',
  'container-internal': 'AccessDenied',
  'manifest-not-lockable': 'InvalidRequest',
  'versioning-needed': 'InvalidBucketState',
  'versioning-unwanted': 'InvalidBucketState',
  'replication-refused': 'InvalidRequest',
  'version-contended': 'SlowDown',
  'encryption-key-needed': 'InvalidRequest',
  'encryption-key-unwanted': 'InvalidRequest',
  'encryption-key-wrong': 'InvalidRequest',
  'encryption-key-missing': 'KMS.NotFoundException',
  'container-exists': 'BucketAlreadyOwnedByYou',
  'container-name-taken': 'BucketAlreadyExists',
  'container-not-empty': 'BucketNotEmpty',
  'container-deleting': 'OperationAborted',
  'condition-failed': 'PreconditionFailed',
  'upload-completing': 'OperationAborted',
  'version-taken': 'OperationAborted',
  'body-too-short': 'IncompleteBody',
  'body-too-long': 'IncompleteBody',
  'quota-exceeded': 'QuotaExceeded',
  'body-too-large': 'EntityTooLarge',
  'body-timeout': 'RequestTimeout',
  'body-aborted': 'IncompleteBody',
  'md5-mismatch': 'BadDigest',
  'name-invalid': 'InvalidURI',
  'metadata-too-large': 'MetadataTooLarge',
  'part-number-invalid': 'InvalidArgument',
  'policy-unavailable': 'InvalidArgument',
  'part-missing': 'InvalidPart',
  'part-order': 'InvalidPartOrder',
  'part-too-small': 'EntityTooSmall',
  'too-many-parts': 'InvalidRequest',
  'row-malformed': 'InternalError',
  'service-closed': 'ServiceUnavailable',
  'no-quorum': 'SlowDown',
  'update-contended': 'SlowDown',
  'row-too-large': 'MetadataTooLarge',
  'blob-missing': 'InternalError',
  'blob-corrupt': 'InternalError',
  fenced: 'InternalError',
  'too-many-waiting': 'SlowDown',
  'device-full': 'XMinioStorageFull',
};

/** The fallback by failure kind, for internal codes such as those of disks and sockets. */
const ofKind: Readonly<Record<FailureKind, S3Code>> = {
  invalid: 'InvalidRequest',
  denied: 'AccessDenied',
  missing: 'NoSuchKey',
  conflict: 'OperationAborted',
  busy: 'SlowDown',
  unreachable: 'ServiceUnavailable',
  corrupt: 'InternalError',
  closed: 'ServiceUnavailable',
  bug: 'InternalError',
};

export interface RenderedError {
  readonly code: S3Code;
  readonly status: number;
  readonly message: string;
  readonly details: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
}

function isServiceCode(code: string): code is ObjectFailureCode | ClusterFailureCode {
  return Object.hasOwn(ofService, code);
}

/** Sent with every 503. */
export const retryLater = { 'retry-after': '1' };

/** Messages of lower layers are only logged. */
export function renderedError(thrown: unknown): RenderedError {
  if (thrown instanceof S3Failure) {
    const { s3Code: code, message, details, headers } = thrown;
    return { code, status: errorTable[code].status, message, details, headers };
  }
  const code = codeOf(thrown);
  const { status } = errorTable[code];
  const headers = status === 503 ? retryLater : {};
  const message = ownMessageOf(thrown) ?? errorTable[code].message;
  return { code, status, message, details: detailsOf(thrown), headers };
}

function ownMessageOf(thrown: unknown): string | undefined {
  if (!(thrown instanceof Failure)) return undefined;
  // Other messages about a source name its address or its files.
  if (thrown.code === sourceFailureCode)
    return thrown.facts.isOutOfOrder
      ? `${thrown.sentence}.`
      : 'The bucket is being imported, and its source cannot serve this request. The operator sees the cause in `pileus bucket import status`.';
  if (explainedCodes.includes(thrown.code)) return `${thrown.message}.`;
  return thrown.code === 'version-locked'
    ? 'Access Denied because object protected by object lock.'
    : undefined;
}

/** The failure details that are safe to include in an error document. */
const shownDetails: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'upload-missing': { upload: 'UploadId' },
  'part-missing': { number: 'PartNumber', etag: 'ETag' },
  'part-too-small': {
    size: 'ProposedSize',
    min: 'MinSizeAllowed',
    number: 'PartNumber',
    etag: 'ETag',
  },
  'quota-exceeded': { bucket: 'BucketName', of: 'QuotaUnit', limit: 'QuotaLimit' },
  'md5-mismatch': { expected: 'ExpectedDigest', got: 'CalculatedDigest' },
};

function detailsOf(thrown: unknown): Record<string, string> {
  const shown = thrown instanceof Failure ? shownDetails[thrown.code] : undefined;
  if (shown === undefined || !(thrown instanceof Failure)) return {};
  const details: Record<string, string> = {};
  for (const [fact, name] of Object.entries(shown)) {
    const value = thrown.facts[fact];
    if (value !== undefined) details[name] = String(value);
  }
  return details;
}

function codeOf(thrown: unknown): S3Code {
  if (!(thrown instanceof Failure)) return 'InternalError';
  // SDKs retry a 503, and give up at a 507.
  if (isReclaimingSpace(thrown)) return 'SlowDown';
  return isServiceCode(thrown.code) ? ofService[thrown.code] : ofKind[thrown.kind];
}

export interface S3ErrorContext {
  readonly resource: string;
  readonly requestId: string;
  readonly hostId: string;
}

export function errorDocument(error: RenderedError, context: S3ErrorContext): string {
  const details = Object.entries(error.details).map(([name, value]) => label(name, value));
  const inner =
    errorElements(error.code, error.message) +
    details.join('') +
    element('Resource', context.resource) +
    element('RequestId', context.requestId) +
    element('HostId', context.hostId);
  return plainDocument('Error', inner);
}
