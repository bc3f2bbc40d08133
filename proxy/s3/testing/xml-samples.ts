/** A valid request for each kind of XML document. `Rule(ID(a))` is `<Rule><ID>a</ID></Rule>`. */
import { xmlSchemas } from '../xml/documents.ts';

type Sample = readonly [operation: string, request: string, content: string, status?: number];
export const tag = 'Tag(Key(k) Value(v))';

export const samples: Readonly<Record<keyof typeof xmlSchemas, Sample>> = {
  accelerate: ['PutBucketAccelerateConfiguration', 'PUT /docs?accelerate', 'Status(Suspended)'],
  acl: [
    'PutBucketAcl',
    'PUT /docs?acl',
    'Owner(ID(blue)) AccessControlList(Grant(Grantee(ID(red)) Permission(READ)))',
  ],
  completion: [
    'CompleteMultipartUpload',
    'POST /docs/big?uploadId=UPLOAD',
    'Part(PartNumber(1) ETag(ETAG) Size(1))',
  ],
  cors: [
    'PutBucketCors',
    'PUT /docs?cors',
    'CORSRule(AllowedMethod(GET) AllowedOrigin(*) MaxAgeSeconds(5))',
  ],
  createBucket: ['CreateBucket', 'PUT /other', `LocationConstraint(eu) Tags(${tag})`],
  deleteObjects: ['DeleteObjects', 'POST /docs?delete', 'Object(Key(a) VersionId(null)) Quiet(1)'],
  encryption: [
    'PutBucketEncryption',
    'PUT /docs?encryption',
    `Rule(ApplyServerSideEncryptionByDefault(SSEAlgorithm(AES256)) BucketKeyEnabled(false))`,
  ],
  inventory: [
    'PutBucketInventoryConfiguration',
    'PUT /docs?inventory&id=a',
    `Id(a) IsEnabled(false) Destination(S3BucketDestination(Bucket(arn:aws:s3:::docs) Format(CSV)))
     Filter(Prefix(a)) IncludedObjectVersions(All) Schedule(Frequency(Daily))`,
  ],
  legalHold: ['PutObjectLegalHold', 'PUT /docs/key?legal-hold', 'Status(ON)'],
  lifecycle: [
    'PutBucketLifecycleConfiguration',
    'PUT /docs?lifecycle',
    `Rule(ID(a) Status(Enabled) Filter(And(Prefix(tmp/) ${tag} ObjectSizeLessThan(9))) Expiration(Days(9))
     NoncurrentVersionExpiration(NoncurrentDays(1) NewerNoncurrentVersions(3)))`,
  ],
  logging: [
    'PutBucketLogging',
    'PUT /docs?logging',
    'LoggingEnabled(TargetBucket(docs) TargetPrefix(log/) TargetObjectKeyFormat(SimplePrefix()))',
  ],
  notification: [
    'PutBucketNotificationConfiguration',
    'PUT /docs?notification',
    `TopicConfiguration(Topic(arn:aws:sns:::hook) Event(s3:ObjectCreated:*)
     Filter(S3Key(FilterRule(Name(prefix) Value(never/)))))`,
  ],
  objectLock: [
    'PutObjectLockConfiguration',
    'PUT /docs?object-lock',
    'ObjectLockEnabled(Enabled) Rule(DefaultRetention(Mode(GOVERNANCE) Days(1)))',
  ],
  ownership: [
    'PutBucketOwnershipControls',
    'PUT /docs?ownershipControls',
    'Rule(ObjectOwnership(ObjectWriter))',
  ],
  publicAccess: ['PutPublicAccessBlock', 'PUT /docs?publicAccessBlock', 'BlockPublicAcls(true)'],
  requestPayment: ['PutBucketRequestPayment', 'PUT /docs?requestPayment', 'Payer(BucketOwner)'],
  restore: [
    'RestoreObject',
    'POST /docs/key?restore',
    'Days(1) GlacierJobParameters(Tier(Bulk))',
    403,
  ],
  replication: [
    'PutBucketReplication',
    'PUT /docs?replication',
    'Role(r) Rule(Prefix(a) Status(Enabled) Destination(Bucket(arn:aws:s3:::none)))',
    400,
  ],
  retention: [
    'PutObjectRetention',
    'PUT /docs/key?retention',
    'Mode(GOVERNANCE) RetainUntilDate(2099-01-01T00:00:00Z)',
  ],
  tagging: ['PutBucketTagging', 'PUT /docs?tagging', `TagSet(${tag})`],
  versioning: ['PutBucketVersioning', 'PUT /docs?versioning', 'Status(Enabled)'],
  website: [
    'PutBucketWebsite',
    'PUT /docs?website',
    `IndexDocument(Suffix(i.html)) ErrorDocument(Key(e.html))
     RoutingRules(RoutingRule(Condition(KeyPrefixEquals(a)) Redirect(HostName(b))))`,
  ],
};

export const kinds = Object.keys(samples).filter((kind) => isKind(kind));

function isKind(name: string): name is keyof typeof xmlSchemas {
  return Object.hasOwn(xmlSchemas, name);
}
