/** Inventory configurations, which write a bucket's listing to another bucket as CSV. */

import { S3Failure } from '../reply/s3-failure.ts';
import type { XmlNode } from '../xml/parse.ts';
import { malformedXml, shortened } from '../xml/schema.ts';
import { element, wrap } from '../xml/write.ts';
import { enumText, requiredText } from './document-fields.ts';

export const inventoryFields = [
  'Size',
  'LastModifiedDate',
  'StorageClass',
  'ETag',
  'IsMultipartUploaded',
  'ReplicationStatus',
  'EncryptionStatus',
  'ObjectLockRetainUntilDate',
  'ObjectLockMode',
  'ObjectLockLegalHoldStatus',
  'ChecksumAlgorithm',
] as const;
export type InventoryField = (typeof inventoryFields)[number];

export interface Inventory {
  readonly id: string;
  readonly enabled: boolean;
  readonly bucket: string;
  readonly prefix: string;
  readonly filterPrefix: string;
  readonly allVersions: boolean;
  readonly frequency: 'Daily' | 'Weekly';
  readonly fields: readonly InventoryField[];
}

/** One JSON field holds all of a bucket's inventories: the XML content by ID. */
export const inventoryField = 's3-inventory';
export const inventoriesMax = 100;

export function parseInventory(root: XmlNode): Inventory {
  const destination = root.child('Destination')?.child('S3BucketDestination');
  if (destination === undefined) throw malformedXml('Destination has no S3BucketDestination');
  const format = requiredText(destination, 'Format');
  if (format !== 'CSV')
    throw new S3Failure('NotImplemented', {
      message: `The inventory format ${format} is not implemented. Use CSV.`,
    });
  const arn = /^arn:aws[a-z-]*:s3:::([^/]+)$/.exec(requiredText(destination, 'Bucket'))?.[1];
  if (arn === undefined) throw malformedXml('Bucket must be an ARN such as arn:aws:s3:::NAME');
  const optional = root.child('OptionalFields')?.children('Field') ?? [];
  return {
    id: requiredText(root, 'Id'),
    enabled: enumText(root, 'IsEnabled', ['true', 'false']) === 'true',
    bucket: arn,
    prefix: destination.childText('Prefix') ?? '',
    filterPrefix: root.child('Filter')?.childText('Prefix') ?? '',
    allVersions: enumText(root, 'IncludedObjectVersions', ['All', 'Current']) === 'All',
    frequency: enumText(root.child('Schedule'), 'Frequency', ['Daily', 'Weekly']),
    fields: optional.map(({ text }) => fieldOf(text.trim())),
  };
}

function fieldOf(name: string): InventoryField {
  const field = inventoryFields.find((known) => known === name);
  if (field !== undefined) return field;
  throw malformedXml(`unknown Field ${shortened(name)}; expected ${inventoryFields.join(', ')}`);
}

export function renderInventory(inventory: Inventory): string {
  const destination =
    element('Format', 'CSV') +
    element('Bucket', `arn:aws:s3:::${inventory.bucket}`) +
    (inventory.prefix === '' ? '' : element('Prefix', inventory.prefix));
  return (
    wrap('Destination', wrap('S3BucketDestination', destination)) +
    element('IsEnabled', inventory.enabled) +
    (inventory.filterPrefix === ''
      ? ''
      : wrap('Filter', element('Prefix', inventory.filterPrefix))) +
    element('Id', inventory.id) +
    element('IncludedObjectVersions', inventory.allVersions ? 'All' : 'Current') +
    wrap('OptionalFields', inventory.fields.map((field) => element('Field', field)).join('')) +
    wrap('Schedule', element('Frequency', inventory.frequency))
  );
}

export function inventoriesOf(stored: string | undefined): Readonly<Record<string, string>> {
  if (stored === undefined) return {};
  const parsed: unknown = JSON.parse(stored);
  if (typeof parsed !== 'object' || parsed === null) return {};
  return Object.fromEntries(
    Object.entries(parsed).flatMap(([id, inner]) =>
      typeof inner === 'string' ? [[id, inner]] : [],
    ),
  );
}
