/** The routes of operations on objects. The first match wins. */
import type { Container } from '#objects';
import type { Action } from '../../access/action-table.ts';
import type { Operation } from '../context.ts';
import { archivePrefixOf, isArchive } from '../minio/extensions.ts';
import { copyObject } from '../operations/object/copy-object.ts';
import { deleteObject } from '../operations/object/delete-object.ts';
import { getObject } from '../operations/object/get-object.ts';
import { getObjectAttributes } from '../operations/object/get-object-attributes.ts';
import { headObject } from '../operations/object/head-object.ts';
import { getObjectAcl, putObjectAcl } from '../operations/object/object-acl.ts';
import {
  getObjectLegalHold,
  getObjectRetention,
  parseLegalHold,
  parseRetention,
  putObjectLegalHold,
  putObjectRetention,
} from '../operations/object/object-lock.ts';
import {
  deleteObjectTagging,
  getObjectTagging,
  parseTagging,
  putObjectTagging,
} from '../operations/object/object-tagging.ts';
import { extractArchive, putObject } from '../operations/object/put-object.ts';
import { restoreObject } from '../operations/object/restore-object.ts';
import { abortMultipartUpload } from '../operations/upload/abort-multipart-upload.ts';
import { completeMultipartUpload } from '../operations/upload/complete-multipart-upload.ts';
import { createMultipartUpload } from '../operations/upload/create-multipart-upload.ts';
import { listParts } from '../operations/upload/list-parts.ts';
import { uploadPart } from '../operations/upload/upload-part.ts';
import { uploadPartCopy } from '../operations/upload/upload-part-copy.ts';
import { serveWebsite } from '../reply/serve-website.ts';
import { type Served, serve } from './authorizer.ts';
import { onCopy, onCopyWithTags } from './copy-source.ts';
import { type Declaration, type Inputs, plain } from './declaration.ts';
import {
  type DocumentFacts,
  type FoundVersion,
  onContent,
  onDescription,
  onVersion,
  onVersionWith,
} from './find-object.ts';
import * as inputs from './inputs.ts';
import { type Route, rows } from './route.ts';
import { onArchive, onBucket, onSite } from './targets.ts';

const { body, customerKey, missingKey, segments, writeConditions } = inputs;
const anyVersion: Inputs = { versionId: 'version' };
const copySource = 'x-amz-copy-source';

const read: Declaration = {
  actions: ['s3:GetObject'],
  headers: {
    ...inputs.readConditions,
    ...customerKey,
    ...plain('range', 'if-range', 'x-amz-checksum-mode', 'x-amz-server-side-encryption'),
  },
  parameters: { ...anyVersion, ...plain('partNumber', 'response-*') },
  uses: [missingKey, segments],
  returnsObject: true,
  shows: {
    'x-amz-object-lock-mode': 's3:GetObjectRetention',
    'x-amz-object-lock-retain-until-date': 's3:GetObjectRetention',
    'x-amz-object-lock-legal-hold': 's3:GetObjectLegalHold',
    'x-amz-tagging-count': 's3:GetObjectTagging',
  },
};

/** A website's visitors are anonymous. */
export const website: Served = serve(read, onSite, serveWebsite);

const attributes: Declaration = {
  actions: ['s3:GetObjectAttributes', 's3:GetObject'],
  headers: {
    ...inputs.readConditions,
    ...customerKey,
    ...plain('x-amz-object-attributes', 'x-amz-max-parts', 'x-amz-part-number-marker'),
  },
  parameters: anyVersion,
  uses: [missingKey, segments],
};

const upload: Declaration = {
  actions: ['s3:PutObject'],
  headers: {
    ...body,
    ...writeConditions,
    ...inputs.newObject,
    ...inputs.replicaMarks('s3:ReplicateObject'),
  },
  parameters: {},
  creates: true,
};

const storing = serve(upload, onBucket, putObject);
const extracting = serve(upload, onArchive(archivePrefixOf), extractArchive);
const putting: Served = {
  declaration: upload,
  run: (request, services) => (isArchive(request) ? extracting : storing).run(request, services),
};

const source: Inputs = {
  [copySource]: { actions: ['s3:GetObject', 's3:GetObjectVersion'], on: 'the source' },
  ...plain(
    'x-amz-copy-source-range',
    'x-amz-copy-source-server-side-encryption-customer-algorithm',
  ),
};

const copy: Declaration = {
  actions: ['s3:PutObject'],
  headers: {
    ...source,
    ...writeConditions,
    ...inputs.newObject,
    ...plain('x-amz-metadata-directive', 'x-amz-tagging-directive', 'x-amz-checksum-algorithm'),
  },
  parameters: {},
  uses: [
    missingKey,
    segments,
    { actions: ['s3:PutObjectTagging'], on: "the copy, if it gets the source's tags" },
    {
      actions: ['s3:GetObjectTagging', 's3:GetObjectVersionTagging'],
      on: 'the source, if its tags are copied',
      unlessDenied: true,
    },
  ],
  creates: true,
};

const partCopy: Declaration = {
  actions: ['s3:PutObject'],
  headers: { ...source, ...customerKey },
  parameters: plain('uploadId', 'partNumber'),
  uses: [missingKey, segments],
};

const deletion: Declaration = {
  actions: ['s3:DeleteObject'],
  headers: {
    ...plain('if-match', 'x-amz-if-match-size', 'x-amz-if-match-last-modified-time'),
    ...inputs.bypass,
    ...inputs.replicaMarks('s3:ReplicateDelete'),
  },
  parameters: anyVersion,
};

interface VersionInputs {
  readonly headers?: Inputs;
  readonly document?: (document: Buffer) => DocumentFacts;
}

/** An operation on the tags, the ACL or the lock of a version. */
function ofVersion(
  action: Action,
  handler: Operation<FoundVersion>,
  { headers = {}, document }: VersionInputs = {},
): Served {
  return serve(
    { actions: [action], headers, parameters: anyVersion, uses: [missingKey] },
    document === undefined ? onVersion : onVersionWith(document),
    handler,
  );
}

function ofUpload(
  action: Action,
  handler: Operation<Container>,
  { parameters, ...others }: Partial<Pick<Declaration, 'headers' | 'parameters' | 'pageSize'>>,
): Served {
  const declared = { headers: {}, ...others, parameters: { ...plain('uploadId'), ...parameters } };
  return serve({ actions: [action], ...declared }, onBucket, handler);
}

export const objectRoutes: readonly Route[] = [
  ...rows('GET', 'object', [
    ['GetObjectAcl', 'acl', ofVersion('s3:GetObjectAcl', getObjectAcl)],
    ['GetObjectAnnotation', 'annotation'],
    ['ListObjectAnnotations', 'annotations'],
    ['GetObjectAttributes', 'attributes', serve(attributes, onDescription, getObjectAttributes)],
    ['GetObjectLegalHold', 'legal-hold', ofVersion('s3:GetObjectLegalHold', getObjectLegalHold)],
    ['GetObjectRetention', 'retention', ofVersion('s3:GetObjectRetention', getObjectRetention)],
    ['GetObjectTagging', 'tagging', ofVersion('s3:GetObjectTagging', getObjectTagging)],
    ['GetObjectTorrent', 'torrent'],
    [
      'ListParts',
      'uploadId',
      ofUpload('s3:ListMultipartUploadParts', listParts, {
        parameters: plain('max-parts', 'part-number-marker'),
        pageSize: 'max-parts',
      }),
    ],
    ['GetObject', '', serve(read, onContent, getObject)],
  ]),
  ...rows('HEAD', 'object', [['HeadObject', '', serve(read, onDescription, headObject)]]),

  ...rows('PUT', 'object', [
    [
      'PutObjectAcl',
      'acl',
      ofVersion('s3:PutObjectAcl', putObjectAcl, { headers: { ...body, ...inputs.aclDocument } }),
    ],
    ['PutObjectAnnotation', 'annotation'],
    ['UpdateObjectEncryption', 'encryption'],
    [
      'PutObjectLegalHold',
      'legal-hold',
      ofVersion('s3:PutObjectLegalHold', putObjectLegalHold, { document: parseLegalHold }),
    ],
    ['RenameObject', 'renameObject'],
    [
      'PutObjectRetention',
      'retention',
      ofVersion('s3:PutObjectRetention', putObjectRetention, {
        headers: inputs.bypass,
        document: parseRetention,
      }),
    ],
    [
      'PutObjectTagging',
      'tagging',
      ofVersion('s3:PutObjectTagging', putObjectTagging, { document: parseTagging }),
    ],
    ['UploadPartCopy', 'uploadId', serve(partCopy, onCopy, uploadPartCopy), copySource],
    [
      'UploadPart',
      'uploadId',
      ofUpload('s3:PutObject', uploadPart, {
        headers: { ...body, ...customerKey },
        parameters: plain('partNumber'),
      }),
    ],
    ['CopyObject', '', serve(copy, onCopyWithTags, copyObject), copySource],
    ['PutObject', '', putting],
  ]),

  ...rows('DELETE', 'object', [
    ['DeleteObjectAnnotation', 'annotation'],
    ['DeleteObjectTagging', 'tagging', ofVersion('s3:DeleteObjectTagging', deleteObjectTagging)],
    [
      'AbortMultipartUpload',
      'uploadId',
      ofUpload('s3:AbortMultipartUpload', abortMultipartUpload, {
        headers: plain('x-amz-if-match-initiated-time'),
      }),
    ],
    ['DeleteObject', '', serve(deletion, onBucket, deleteObject)],
  ]),

  ...rows('POST', 'object', [
    ['RestoreObject', 'restore', ofVersion('s3:RestoreObject', restoreObject, { headers: body })],
    ['SelectObjectContent', 'select'],
    ['CreateMultipartUpload', 'uploads', serve(upload, onBucket, createMultipartUpload)],
    [
      'CompleteMultipartUpload',
      'uploadId',
      ofUpload('s3:PutObject', completeMultipartUpload, {
        headers: { ...body, ...writeConditions, ...plain('x-amz-mp-object-size') },
      }),
    ],
  ]),
];
