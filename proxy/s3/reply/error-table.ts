/** The status, message and failure kind of every S3 error. */
import type { FailureKind } from '#common';

interface ErrorEntry {
  readonly status: number;
  readonly kind: FailureKind;
  readonly message: string;
}

const entry = (status: number, kind: FailureKind, message: string): ErrorEntry => ({
  status,
  kind,
  message,
});
const invalid = (message: string): ErrorEntry => entry(400, 'invalid', message);
const missing = (message: string): ErrorEntry => entry(404, 'missing', message);
const conflict = (message: string): ErrorEntry => entry(409, 'conflict', message);

/** From the S3 API reference: clients compare the codes, and users search for the messages. */
export const errorTable = {
  AccessControlListNotSupported: invalid('The bucket does not allow ACLs'),
  AccessForbidden: entry(403, 'denied', 'CORSResponse: This CORS request is not allowed.'),
  ExpiredToken: entry(400, 'denied', 'The provided token has expired.'),
  IllegalVersioningConfigurationException: invalid('The Versioning element must be specified'),
  InvalidBucketAclWithObjectOwnership: invalid(
    "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
  ),
  InvalidConfigurationId: invalid(
    'The configuration ID is missing or invalid. The id parameter must match the Id in the document.',
  ),
  InvalidS3DestinationBucket: invalid(
    'The destination bucket does not exist or belongs to another project. Choose one of your own buckets.',
  ),
  InvalidBucketState: conflict('The request is not valid with the current state of the bucket.'),
  InvalidEncryptionAlgorithmError: invalid(
    'The encryption request that you specified is not valid. The valid value is AES256.',
  ),
  InvalidObjectState: entry(
    403,
    'denied',
    "The operation is not valid for the object's storage class",
  ),
  InvalidPolicyDocument: invalid(
    'The content of the form does not meet the conditions specified in the policy document.',
  ),
  InvalidRetentionPeriod: invalid(
    'The default retention period is invalid. Specify a positive number of days or years.',
  ),
  InvalidTag: invalid('The tag provided was not a valid tag.'),
  InvalidTargetBucketForLogging: invalid(
    'The target bucket for logging does not exist or is not owned by you.',
  ),
  InvalidToken: entry(400, 'denied', 'The provided token is malformed or otherwise not valid.'),
  'KMS.NotFoundException': entry(400, 'missing', 'The KMS key does not exist. Check the key ID.'),
  MalformedACLError: invalid(
    'The XML you provided was not well-formed or did not validate against our published schema',
  ),
  MalformedPOSTRequest: invalid(
    'The body of your POST request is not well-formed multipart/form-data.',
  ),
  MalformedPolicy: invalid('Your policy contains a principal or a statement that is not valid.'),
  MaxPostPreDataLengthExceededError: invalid(
    'Your POST request fields preceding the upload file were too large.',
  ),
  MissingSecurityHeader: invalid('Your request is missing a required header.'),
  NoSuchBucketPolicy: missing('The bucket policy does not exist'),
  NoSuchCORSConfiguration: missing('The CORS configuration does not exist'),
  NoSuchConfiguration: missing('The specified configuration does not exist.'),
  NoSuchLifecycleConfiguration: missing('The lifecycle configuration does not exist'),
  NoSuchObjectLockConfiguration: missing(
    'The specified object does not have a ObjectLock configuration',
  ),
  NoSuchPublicAccessBlockConfiguration: missing(
    'The public access block configuration was not found',
  ),
  NoSuchTagSet: missing('The TagSet does not exist'),
  NoSuchWebsiteConfiguration: missing('The specified bucket does not have a website configuration'),
  ObjectLockConfigurationNotFoundError: missing(
    'Object Lock configuration does not exist for this bucket',
  ),
  OwnershipControlsNotFoundError: missing('The bucket ownership controls were not found'),
  PolicyTooLarge: invalid('The policy exceeds the maximum size. Shorten it.'),
  QuotaExceeded: entry(
    403,
    'denied',
    'The request would exceed the quota of the bucket or the project. Delete objects, noncurrent versions or incomplete multipart uploads, or ask for a higher quota.',
  ),
  ReplicationConfigurationNotFoundError: missing('The replication configuration was not found'),
  ServerSideEncryptionConfigurationNotFoundError: missing(
    'The server side encryption configuration was not found',
  ),
  TooManyConfigurations: invalid(
    'You are attempting to create a new configuration but have already reached the limit.',
  ),
  UnexpectedContent: invalid('This request does not support content'),
  UserKeyMustBeSpecified: invalid(
    'The bucket POST must contain the specified field name. If it is specified, please check the order of the fields.',
  ),
  AccessDenied: entry(403, 'denied', 'Access Denied'),
  AuthorizationHeaderMalformed: invalid('The authorization header that you provided is not valid.'),
  AuthorizationQueryParametersError: invalid(
    'The authorization query parameters that you provided are not valid.',
  ),
  BadDigest: invalid('The Content-MD5 you specified did not match what we received.'),
  BadRequest: invalid('Bad Request'),
  BucketAlreadyExists: conflict(
    'The requested bucket name is not available. The bucket namespace is shared by all users of the system. Please select a different name and try again.',
  ),
  BucketAlreadyOwnedByYou: conflict(
    'Your previous request to create the named bucket succeeded and you already own it.',
  ),
  BucketNotEmpty: conflict('The bucket you tried to delete is not empty'),
  EntityTooLarge: invalid('Your proposed upload exceeds the maximum allowed size'),
  EntityTooSmall: invalid('Your proposed upload is smaller than the minimum allowed size'),
  IllegalLocationConstraintException: invalid(
    'The unspecified location constraint is incompatible for the region specific endpoint this request was sent to.',
  ),
  IncompleteBody: invalid(
    'You did not provide the number of bytes specified by the Content-Length HTTP header',
  ),
  InternalError: entry(500, 'bug', 'We encountered an internal error. Please try again.'),
  InvalidAccessKeyId: entry(
    403,
    'denied',
    'The AWS Access Key Id you provided does not exist in our records.',
  ),
  InvalidArgument: invalid('Invalid Argument'),
  InvalidBucketName: invalid('The specified bucket is not valid.'),
  InvalidChunkSizeError: entry(
    403,
    'invalid',
    'The aws-chunked body has an invalid chunk. Check the chunk sizes.',
  ),
  InvalidDigest: invalid('The Content-MD5 you specified was invalid.'),
  InvalidLocationConstraint: invalid('The specified location-constraint is not valid'),
  InvalidPart: invalid(
    "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.",
  ),
  InvalidPartNumber: entry(416, 'invalid', 'The requested partnumber is not satisfiable'),
  InvalidPartOrder: invalid(
    'The list of parts was not in ascending order. Parts must be ordered by part number.',
  ),
  InvalidRange: entry(416, 'invalid', 'The requested range is not satisfiable'),
  InvalidRequest: invalid('Invalid Request'),
  InvalidStorageClass: invalid('The storage class that you specified is not valid.'),
  InvalidURI: invalid("Couldn't parse the specified URI."),
  KeyTooLongError: invalid('Your key is too long'),
  MalformedTrailerError: invalid(
    'The request contained trailing data that was not well-formed or did not conform to our published schema.',
  ),
  MalformedXML: invalid(
    'The XML you provided was not well-formed or did not validate against our published schema',
  ),
  MaxMessageLengthExceeded: invalid('Your request was too large.'),
  MetadataTooLarge: invalid('Your metadata headers exceed the maximum allowed metadata size'),
  MethodNotAllowed: entry(
    405,
    'invalid',
    'The specified method is not allowed against this resource.',
  ),
  MissingContentLength: entry(411, 'invalid', 'You must provide the Content-Length HTTP header.'),
  MissingRequestBodyError: invalid('Request body is empty.'),
  NoSuchBucket: missing('The specified bucket does not exist'),
  NoSuchKey: missing('The specified key does not exist.'),
  NoSuchUpload: missing(
    'The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.',
  ),
  NoSuchVersion: missing('The specified version does not exist.'),
  NotImplemented: entry(
    501,
    'invalid',
    'A header you provided implies functionality that is not implemented',
  ),
  OperationAborted: conflict(
    'A conflicting conditional operation is currently in progress against this resource. Please try again.',
  ),
  PreconditionFailed: entry(
    412,
    'conflict',
    'At least one of the pre-conditions you specified did not hold',
  ),
  RequestTimeout: invalid(
    'Your socket connection to the server was not read from or written to within the timeout period. Idle connections will be closed.',
  ),
  RequestHeaderSectionTooLarge: invalid(
    'Your request header section exceeds the maximum allowed request header section size.',
  ),
  RequestTimeTooSkewed: entry(
    403,
    'denied',
    'The difference between the request time and the current time is too large.',
  ),
  ServiceUnavailable: entry(
    503,
    'unreachable',
    'Too few replicas are available to serve the request. Try again later.',
  ),
  SignatureDoesNotMatch: entry(
    403,
    'denied',
    'The request signature we calculated does not match the signature you provided. Check your key and signing method.',
  ),
  SlowDown: entry(503, 'busy', 'Please reduce your request rate.'),
  XAmzContentSHA256Mismatch: invalid(
    "The provided 'x-amz-content-sha256' header does not match what was computed.",
  ),
  // Amazon has no such error, so clients know only MinIO's.
  XMinioStorageFull: entry(507, 'busy', 'The storage is full. Delete objects or add a disk.'),
} as const satisfies Readonly<Record<string, ErrorEntry>>;

export type S3Code = keyof typeof errorTable;
