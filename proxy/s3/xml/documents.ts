/**
 * Every XML document that a request can carry, with all elements of S3's service model. Elements
 * that only other clients send are marked with the client's name. The code that reads a document
 * checks its values.
 */
import { checksumAlgorithms } from '../body/checksum-algorithms.ts';
import {
  boolean,
  group,
  notImplemented,
  repeated,
  required,
  type Shape,
  text,
  type XmlSchema,
} from './schema.ts';

function schema(
  root: string,
  tagsMax: number,
  children: Readonly<Record<string, Shape>>,
): XmlSchema {
  return { root, tagsMax, shape: group(children) };
}

const booleanOrEmpty: Shape = { words: ['true', 'false', '1', '0', ''] };
// minio-go omits an empty Value.
const tag = group({ Key: required(text), Value: text });
const tagSet = group({ Tag: repeated(tag) });
const sizes = { ObjectSizeGreaterThan: text, ObjectSizeLessThan: text };
const noncurrent = { NoncurrentDays: required(text), NewerNoncurrentVersions: text };

const lifecycleRule = group({
  ID: text,
  Status: required(text),
  Prefix: text,
  Filter: group({
    Prefix: text,
    Tag: tag,
    ...sizes,
    And: group({ Prefix: text, Tag: repeated(tag), ...sizes }),
  }),
  Expiration: group({
    Date: text,
    Days: text,
    ExpiredObjectDeleteMarker: boolean,
    // MinIO.
    ExpiredObjectAllVersions: notImplemented('false'),
  }),
  Transition: repeated(group({ Date: text, Days: text, StorageClass: required(text) })),
  NoncurrentVersionExpiration: group({ ...noncurrent, NoncurrentDays: text }),
  NoncurrentVersionTransition: repeated(group({ ...noncurrent, StorageClass: required(text) })),
  AbortIncompleteMultipartUpload: group({ DaysAfterInitiation: required(text) }),
  // MinIO.
  DelMarkerExpiration: notImplemented(''),
  AllVersionsExpiration: notImplemented(''),
  Compression: notImplemented(),
  NoncurrentVersionCompression: notImplemented(),
});

const status = group({ Status: required(text) });
const disabled = { Status: notImplemented('disabled') };
const minutes = group({ Minutes: text });
const replicationRule = group({
  ID: text,
  Priority: text,
  Status: required(text),
  Prefix: text,
  Filter: group({ Prefix: text, Tag: tag, And: group({ Prefix: text, Tag: repeated(tag) }) }),
  SourceSelectionCriteria: group({
    SseKmsEncryptedObjects: status,
    ReplicaModifications: group(disabled),
  }),
  ExistingObjectReplication: status,
  DeleteMarkerReplication: status,
  Destination: required(
    group({
      Bucket: required(text),
      Account: text,
      StorageClass: text,
      AccessControlTranslation: group({ Owner: required(text) }),
      EncryptionConfiguration: group({ ReplicaKmsKeyID: text }),
      ReplicationTime: group({ ...disabled, Time: minutes }),
      Metrics: group({ ...disabled, EventThreshold: minutes }),
    }),
  ),
  // MinIO.
  DeleteReplication: group(disabled),
});

const grants = group({
  Grant: repeated(
    group({
      Grantee: required({
        // MinIO repeats `xsi:type` as an element.
        ...group({ ID: text, URI: text, EmailAddress: text, DisplayName: text, Type: text }),
        attributes: ['type'],
      }),
      Permission: required(text),
    }),
  ),
});

function notificationRules(target: Readonly<Record<string, Shape>>): Shape {
  const filterRule = group({ Name: required(text), Value: text });
  const filter = group({ S3Key: group({ FilterRule: repeated(filterRule) }) });
  return repeated(group({ Id: text, ...target, Event: required(repeated(text)), Filter: filter }));
}

const routingRule = group({
  Condition: group({ HttpErrorCodeReturnedEquals: text, KeyPrefixEquals: text }),
  Redirect: required(
    group({
      HostName: text,
      HttpRedirectCode: text,
      Protocol: text,
      ReplaceKeyPrefixWith: text,
      ReplaceKeyWith: text,
    }),
  ),
});

const completedPart = group({
  PartNumber: required(text),
  ETag: required(text),
  ...Object.fromEntries(checksumAlgorithms.map((name) => [`Checksum${name.toUpperCase()}`, text])),
  // Clients that resume an upload send these elements back from ListParts. The ETag identifies the
  // part.
  LastModified: text,
  Size: text,
});

export const xmlSchemas = {
  accelerate: schema('AccelerateConfiguration', 20, { Status: required(text) }),
  acl: {
    ...schema('AccessControlPolicy', 4_000, {
      Owner: group({ ID: text, DisplayName: text }),
      AccessControlList: required(grants),
    }),
    code: 'MalformedACLError',
  },
  completion: {
    root: 'CompleteMultipartUpload',
    // 10,000 parts with a number, an ETag, a checksum and one more element.
    tagsMax: 100_100,
    shape: group({ Part: required(repeated(completedPart)) }),
  },
  cors: schema('CORSConfiguration', 20_000, {
    CORSRule: required(
      repeated(
        group({
          ID: text,
          AllowedHeader: repeated(text),
          AllowedMethod: required(repeated(text)),
          AllowedOrigin: required(repeated(text)),
          ExposeHeader: repeated(text),
          MaxAgeSeconds: text,
        }),
      ),
    ),
  }),
  createBucket: schema('CreateBucketConfiguration', 500, {
    LocationConstraint: text,
    Tags: tagSet,
    Location: notImplemented(''),
    Bucket: notImplemented(''),
    // Clients that also speak to Google Cloud Storage.
    StorageClass: notImplemented('standard', ''),
  }),
  // 1,000 objects with a key, a version and three conditions.
  deleteObjects: schema('Delete', 12_100, {
    Object: required(
      repeated(
        group({
          Key: required(text),
          VersionId: text,
          ETag: text,
          LastModifiedTime: text,
          Size: text,
        }),
      ),
    ),
    Quiet: booleanOrEmpty,
  }),
  encryption: schema('ServerSideEncryptionConfiguration', 40, {
    Rule: required(
      group({
        ApplyServerSideEncryptionByDefault: required(
          group({ SSEAlgorithm: required(text), KMSMasterKeyID: text }),
        ),
        BucketKeyEnabled: booleanOrEmpty,
        BlockedEncryptionTypes: group({ EncryptionType: repeated({ words: ['sse-c', 'none'] }) }),
      }),
    ),
  }),
  inventory: schema('InventoryConfiguration', 200, {
    Id: required(text),
    IsEnabled: required(text),
    Destination: required(
      group({
        S3BucketDestination: required(
          group({
            AccountId: text,
            Bucket: required(text),
            Format: required(text),
            Prefix: text,
            Encryption: notImplemented(),
          }),
        ),
      }),
    ),
    Filter: group({ Prefix: text }),
    IncludedObjectVersions: required(text),
    OptionalFields: group({ Field: repeated(text) }),
    Schedule: required(group({ Frequency: required(text) })),
  }),
  legalHold: schema('LegalHold', 20, { Status: required(text) }),
  lifecycle: schema('LifecycleConfiguration', 100_000, {
    Rule: required(repeated(lifecycleRule)),
    // MinIO adds the time of the last change to the configurations that it exports.
    ExpiryUpdatedAt: text,
  }),
  logging: schema('BucketLoggingStatus', 200, {
    LoggingEnabled: group({
      TargetBucket: required(text),
      TargetPrefix: required(text),
      TargetGrants: grants,
      TargetObjectKeyFormat: group({
        SimplePrefix: group({}),
        PartitionedPrefix: group({ PartitionDateSource: text }),
      }),
    }),
  }),
  notification: schema('NotificationConfiguration', 10_000, {
    TopicConfiguration: notificationRules({ Topic: required(text) }),
    QueueConfiguration: notificationRules({ Queue: required(text) }),
    CloudFunctionConfiguration: notificationRules({
      CloudFunction: required(text),
      InvocationRole: text,
    }),
    EventBridgeConfiguration: notImplemented(),
  }),
  objectLock: schema('ObjectLockConfiguration', 40, {
    ObjectLockEnabled: required(text),
    Rule: group({
      DefaultRetention: required(
        group({ Mode: text, Days: text, Years: text, DefaultEventHold: notImplemented('') }),
      ),
    }),
  }),
  ownership: schema('OwnershipControls', 20, {
    Rule: required(group({ ObjectOwnership: required(text) })),
  }),
  publicAccess: schema('PublicAccessBlockConfiguration', 40, {
    BlockPublicAcls: boolean,
    IgnorePublicAcls: boolean,
    BlockPublicPolicy: boolean,
    RestrictPublicBuckets: boolean,
  }),
  requestPayment: schema('RequestPaymentConfiguration', 20, { Payer: required(text) }),
  restore: schema('RestoreRequest', 500, {
    Days: text,
    GlacierJobParameters: group({ Tier: text }),
    Tier: text,
    Description: text,
    Type: notImplemented(''),
    SelectParameters: notImplemented(''),
    OutputLocation: notImplemented(''),
  }),
  retention: schema('Retention', 20, {
    Mode: text,
    RetainUntilDate: text,
    EventHold: notImplemented('off'),
    EventHoldDuration: notImplemented(''),
  }),
  tagging: schema('Tagging', 500, { TagSet: required(tagSet) }),
  replication: schema('ReplicationConfiguration', 40_000, {
    Role: text,
    Rule: required(repeated(replicationRule)),
  }),
  versioning: schema('VersioningConfiguration', 100, {
    Status: text,
    MfaDelete: notImplemented('disabled', ''),
    // minio-py and minio-java.
    MFADelete: notImplemented('disabled', ''),
    // MinIO.
    ExcludedPrefixes: repeated(group({ Prefix: text })),
    ExcludeFolders: booleanOrEmpty,
    PurgeOnDelete: notImplemented('off', ''),
  }),
  website: schema('WebsiteConfiguration', 2_000, {
    IndexDocument: group({ Suffix: required(text) }),
    ErrorDocument: group({ Key: required(text) }),
    RedirectAllRequestsTo: group({ HostName: required(text), Protocol: text }),
    RoutingRules: group({ RoutingRule: repeated(routingRule) }),
  }),
} as const satisfies Readonly<Record<string, XmlSchema>>;

/** From the S3 Control API. */
export const tagResourceSchema = schema('TagResourceRequest', 500, { Tags: required(tagSet) });
