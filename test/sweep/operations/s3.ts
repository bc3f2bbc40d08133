/** An entry for each route of S3 with a method that can write. */
import type { ObjectCloud } from '../fixture/cloud.ts';
import { copyHeaders, type Subject, versioningOf } from '../fixture/kinds.ts';
import { beginUpload, completionOf, listParts, s3, tagsOf } from '../fixture/requests.ts';
import { readBuckets } from '../fixture/view.ts';
import type { Entry, Operation } from './operation.ts';

type S3Operation = Operation<ObjectCloud>;
type Document = string | ((at: Subject) => string);

export const newPath = ({ bucket }: Subject): string => `/${bucket}/new`;

const shown = async (cloud: ObjectCloud, path: string): Promise<string> => {
  const { status, body } = await cloud.s3({ method: 'GET', path });
  return status === 200 ? String(body) : String(status);
};

/** Stores a bucket's document. */
export function putting(query: string, document: Document): S3Operation {
  return {
    on: 'object',
    changes: ['bucket'],
    act: (cloud, at) => {
      const body = typeof document === 'string' ? document : document(at);
      return s3(cloud, `PUT /${at.bucket}?${query}`, { body });
    },
    shows: (cloud, { bucket }) => shown(cloud, `/${bucket}?${query}`),
  };
}

/** Removes what `put` has stored. */
function deleting(query: string, put: S3Operation): S3Operation {
  return {
    ...put,
    prepare: async (cloud, at) => {
      await put.prepare?.(cloud, at);
      await put.act(cloud, at, '');
    },
    act: (cloud, { bucket }) => s3(cloud, `DELETE /${bucket}?${query}`),
  };
}

function ofObject(query: string, body: string): S3Operation {
  return {
    on: 'object',
    changes: ['object source'],
    act: (cloud, { source }) => s3(cloud, `PUT ${source}?${query}`, { body }),
    shows: (cloud, { source }) => shown(cloud, `${source}?${query}`),
  };
}

export const lifecycleOf = (actions: string, filter = '<Prefix>source</Prefix>'): string =>
  `<LifecycleConfiguration><Rule><ID>rule</ID><Status>Enabled</Status><Filter>${filter}</Filter>${actions}</Rule></LifecycleConfiguration>`;

const arnOf = (bucket: string) => `arn:aws:s3:::${bucket}`;
const tags = '<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>';
const cors = putting(
  'cors',
  '<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>',
);
const encryption = putting(
  'encryption',
  '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>',
);
export const inventory: S3Operation = {
  ...putting(
    'inventory&id=daily',
    ({ kind }) =>
      `<InventoryConfiguration><Id>daily</Id><IsEnabled>true</IsEnabled><Destination><S3BucketDestination><Bucket>${arnOf(`${kind}-reports`)}</Bucket><Format>CSV</Format></S3BucketDestination></Destination><Schedule><Frequency>Weekly</Frequency></Schedule><IncludedObjectVersions>All</IncludedObjectVersions></InventoryConfiguration>`,
  ),
  prepare: (cloud, { kind }) => s3(cloud, `PUT /${kind}-reports`),
};
const lifecycle = putting('lifecycle', lifecycleOf('<Expiration><Days>9999</Days></Expiration>'));
const ownership = putting(
  'ownershipControls',
  '<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule></OwnershipControls>',
);
/** Lets anyone overwrite the source. */
const policy = putting('policy', ({ bucket }) => {
  const rule = { Effect: 'Allow', Principal: '*', Action: 's3:PutObject' };
  const Statement = [{ ...rule, Resource: `${arnOf(bucket)}/source` }];
  return JSON.stringify({ Version: '2012-10-17', Statement });
});
const publicAccess = putting(
  'publicAccessBlock',
  '<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>',
);
export const replication: S3Operation = {
  ...putting(
    'replication',
    ({ kind }) =>
      `<ReplicationConfiguration><Role>role</Role><Rule><ID>all</ID><Status>Enabled</Status><Priority>1</Priority><Filter/><DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication><Destination><Bucket>${arnOf(`${kind}-replica`)}</Bucket></Destination></Rule></ReplicationConfiguration>`,
  ),
  prepare: async (cloud, at) => {
    const { kind, bucket } = at;
    // Reading stores the objects of an import. After the rule, they would be replicated too.
    await readBuckets(cloud, { has: ['object'] }, at);
    await s3(cloud, `PUT /${kind}-replica`);
    for (const name of [bucket, `${kind}-replica`])
      await s3(cloud, `PUT /${name}?versioning`, { body: versioningOf('Enabled') });
  },
};
const tagging = putting('tagging', tags);
const website = putting(
  'website',
  '<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>',
);
const objectTagging = ofObject('tagging', tags);
const canned = { headers: { 'x-amz-acl': 'authenticated-read' } };
const resourceTags = ({ bucket }: Subject) =>
  `/v20180820/tags/${encodeURIComponent(arnOf(bucket))}`;
const control = { 'x-amz-account-id': '000000000000' };

const begin = (cloud: ObjectCloud, at: Subject) =>
  beginUpload(cloud, newPath(at), { headers: at.headers });

const copyPart = (cloud: ObjectCloud, at: Subject, upload: string) =>
  s3(cloud, `PUT ${upload}&partNumber=1`, { headers: copyHeaders(at) });

/** An upload whose only part is a copy of the source. */
async function filled(cloud: ObjectCloud, at: Subject): Promise<string> {
  const upload = await begin(cloud, at);
  await copyPart(cloud, at, upload);
  return upload;
}

function completing(prepareUpload: typeof filled, key: string): S3Operation {
  return {
    on: 'object',
    changes: [`object ${key}`, `upload ${key}`],
    prepare: async (cloud, at) => {
      const upload = await prepareUpload(cloud, at);
      return `${upload} ${completionOf(await listParts(cloud, upload))}`;
    },
    act: (cloud, { headers }, made) => {
      const [upload, body] = made.split(' ');
      return s3(cloud, `POST ${upload}`, { headers, body });
    },
  };
}

/** `at` is 0 for the newest version, and -1 for the oldest. */
function deletingVersion(at: number): S3Operation {
  return {
    on: 'object',
    changes: ['object source'],
    prepare: async (cloud, { bucket }) =>
      tagsOf((await s3(cloud, `GET /${bucket}?versions&prefix=source`)).body, 'VersionId').at(at),
    act: (cloud, { source }, id) => s3(cloud, `DELETE ${source}?versionId=${id}`),
  };
}

const copying = (key: string, headers: Record<string, string> = {}): S3Operation => ({
  on: 'object',
  changes: [`object ${key}`],
  act: (cloud, at) =>
    s3(cloud, `PUT /${at.bucket}/${key}`, { headers: { ...copyHeaders(at), ...headers } }),
});

const uploading = (key: string, body: 'tiny' | 'fresh' | 'large'): S3Operation => ({
  on: 'object',
  changes: [`object ${key}`],
  act: (cloud, { bucket, headers }) =>
    s3(cloud, `PUT /${bucket}/${key}`, { headers, body: cloud.contents[body] }),
});

function formOf(fields: Readonly<Record<string, string>>, file: Buffer) {
  const head = (name: string) => `--b\r\nContent-Disposition: form-data; name="${name}"`;
  const before = Object.entries(fields).map(([name, text]) => `${head(name)}\r\n\r\n${text}\r\n`);
  const opening = `${before.join('')}${head('file')}; filename="source"\r\n\r\n`;
  return {
    headers: { 'content-type': 'multipart/form-data; boundary=b' },
    body: Buffer.concat([Buffer.from(opening), file, Buffer.from('\r\n--b--\r\n')]),
  };
}

const absent = { exempt: 'No such configuration can be stored, so it always answers 404.' };

export const s3Table: Readonly<Record<string, Entry<ObjectCloud>>> = {
  PutObject: {
    variants: {
      new: uploading('new', 'large'),
      overwrite: uploading('source', 'fresh'),
      inline: uploading('source', 'tiny'),
    },
  },
  PostObject: {
    on: 'object',
    changes: ['object source'],
    prepare: (cloud, at) => policy.act(cloud, at, ''),
    act: (cloud, { bucket }) =>
      s3(cloud, `POST /${bucket}`, formOf({ key: 'source' }, cloud.contents.fresh)),
  },
  CopyObject: {
    variants: {
      new: copying('new'),
      itself: copying('source', { 'x-amz-metadata-directive': 'REPLACE', 'x-amz-meta-a': 'b' }),
      encrypting: copying('new', { 'x-amz-server-side-encryption': 'AES256' }),
    },
  },
  DeleteObject: {
    variants: {
      current: {
        on: 'object',
        changes: ['object source'],
        act: (cloud, { source }) => s3(cloud, `DELETE ${source}`),
      },
      newest: deletingVersion(0),
      oldest: deletingVersion(-1),
    },
  },
  DeleteObjects: {
    on: 'object',
    changes: ['object source', 'object new'],
    prepare: (cloud, at) => copying('new').act(cloud, at, ''),
    act: (cloud, { bucket }) => {
      const body =
        '<Delete><Object><Key>source</Key></Object><Object><Key>new</Key></Object></Delete>';
      return s3(cloud, `POST /${bucket}?delete`, { body });
    },
  },
  CreateMultipartUpload: { on: 'object', changes: ['upload new'], act: begin },
  UploadPart: {
    on: 'object',
    changes: ['upload new'],
    prepare: filled,
    act: (cloud, { headers }, upload) =>
      s3(cloud, `PUT ${upload}&partNumber=1`, { headers, body: cloud.contents.fresh }),
  },
  UploadPartCopy: { on: 'object', changes: ['upload new'], prepare: begin, act: copyPart },
  CompleteMultipartUpload: {
    variants: {
      new: completing(filled, 'new'),
      overwrite: completing(async (cloud, { source, headers }) => {
        const upload = await beginUpload(cloud, source, { headers });
        await s3(cloud, `PUT ${upload}&partNumber=1`, { headers, body: cloud.contents.fresh });
        return upload;
      }, 'source'),
    },
  },
  AbortMultipartUpload: {
    on: 'object',
    changes: ['upload new'],
    prepare: filled,
    act: (cloud, _at, upload) => s3(cloud, `DELETE ${upload}`),
  },
  PutObjectAcl: {
    ...ofObject('acl', ''),
    act: (cloud, { source }) => s3(cloud, `PUT ${source}?acl`, canned),
  },
  PutObjectLegalHold: ofObject('legal-hold', '<LegalHold><Status>ON</Status></LegalHold>'),
  PutObjectRetention: ofObject(
    'retention',
    '<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2091-01-01T00:00:00Z</RetainUntilDate></Retention>',
  ),
  PutObjectTagging: objectTagging,
  DeleteObjectTagging: {
    ...objectTagging,
    prepare: (cloud, at) => objectTagging.act(cloud, at, ''),
    act: (cloud, { source }) => s3(cloud, `DELETE ${source}?tagging`),
  },
  RestoreObject: { exempt: 'No storage class is offline, so it only reads the object.' },

  CreateBucket: {
    on: ['plain'],
    changes: ['bucket new'],
    act: (cloud, { kind }) => s3(cloud, `PUT /${kind}-new`),
    shows: (cloud, { kind }) => shown(cloud, `/${kind}-new?location`),
  },
  DeleteBucket: {
    variants: {
      full: {
        on: 'object',
        changes: [],
        isRefused: true,
        act: (cloud, { bucket }) => s3(cloud, `DELETE /${bucket}`),
      },
      emptied: {
        on: 'object',
        changes: ['bucket new', 'upload new'],
        prepare: async (cloud, at) => {
          await s3(cloud, `PUT /${at.kind}-new`);
          await filled(cloud, { ...at, bucket: `${at.kind}-new` });
        },
        act: (cloud, { kind }) => s3(cloud, `DELETE /${kind}-new`),
      },
    },
  },
  PutBucketAccelerateConfiguration: putting(
    'accelerate',
    '<AccelerateConfiguration><Status>Suspended</Status></AccelerateConfiguration>',
  ),
  PutBucketAcl: {
    ...putting('acl', ''),
    act: (cloud, { bucket }) => s3(cloud, `PUT /${bucket}?acl`, canned),
  },
  PutBucketCors: cors,
  DeleteBucketCors: deleting('cors', cors),
  PutBucketEncryption: encryption,
  DeleteBucketEncryption: deleting('encryption', encryption),
  PutBucketInventoryConfiguration: inventory,
  DeleteBucketInventoryConfiguration: deleting('inventory&id=daily', inventory),
  PutBucketLifecycleConfiguration: lifecycle,
  DeleteBucketLifecycle: deleting('lifecycle', lifecycle),
  PutBucketLogging: putting(
    'logging',
    ({ bucket }) =>
      `<BucketLoggingStatus><LoggingEnabled><TargetBucket>${bucket}</TargetBucket><TargetPrefix>log/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>`,
  ),
  PutBucketNotification: {
    ...putting('notification', '<NotificationConfiguration/>'),
    changes: [],
  },
  PutObjectLockConfiguration: putting(
    'object-lock',
    '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>',
  ),
  PutBucketOwnershipControls: ownership,
  DeleteBucketOwnershipControls: deleting('ownershipControls', ownership),
  PutBucketPolicy: policy,
  DeleteBucketPolicy: deleting('policy', policy),
  PutPublicAccessBlock: publicAccess,
  DeletePublicAccessBlock: deleting('publicAccessBlock', publicAccess),
  PutBucketReplication: replication,
  // Versions that were pending show the status FAILED afterwards.
  DeleteBucketReplication: {
    ...deleting('replication', replication),
    changes: ['bucket', 'object'],
  },
  PutBucketRequestPayment: {
    ...putting(
      'requestPayment',
      '<RequestPaymentConfiguration><Payer>BucketOwner</Payer></RequestPaymentConfiguration>',
    ),
    changes: [],
  },
  PutBucketTagging: tagging,
  DeleteBucketTagging: deleting('tagging', tagging),
  TagResource: {
    ...tagging,
    act: (cloud, at) => {
      const body =
        '<TagResourceRequest><Tags><Tag><Key>k</Key><Value>v</Value></Tag></Tags></TagResourceRequest>';
      return s3(cloud, `POST ${resourceTags(at)}`, { headers: control, body });
    },
  },
  UntagResource: {
    ...deleting('tagging', tagging),
    act: (cloud, at) => s3(cloud, `DELETE ${resourceTags(at)}?tagKeys=k`, { headers: control }),
  },
  PutBucketVersioning: {
    variants: {
      enabled: putting('versioning', versioningOf('Enabled')),
      suspended: putting('versioning', versioningOf('Suspended')),
    },
  },
  PutBucketWebsite: website,
  DeleteBucketWebsite: deleting('website', website),
  DeleteBucketAnalyticsConfiguration: absent,
  DeleteBucketIntelligentTieringConfiguration: absent,
  DeleteBucketMetricsConfiguration: absent,
  QueryApi: { exempt: 'IAM and STS store users, keys and policies, and no data of the fixture.' },
};
