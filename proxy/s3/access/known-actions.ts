/** The valid S3 actions by resource type. A misspelled action would silently have no effect. */
import { matchesGlob } from './glob.ts';

const words = (text: string): readonly string[] => text.trim().toLowerCase().split(/\s+/);

const onObjects = words(`
  AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectTagging DeleteObjectVersion
  DeleteObjectVersionTagging GetObject GetObjectAcl GetObjectAttributes GetObjectLegalHold GetObjectRetention
  GetObjectTagging GetObjectTorrent GetObjectVersion GetObjectVersionAcl GetObjectVersionAttributes
  GetObjectVersionForReplication GetObjectVersionTagging GetObjectVersionTorrent InitiateReplication
  ListMultipartUploadParts ObjectOwnerOverrideToBucketOwner PutObject PutObjectAcl PutObjectLegalHold
  PutObjectRetention PutObjectTagging PutObjectVersionAcl PutObjectVersionTagging ReplicateDelete ReplicateObject
  ReplicateTags RestoreObject UpdateObjectEncryption DeleteObjectAnnotation GetObjectAnnotation
  ListObjectAnnotations PutObjectAnnotation`);

const onBuckets = words(`
  CreateBucket CreateBucketMetadataTableConfiguration DeleteBucket DeleteBucketMetadataTableConfiguration
  DeleteBucketPolicy DeleteBucketWebsite GetAccelerateConfiguration GetAnalyticsConfiguration GetBucketAbac
  GetBucketAcl GetBucketCORS GetBucketLocation GetBucketLogging GetBucketMetadataTableConfiguration
  GetBucketNotification GetBucketObjectLockConfiguration GetBucketOwnershipControls GetBucketPolicy
  GetBucketPolicyStatus GetBucketPublicAccessBlock GetBucketRequestPayment GetBucketTagging GetBucketVersioning
  GetBucketWebsite GetEncryptionConfiguration GetIntelligentTieringConfiguration GetInventoryConfiguration
  GetLifecycleConfiguration GetMetricsConfiguration GetReplicationConfiguration ListBucket
  ListBucketMultipartUploads ListBucketVersions ListTagsForResource PutAccelerateConfiguration
  PutAnalyticsConfiguration PutBucketAbac PutBucketAcl PutBucketCORS PutBucketLogging PutBucketNotification
  PutBucketObjectLockConfiguration PutBucketOwnershipControls PutBucketPolicy PutBucketPublicAccessBlock
  PutBucketRequestPayment PutBucketTagging PutBucketVersioning PutBucketWebsite PutEncryptionConfiguration
  PutIntelligentTieringConfiguration PutInventoryConfiguration PutLifecycleConfiguration PutMetricsConfiguration
  PutReplicationConfiguration TagResource UntagResource UpdateBucketMetadataInventoryTableConfiguration
  UpdateBucketMetadataJournalTableConfiguration`);

/** MinIO's own actions. Their requests are refused here, so a Deny of these actions holds. */
const ofMinio = {
  onObjects: words('PutObjectFanOut'),
  onBuckets: words(`
    ForceDeleteBucket GetBucketQOS ListenBucketNotification ListenNotification PutBucketQOS
    ResetBucketReplicationState`),
};

/**
 * MinIO accepts these actions, although other actions authorize their requests. A Deny has no
 * effect.
 */
export const isMinioAlias = (action: string): boolean =>
  /^s3:(HeadBucket|DeleteBucketCors)$/i.test(action);

interface Fit {
  readonly objects: boolean;
  readonly buckets: boolean;
}

const all = [
  ...[...onObjects, ...ofMinio.onObjects].map((name) => ({ name, onObjects: true })),
  ...[...onBuckets, ...ofMinio.onBuckets].map((name) => ({ name, onObjects: false })),
];

/** The S3 actions, in lower case, that an action with wildcards stands for. */
export function matchingActions(action: string): typeof all {
  const pattern = action.toLowerCase().replace(/^s3(-object-lambda)?:/, '');
  return all.filter(({ name }) => matchesGlob(pattern, name));
}

/** The resource types of an action, which may have wildcards; none for an unknown action. */
function resourceTypesOfAction(action: string): Fit {
  const types = matchingActions(action).map((each) => each.onObjects);
  return { objects: types.includes(true), buckets: types.includes(false) };
}

export function isKnownAction(action: string): boolean {
  const { objects, buckets } = resourceTypesOfAction(action);
  return objects || buckets;
}

/** Whether the action applies to any of the resources, which all belong to one bucket. */
export function appliesTo(action: string, resources: readonly string[]): boolean {
  const fit = resourceTypesOfAction(action);
  return resources.some((resource) => {
    const path = resource.slice(resource.lastIndexOf(':', resource.indexOf('/') >>> 0) + 1);
    const hasKey = path.includes('/');
    const isOpen = /[*?]/.test(path) || path.includes('${');
    return (fit.objects && (hasKey || isOpen)) || (fit.buckets && !hasKey);
  });
}

/** Actions on accounts and non-bucket resources, which only identity policies can name. */
export function isAccountAction(action: string): boolean {
  return /accesspoint|accessgrant|job|storagelens|accountpublicaccessblock|listallmy/i.test(action);
}
