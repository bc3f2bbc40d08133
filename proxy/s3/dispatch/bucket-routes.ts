/** The routes of operations on buckets. The first match wins. */
import type { Container } from '#objects';
import type { Action } from '../../access/action-table.ts';
import { deleteDocument, getDocument, putDocument } from '../config/bucket-document.ts';
import type { Configured } from '../config/configured.ts';
import { corsDocument } from '../config/cors.ts';
import { lifecycleDocument } from '../config/lifecycle.ts';
import { loggingDocument } from '../config/logging.ts';
import { notificationDocument } from '../config/notification.ts';
import { objectLockDocument } from '../config/object-lock.ts';
import { replicationDocument } from '../config/replication.ts';
import {
  accelerateDocument,
  encryptionDocument,
  requestPaymentDocument,
  taggingDocument,
} from '../config/simple-documents.ts';
import { websiteDocument } from '../config/website.ts';
import type { Operation } from '../context.ts';
import { createBucket } from '../operations/bucket/create-bucket.ts';
import { deleteBucket } from '../operations/bucket/delete-bucket.ts';
import { deleteObjects } from '../operations/bucket/delete-objects.ts';
import { getBucketLocation } from '../operations/bucket/get-bucket-location.ts';
import { headBucket } from '../operations/bucket/head-bucket.ts';
import { listObjectVersions } from '../operations/bucket/list-object-versions.ts';
import { listObjects } from '../operations/bucket/list-objects.ts';
import { listObjectsV2 } from '../operations/bucket/list-objects-v2.ts';
import { postObject } from '../operations/bucket/post-object.ts';
import { listNone, noSuchConfiguration } from '../operations/settings/absent-configurations.ts';
import { getBucketAcl, putBucketAcl } from '../operations/settings/acl.ts';
import {
  deleteInventory,
  getInventory,
  listInventories,
  putInventory,
} from '../operations/settings/inventory.ts';
import {
  deleteBucketPolicy,
  getBucketPolicy,
  getBucketPolicyStatus,
  putBucketPolicy,
} from '../operations/settings/policy.ts';
import {
  deleteOwnershipControls,
  deletePublicAccessBlock,
  getOwnershipControls,
  getPublicAccessBlock,
  putOwnershipControls,
  putPublicAccessBlock,
} from '../operations/settings/public-access.ts';
import { deleteReplication, putReplication } from '../operations/settings/replication.ts';
import { getBucketVersioning, putBucketVersioning } from '../operations/settings/versioning.ts';
import { listMultipartUploads } from '../operations/upload/list-multipart-uploads.ts';
import { type Served, serve } from './authorizer.ts';
import { type Declaration, plain, type Secondary } from './declaration.ts';
import * as inputs from './inputs.ts';
import { onForm } from './post-form.ts';
import { type Route, rows } from './route.ts';
import { onBucket, onConfiguration, onEachKey, onListing, onNewBucket } from './targets.ts';

const { body } = inputs;
const id = plain('id');
const paging = plain('prefix', 'delimiter', 'encoding-type');

type Others = Partial<Pick<Declaration, 'headers' | 'parameters' | 'uses' | 'pageSize'>>;

/** One action on the bucket. By default the handler reads no input. */
function simple(action: Action, handler: Operation<Container>, others: Others = {}): Served {
  return serve({ actions: [action], headers: {}, parameters: {}, ...others }, onBucket, handler);
}

/** Stores the document in the body, which may start background work. */
function configuring(action: Action, handler: Operation<Configured>, others: Others = {}): Served {
  const headers = { ...body, ...others.headers };
  return serve({ actions: [action], parameters: {}, ...others, headers }, onConfiguration, handler);
}

const listingV2: Declaration = {
  actions: ['s3:ListBucket'],
  pageSize: 'max-keys',
  headers: {},
  parameters: {
    ...paging,
    ...plain('max-keys', 'continuation-token', 'start-after', 'fetch-owner', 'allow-unordered'),
    metadata: {
      actions: ['s3:GetObject', 's3:GetObjectTagging'],
      on: 'each object, to see its metadata and its tags',
    },
  },
};

const versionListing: Declaration = {
  actions: ['s3:ListBucketVersions'],
  pageSize: 'max-keys',
  headers: {},
  parameters: {
    ...paging,
    ...plain('max-keys', 'key-marker', 'version-id-marker'),
    metadata: {
      actions: ['s3:GetObjectVersion', 's3:GetObjectVersionTagging'],
      on: 'each version, to see its metadata and its tags',
    },
  },
};

const creation: Declaration = {
  actions: ['s3:CreateBucket'],
  headers: {
    ...inputs.newAcl('s3:PutBucketAcl'),
    'x-amz-object-ownership': { actions: ['s3:PutBucketOwnershipControls'] },
    'x-amz-bucket-object-lock-enabled': {
      actions: ['s3:PutBucketObjectLockConfiguration', 's3:PutBucketVersioning'],
      when: inputs.isTrue,
    },
  },
  parameters: {},
  uses: [
    { actions: ['s3:TagResource'], on: 'the bucket, if the document has tags' },
    { actions: ['s3:PutBucketAcl'], on: 'an existing bucket, whose ACL would be reset' },
    {
      actions: ['s3:PutObject'],
      on: 'an existing bucket, to be told that it exists instead of being refused',
    },
  ],
};

/** This declaration applies to each key, and `versionId` stands for the key's `VersionId`. */
const bulkDeletion: Declaration = {
  actions: ['s3:DeleteObject'],
  headers: { ...body, ...inputs.bypass },
  parameters: { versionId: 'version' },
};

const form: Declaration = {
  actions: ['s3:PutObject'],
  headers: { ...body, ...inputs.newObject },
  parameters: {},
  fields: {
    ...plain('success_action_status', 'success_action_redirect', 'redirect'),
    acl: inputs.cannedAcl('s3:PutObjectAcl'),
    tagging: inputs.newTags,
  },
  creates: true,
};

const expired: Secondary = {
  actions: ['s3:DeleteObject', 's3:DeleteObjectVersion'],
  on: 'the objects or versions that a rule expires',
};

const logs: Secondary = { actions: ['s3:PutObject'], on: 'the prefix of the logs' };

const reports: readonly Secondary[] = [
  { actions: ['s3:ListBucket', 's3:ListBucketVersions'], on: 'the bucket, for what is reported' },
  { actions: ['s3:PutObject'], on: 'the prefix of the reports' },
];

const replicas: readonly Secondary[] = [
  { actions: ['s3:GetObjectVersionForReplication'], on: 'the objects of each rule' },
  {
    actions: ['s3:GetObject', 's3:GetObjectVersion'],
    on: 'the objects of each rule',
    unlessDenied: true,
  },
  { actions: ['s3:ReplicateObject'], on: 'the destination' },
  { actions: ['s3:ReplicateDelete'], on: 'the destination, if it gets delete markers' },
];

export const bucketRoutes: readonly Route[] = [
  ...rows('GET', 'bucket', [
    [
      'GetBucketAccelerateConfiguration',
      'accelerate',
      simple('s3:GetAccelerateConfiguration', getDocument(accelerateDocument)),
    ],
    ['GetBucketAcl', 'acl', simple('s3:GetBucketAcl', getBucketAcl)],
    [
      'GetBucketAnalyticsConfiguration',
      'analytics&id',
      simple('s3:GetAnalyticsConfiguration', noSuchConfiguration),
    ],
    [
      'ListBucketAnalyticsConfigurations',
      'analytics',
      simple('s3:GetAnalyticsConfiguration', listNone('ListBucketAnalyticsConfigurationsResult')),
    ],
    ['GetBucketAbac', 'abac'],
    ['GetBucketCors', 'cors', simple('s3:GetBucketCORS', getDocument(corsDocument))],
    [
      'GetBucketEncryption',
      'encryption',
      simple('s3:GetEncryptionConfiguration', getDocument(encryptionDocument)),
    ],
    [
      'GetBucketIntelligentTieringConfiguration',
      'intelligent-tiering&id',
      simple('s3:GetIntelligentTieringConfiguration', noSuchConfiguration),
    ],
    [
      'ListBucketIntelligentTieringConfigurations',
      'intelligent-tiering',
      simple(
        's3:GetIntelligentTieringConfiguration',
        listNone('ListBucketIntelligentTieringConfigurationsResult'),
      ),
    ],
    [
      'GetBucketInventoryConfiguration',
      'inventory&id',
      simple('s3:GetInventoryConfiguration', getInventory, { parameters: id }),
    ],
    [
      'ListBucketInventoryConfigurations',
      'inventory',
      simple('s3:GetInventoryConfiguration', listInventories),
    ],
    [
      'GetBucketLifecycleConfiguration',
      'lifecycle',
      simple('s3:GetLifecycleConfiguration', getDocument(lifecycleDocument)),
    ],
    ['GetBucketLocation', 'location', simple('s3:GetBucketLocation', getBucketLocation)],
    ['GetBucketLogging', 'logging', simple('s3:GetBucketLogging', getDocument(loggingDocument))],
    ['GetBucketMetadataConfiguration', 'metadataConfiguration'],
    ['GetBucketMetadataTableConfiguration', 'metadataTable'],
    [
      'GetBucketMetricsConfiguration',
      'metrics&id',
      simple('s3:GetMetricsConfiguration', noSuchConfiguration),
    ],
    [
      'ListBucketMetricsConfigurations',
      'metrics',
      simple('s3:GetMetricsConfiguration', listNone('ListMetricsConfigurationsResult')),
    ],
    [
      'GetBucketNotification',
      'notification',
      simple('s3:GetBucketNotification', getDocument(notificationDocument)),
    ],
    [
      'GetObjectLockConfiguration',
      'object-lock',
      simple('s3:GetBucketObjectLockConfiguration', getDocument(objectLockDocument)),
    ],
    [
      'GetBucketOwnershipControls',
      'ownershipControls',
      simple('s3:GetBucketOwnershipControls', getOwnershipControls),
    ],
    ['GetBucketPolicy', 'policy', simple('s3:GetBucketPolicy', getBucketPolicy)],
    [
      'GetBucketPolicyStatus',
      'policyStatus',
      simple('s3:GetBucketPolicyStatus', getBucketPolicyStatus),
    ],
    [
      'GetPublicAccessBlock',
      'publicAccessBlock',
      simple('s3:GetBucketPublicAccessBlock', getPublicAccessBlock),
    ],
    [
      'GetBucketReplication',
      'replication',
      simple('s3:GetReplicationConfiguration', getDocument(replicationDocument)),
    ],
    [
      'GetBucketRequestPayment',
      'requestPayment',
      simple('s3:GetBucketRequestPayment', getDocument(requestPaymentDocument)),
    ],
    ['CreateSession', 'session'],
    ['GetBucketTagging', 'tagging', simple('s3:GetBucketTagging', getDocument(taggingDocument))],
    [
      'ListMultipartUploads',
      'uploads',
      simple('s3:ListBucketMultipartUploads', listMultipartUploads, {
        parameters: { ...paging, ...plain('max-uploads', 'key-marker', 'upload-id-marker') },
        pageSize: 'max-uploads',
      }),
    ],
    ['GetBucketVersioning', 'versioning', simple('s3:GetBucketVersioning', getBucketVersioning)],
    ['ListObjectVersions', 'versions', serve(versionListing, onListing, listObjectVersions)],
    ['GetBucketWebsite', 'website', simple('s3:GetBucketWebsite', getDocument(websiteDocument))],
    ['ListObjectsV2', 'list-type=2', serve(listingV2, onListing, listObjectsV2)],
    [
      'ListObjects',
      '',
      simple('s3:ListBucket', listObjects, {
        parameters: { ...paging, ...plain('max-keys', 'marker', 'allow-unordered') },
        pageSize: 'max-keys',
      }),
    ],
  ]),
  ...rows('HEAD', 'bucket', [['HeadBucket', '', simple('s3:ListBucket', headBucket)]]),

  ...rows('PUT', 'bucket', [
    [
      'PutBucketAccelerateConfiguration',
      'accelerate',
      configuring('s3:PutAccelerateConfiguration', putDocument(accelerateDocument)),
    ],
    ['PutBucketAbac', 'abac'],
    [
      'PutBucketAcl',
      'acl',
      simple('s3:PutBucketAcl', putBucketAcl, { headers: { ...body, ...inputs.aclDocument } }),
    ],
    ['PutBucketAnalyticsConfiguration', 'analytics'],
    ['PutBucketCors', 'cors', configuring('s3:PutBucketCORS', putDocument(corsDocument))],
    [
      'PutBucketEncryption',
      'encryption',
      configuring('s3:PutEncryptionConfiguration', putDocument(encryptionDocument)),
    ],
    ['PutBucketIntelligentTieringConfiguration', 'intelligent-tiering'],
    [
      'PutBucketInventoryConfiguration',
      'inventory',
      configuring('s3:PutInventoryConfiguration', putInventory, { parameters: id, uses: reports }),
    ],
    [
      'PutBucketLifecycleConfiguration',
      'lifecycle',
      configuring('s3:PutLifecycleConfiguration', putDocument(lifecycleDocument), {
        headers: plain('x-amz-transition-default-minimum-object-size'),
        uses: [expired],
      }),
    ],
    [
      'PutBucketLogging',
      'logging',
      configuring('s3:PutBucketLogging', putDocument(loggingDocument), { uses: [logs] }),
    ],
    ['UpdateBucketMetadataInventoryTableConfiguration', 'metadataInventoryTable'],
    ['UpdateBucketMetadataJournalTableConfiguration', 'metadataJournalTable'],
    ['PutBucketMetricsConfiguration', 'metrics'],
    [
      'PutBucketNotification',
      'notification',
      configuring('s3:PutBucketNotification', putDocument(notificationDocument)),
    ],
    [
      'PutObjectLockConfiguration',
      'object-lock',
      configuring('s3:PutBucketObjectLockConfiguration', putDocument(objectLockDocument)),
    ],
    [
      'PutBucketOwnershipControls',
      'ownershipControls',
      simple('s3:PutBucketOwnershipControls', putOwnershipControls, { headers: body }),
    ],
    [
      'PutBucketPolicy',
      'policy',
      simple('s3:PutBucketPolicy', putBucketPolicy, {
        headers: { ...body, ...plain('x-amz-confirm-remove-self-bucket-access') },
      }),
    ],
    [
      'PutPublicAccessBlock',
      'publicAccessBlock',
      simple('s3:PutBucketPublicAccessBlock', putPublicAccessBlock, { headers: body }),
    ],
    [
      'PutBucketReplication',
      'replication',
      configuring('s3:PutReplicationConfiguration', putReplication, { uses: replicas }),
    ],
    [
      'PutBucketRequestPayment',
      'requestPayment',
      configuring('s3:PutBucketRequestPayment', putDocument(requestPaymentDocument)),
    ],
    [
      'PutBucketTagging',
      'tagging',
      configuring('s3:PutBucketTagging', putDocument(taggingDocument)),
    ],
    [
      'PutBucketVersioning',
      'versioning',
      simple('s3:PutBucketVersioning', putBucketVersioning, {
        headers: { ...body, ...plain('x-amz-mfa') },
      }),
    ],
    [
      'PutBucketWebsite',
      'website',
      configuring('s3:PutBucketWebsite', putDocument(websiteDocument)),
    ],
    ['CreateBucket', '', serve(creation, onNewBucket, createBucket)],
  ]),

  ...rows('DELETE', 'bucket', [
    [
      'DeleteBucketAnalyticsConfiguration',
      'analytics',
      simple('s3:PutAnalyticsConfiguration', noSuchConfiguration),
    ],
    ['DeleteBucketCors', 'cors', simple('s3:PutBucketCORS', deleteDocument(corsDocument))],
    [
      'DeleteBucketEncryption',
      'encryption',
      simple('s3:PutEncryptionConfiguration', deleteDocument(encryptionDocument)),
    ],
    [
      'DeleteBucketIntelligentTieringConfiguration',
      'intelligent-tiering',
      simple('s3:PutIntelligentTieringConfiguration', noSuchConfiguration),
    ],
    [
      'DeleteBucketInventoryConfiguration',
      'inventory',
      simple('s3:PutInventoryConfiguration', deleteInventory, { parameters: id }),
    ],
    [
      'DeleteBucketLifecycle',
      'lifecycle',
      simple('s3:PutLifecycleConfiguration', deleteDocument(lifecycleDocument)),
    ],
    ['DeleteBucketMetadataConfiguration', 'metadataConfiguration'],
    ['DeleteBucketMetadataTableConfiguration', 'metadataTable'],
    [
      'DeleteBucketMetricsConfiguration',
      'metrics',
      simple('s3:PutMetricsConfiguration', noSuchConfiguration),
    ],
    [
      'DeleteBucketOwnershipControls',
      'ownershipControls',
      simple('s3:PutBucketOwnershipControls', deleteOwnershipControls),
    ],
    ['DeleteBucketPolicy', 'policy', simple('s3:DeleteBucketPolicy', deleteBucketPolicy)],
    [
      'DeletePublicAccessBlock',
      'publicAccessBlock',
      simple('s3:PutBucketPublicAccessBlock', deletePublicAccessBlock),
    ],
    [
      'DeleteBucketReplication',
      'replication',
      simple('s3:PutReplicationConfiguration', deleteReplication),
    ],
    [
      'DeleteBucketTagging',
      'tagging',
      simple('s3:PutBucketTagging', deleteDocument(taggingDocument)),
    ],
    [
      'DeleteBucketWebsite',
      'website',
      simple('s3:DeleteBucketWebsite', deleteDocument(websiteDocument)),
    ],
    [
      'DeleteBucket',
      '',
      simple('s3:DeleteBucket', deleteBucket, { headers: plain('x-minio-force-delete') }),
    ],
  ]),

  ...rows('POST', 'bucket', [
    ['DeleteObjects', 'delete', serve(bulkDeletion, onEachKey, deleteObjects)],
    ['CreateBucketMetadataConfiguration', 'metadataConfiguration'],
    ['CreateBucketMetadataTableConfiguration', 'metadataTable'],
    ['PostObject', '', serve(form, onForm, postObject)],
  ]),
];
