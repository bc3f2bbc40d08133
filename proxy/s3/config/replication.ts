/** Replication rules: which new versions are copied to which buckets. */

import { hash } from 'node:crypto';
import { replicationField } from '#objects';
import { invalidArgument, invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import { isBucketName } from '../request/bucket-name.ts';
import { xmlSchemas } from '../xml/documents.ts';
import type { XmlNode } from '../xml/parse.ts';
import { malformedXml, type XmlElement } from '../xml/schema.ts';
import { element, wrap } from '../xml/write.ts';
import type { BucketDocument } from './bucket-document.ts';
import { enumText, requiredText, wholeNumber } from './document-fields.ts';
import type { BucketArn, ReplicationRule } from './replication-rule.ts';
import { objectTagsMax, parseTags } from './tags.ts';

export interface ReplicationRules {
  readonly role: string;
  /** The highest priority first. */
  readonly rules: readonly ReplicationRule[];
  readonly shown: string;
}

const rulesMax = 1_000;
const destinationsMax = 28;

export const replicationDocument: BucketDocument<ReplicationRules> = {
  field: replicationField,
  schema: xmlSchemas.replication,
  absent: { error: 'ReplicationConfigurationNotFoundError' },
  parse: (root) => {
    const rules = root.children('Rule').map(parseRule);
    checkTogether(rules);
    return {
      role: root.childText('Role')?.trim() ?? '',
      rules: rules.toSorted((a, b) => (b.priority ?? 0) - (a.priority ?? 0)),
      shown: rules.map(({ shown }) => shown).join(''),
    };
  },
  render: ({ role, shown }) => element('Role', role) + shown,
};

const isOn = (node: XmlNode | undefined): boolean =>
  node !== undefined && enumText(node, 'Status', ['Enabled', 'Disabled']) === 'Enabled';

const render = ({ name, text, elements }: XmlElement): string =>
  elements.length === 0 ? element(name, text) : wrap(name, elements.map(render).join(''));

function parseRule(node: XmlNode): ReplicationRule {
  const [filter, markers] = [node.child('Filter'), node.child('DeleteMarkerReplication')];
  const destination = node.child('Destination');
  if (destination === undefined) throw malformedXml('a Rule must have a Destination');
  checkSchemaVersion(node);
  const conditions = filter?.child('And') ?? filter ?? node;
  const selection = {
    prefix: conditions.childText('Prefix') ?? '',
    tags: parseTags(conditions, objectTagsMax),
    takesMarkers: filter === undefined || isOn(markers),
    takesExisting: isOn(node.child('ExistingObjectReplication')),
    takesKms: isOn(node.child('SourceSelectionCriteria')?.child('SseKmsEncryptedObjects')),
    destination: parseArn(requiredText(destination, 'Bucket')),
  };
  if (selection.takesMarkers && selection.tags.length > 0)
    throw invalidRequest(
      'Delete marker replication is not supported if any Tag filter is specified.',
    );
  const kmsKey = destination.child('EncryptionConfiguration')?.childText('ReplicaKmsKeyID')?.trim();
  if (selection.takesKms && !kmsKey)
    throw invalidRequest(
      'ReplicaKmsKeyID must be specified if SseKmsEncryptedObjects tag is present.',
    );
  const translation = destination.child('AccessControlTranslation');
  if (translation !== undefined) enumText(translation, 'Owner', ['Destination']);
  const inner = node.elements
    .filter(({ name }) => name !== 'ID')
    .map(render)
    .join('');
  const id = node.childText('ID')?.trim() || hash('md5', inner);
  if (id.length > 255)
    throw new S3Failure('InvalidArgument', {
      message: 'ID length should not exceed allowed limit of 255',
    });
  const priority = node.child('Priority') === undefined ? 0 : wholeNumber(node, 'Priority');
  if (priority < 0 || priority >= 2 ** 31)
    throw invalidRequest('Priority must be between 0 and 2147483647.');
  return {
    ...selection,
    id,
    scope: hash('md5', JSON.stringify(selection)).slice(0, 16),
    isEnabled: isOn(node),
    priority: filter && priority,
    account: destination.childText('Account')?.trim() || undefined,
    storageClass: destination.childText('StorageClass')?.trim() || undefined,
    kmsKey,
    shown: wrap('Rule', element('ID', id) + inner),
  };
}

function checkSchemaVersion(rule: XmlNode): void {
  const filter = rule.child('Filter');
  const schema = 'for this version of Cross Region Replication configuration schema.';
  if (filter === undefined) {
    const newer = ['Priority', 'DeleteMarkerReplication'].find((name) => rule.child(name));
    if (newer !== undefined)
      throw invalidRequest(`${newer} cannot be used ${schema} Add a Filter to the rule.`);
    return;
  }
  if (rule.child('Prefix') !== undefined)
    throw malformedXml('a Rule must have either Filter or Prefix, not both');
  if (filter.elements.length > 1)
    throw malformedXml('a Filter must have only one of Prefix, Tag and And');
  if (rule.child('DeleteMarkerReplication') === undefined)
    throw invalidRequest(`DeleteMarkerReplication must be specified ${schema}`);
}

function parseArn(arn: string): BucketArn {
  const [, target = '', bucket = ''] = /^arn:aws:s3:([a-z0-9-]{0,63})::(.+)$/.exec(arn) ?? [];
  if (isBucketName(bucket)) return { arn, target, bucket };
  const message =
    'Invalid bucket ARN. Use arn:aws:s3:::BUCKET, or arn:aws:s3:TARGET::BUCKET for a store that the operator has named.';
  throw invalidArgument('Bucket', arn, message);
}

function checkTogether(rules: readonly ReplicationRule[]): void {
  const distinct = (pick: (rule: ReplicationRule) => unknown) => new Set(rules.map(pick)).size;
  if (rules.length > rulesMax)
    throw malformedXml(`the configuration can have at most ${rulesMax} rules`);
  if (distinct(({ id }) => id) < rules.length)
    throw new S3Failure('InvalidArgument', { message: 'Rule Id must be unique' });
  if (distinct(({ priority }) => priority === undefined) > 1)
    throw malformedXml('either all rules must have a Filter, or none');
  const isFirstVersion = rules[0]?.priority === undefined;
  const most = isFirstVersion ? 1 : destinationsMax;
  if (distinct(({ destination }) => destination.arn) > most)
    throw invalidRequest(`Number of distinct destination bucket ARNs cannot exceed ${most}`);
  if (!isFirstVersion && distinct(({ priority }) => priority) < rules.length)
    throw invalidRequest('Found duplicate priority. Give each rule its own Priority.');
  const prefixes = isFirstVersion ? rules.map(({ prefix }) => prefix).sort() : [];
  const overlapping = prefixes.find((prefix, at) => prefixes[at + 1]?.startsWith(prefix));
  if (overlapping !== undefined)
    throw invalidRequest(`Found overlapping prefixes '${overlapping}'`);
}
