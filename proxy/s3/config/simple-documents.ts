/** The shorter documents: ownership, public access, tags, request payment, encryption. */

import type { TagList } from '#objects';
import { publicAccessFlags } from '#objects';
import { type Ownership, ownerships } from '../access/bucket-rights.ts';
import { S3Failure } from '../reply/s3-failure.ts';
import { xmlSchemas } from '../xml/documents.ts';
import type { XmlNode } from '../xml/parse.ts';
import { isTrue, malformedXml } from '../xml/schema.ts';
import { element, optionalElement, wrap } from '../xml/write.ts';
import type { BucketDocument } from './bucket-document.ts';
import { enumText } from './document-fields.ts';
import { bucketTagsMax, parseTagSet, renderTagSet } from './tags.ts';

export const taggingDocument: BucketDocument<TagList> = {
  field: 's3-tagging',
  schema: xmlSchemas.tagging,
  absent: { error: 'NoSuchTagSet' },
  parse: (root) => parseTagSet(root, bucketTagsMax),
  render: renderTagSet,
};

export type Payer = 'BucketOwner' | 'Requester';

export const requestPaymentDocument: BucketDocument<Payer> = {
  field: 's3-request-payment',
  schema: xmlSchemas.requestPayment,
  absent: { inner: element('Payer', 'BucketOwner') },
  parse: (root) => enumText(root, 'Payer', ['BucketOwner', 'Requester'] as const),
  render: (payer) => element('Payer', payer),
  check: (payer) => {
    if (payer === 'Requester')
      throw new S3Failure('NotImplemented', {
        message: 'Requester pays is not implemented. Set Payer to BucketOwner.',
      });
  },
};

export const accelerateDocument: BucketDocument<'Enabled' | 'Suspended'> = {
  field: 's3-accelerate',
  schema: xmlSchemas.accelerate,
  absent: { inner: '' },
  parse: (root) => enumText(root, 'Status', ['Enabled', 'Suspended'] as const),
  render: (status) => element('Status', status),
  check: (status) => {
    if (status === 'Enabled')
      throw new S3Failure('NotImplemented', {
        message: 'Transfer Acceleration is not implemented. Set Status to Suspended.',
      });
  },
};

export function parsePublicAccess(root: XmlNode): string {
  return publicAccessFlags.filter((name) => isTrue(root.childText(name))).join(',');
}

export function renderPublicAccess(stored: string): string {
  const on = stored.split(',');
  return publicAccessFlags.map((name) => element(name, on.includes(name))).join('');
}

export function parseOwnership(root: XmlNode): Ownership {
  return enumText(root.child('Rule'), 'ObjectOwnership', ownerships);
}

export function renderOwnership(ownership: Ownership): string {
  return wrap('Rule', element('ObjectOwnership', ownership));
}

export interface EncryptionRule {
  readonly algorithm: 'AES256' | 'aws:kms';
  readonly keyId: string | undefined;
  readonly bucketKey: boolean;
  /** `SSE-C` refuses new objects with customer-provided keys; `NONE` refuses nothing. */
  readonly blocked: readonly string[];
}

export const encryptionDocument: BucketDocument<EncryptionRule> = {
  field: 's3-encryption',
  schema: xmlSchemas.encryption,
  absent: { error: 'ServerSideEncryptionConfigurationNotFoundError' },
  parse: (root) => {
    const rule = root.child('Rule');
    const by = rule?.child('ApplyServerSideEncryptionByDefault');
    const algorithm = enumText(by, 'SSEAlgorithm', ['AES256', 'aws:kms'] as const);
    const keyId = by?.childText('KMSMasterKeyID')?.trim() || undefined;
    if (keyId !== undefined && algorithm === 'AES256')
      throw malformedXml('KMSMasterKeyID needs the SSEAlgorithm aws:kms');
    const types = rule?.child('BlockedEncryptionTypes')?.children('EncryptionType') ?? [];
    const blocked = types.map((type) => type.text.trim().toUpperCase());
    return { algorithm, keyId, blocked, bucketKey: isTrue(rule?.childText('BucketKeyEnabled')) };
  },
  render: ({ algorithm, keyId, bucketKey, blocked }) =>
    wrap(
      'Rule',
      wrap(
        'ApplyServerSideEncryptionByDefault',
        element('SSEAlgorithm', algorithm) + optionalElement('KMSMasterKeyID', keyId),
      ) +
        element('BucketKeyEnabled', bucketKey) +
        (blocked.length === 0
          ? ''
          : wrap(
              'BlockedEncryptionTypes',
              blocked.map((type) => element('EncryptionType', type)).join(''),
            )),
    ),
  check: async ({ keyId }, { services }) => {
    if (keyId !== undefined) await services.objects.keys.checkExists(keyId);
  },
};
