/** Lifecycle configurations: expiration, transitions, and aborting incomplete uploads. */

import { hash } from 'node:crypto';
import type { TagList } from '#objects';
import type { Action } from '../../access/action-table.ts';
import { invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import { parseIsoTime } from '../request/iso-time.ts';
import { xmlSchemas } from '../xml/documents.ts';
import type { XmlNode } from '../xml/parse.ts';
import { isTrue, malformedXml, shortened } from '../xml/schema.ts';
import { element, optionalElement, wrap } from '../xml/write.ts';
import type { BucketDocument, DocumentHeader } from './bucket-document.ts';
import { enumText, requiredText, wholeNumber } from './document-fields.ts';
import { checkTags, objectTagsMax, renderTag } from './tags.ts';

export interface LifecycleFilter {
  readonly prefix: string;
  readonly tags: TagList;
  readonly sizeAbove: number | undefined;
  readonly sizeBelow: number | undefined;
}

/** A number of days, or a date in milliseconds. */
export interface LifecycleSchedule {
  readonly days?: number;
  readonly dateMs?: number;
}

export interface Transition extends LifecycleSchedule {
  readonly storageClass: string;
}

export interface LifecycleRule {
  readonly id: string;
  readonly enabled: boolean;
  readonly filter: LifecycleFilter;
  /** Returned in the form received: the legacy `Prefix`, or a `Filter`. */
  readonly shown: string;
  readonly expiration: LifecycleSchedule | undefined;
  readonly expiredMarkers: boolean;
  /** 0 for MinIO's rule that only limits the number of noncurrent versions. */
  readonly noncurrentDays: number | undefined;
  readonly newerNoncurrent: number | undefined;
  readonly abortDays: number | undefined;
  readonly transitions: readonly Transition[];
  readonly noncurrentTransitions: readonly {
    readonly days: number;
    readonly storageClass: string;
    /** `NewerNoncurrentVersions`: how many noncurrent versions are retained. */
    readonly newer: number | undefined;
  }[];
}

const rulesMax = 1_000;

/** The stored form of no `NoncurrentDays`. Earlier releases need the element, and wait a day. */
const withoutDays = '<NoncurrentDays>1</NoncurrentDays><WithoutDays>true</WithoutDays>';

/** Which small objects are not transitioned by a rule without a size filter. */
export const transitionMinimum = {
  name: 'x-amz-transition-default-minimum-object-size',
  field: 's3-lifecycle-minimum',
  words: ['all_storage_classes_128K', 'varies_by_storage_class'],
  before: 'varies_by_storage_class',
} as const satisfies DocumentHeader;

export const lifecycleCheckedField = 's3-lifecycle-checked';

export const lifecycleDocument: BucketDocument<readonly LifecycleRule[]> = {
  field: 's3-lifecycle',
  checkedField: lifecycleCheckedField,
  frees: true,
  header: transitionMinimum,
  schema: xmlSchemas.lifecycle,
  absent: { error: 'NoSuchLifecycleConfiguration' },
  parse: (root) => {
    const rules = root.children('Rule').map(parseRule);
    if (rules.length > rulesMax)
      throw malformedXml(`the configuration can have at most ${rulesMax} rules`);
    if (new Set(rules.map(({ id }) => id)).size !== rules.length)
      throw new S3Failure('InvalidArgument', {
        message: 'Rule ID must be unique. Found same ID for more than one rule',
      });
    return rules;
  },
  render: (rules) => rules.map(renderRule).join(''),
  shown: (stored) => stored.replaceAll(withoutDays, ''),
  check: async (rules, { delegate, services }) => {
    for (const rule of rules) checkDays(rule);
    for (const rule of rules) checkSense(rule);
    for (const rule of rules.filter(({ enabled }) => enabled))
      for (const action of deletionsOf(rule))
        await delegate({ work: 'Expiration', action, prefix: rule.filter.prefix });
    for (const { transitions, noncurrentTransitions } of rules)
      for (const { storageClass } of [...transitions, ...noncurrentTransitions])
        checkTransition(storageClass, services.settings);
  },
};

function deletionsOf({ expiration, noncurrentDays }: LifecycleRule): readonly Action[] {
  return [
    ...(expiration === undefined ? [] : (['s3:DeleteObject'] as const)),
    ...(noncurrentDays === undefined ? [] : (['s3:DeleteObjectVersion'] as const)),
  ];
}

/** As in Amazon's API, where days are 32-bit integers. Stored rules may have more. */
const daysMax = 2 ** 31 - 1;

function checkDays(rule: LifecycleRule): void {
  const schedules = [rule.expiration, ...rule.transitions, ...rule.noncurrentTransitions];
  for (const days of [rule.noncurrentDays, rule.abortDays, ...schedules.map((one) => one?.days)])
    if (days !== undefined && days > daysMax)
      throw new S3Failure('InvalidArgument', {
        message: `Rule ${rule.id} has ${days} days. Give at most ${daysMax}, or omit the action`,
      });
}

/** Rejects well-formed rules that have no effect or contradict themselves. */
function checkSense({ filter, expiration, expiredMarkers, transitions }: LifecycleRule): void {
  const about = `for filter '(prefix=${filter.prefix})'`;
  if (expiredMarkers && filter.tags.length > 0)
    throw invalidRequest('ExpiredObjectDeleteMarker cannot be specified with Tags.');
  const { sizeAbove, sizeBelow } = filter;
  if (sizeAbove !== undefined && sizeBelow !== undefined && sizeAbove >= sizeBelow)
    throw invalidRequest(
      "'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'.",
    );
  const all: readonly LifecycleSchedule[] =
    expiration === undefined ? transitions : [...transitions, expiration];
  const dated = all.filter(({ dateMs }) => dateMs !== undefined).length;
  if (dated > 0 && dated < all.length)
    throw invalidRequest(
      `Found mixed 'Date' and 'Days' based Expiration and Transition actions in lifecycle rule ${about}`,
    );
  for (const { days, dateMs } of transitions)
    if ((days ?? dateMs ?? 0) >= (expiration?.days ?? expiration?.dateMs ?? Infinity))
      throw new S3Failure('InvalidArgument', {
        message: `'${days === undefined ? 'Date' : 'Days'}' in the Expiration action ${about} must be greater than '${days === undefined ? 'Date' : 'Days'}' in the Transition action`,
      });
}

function checkTransition(
  storageClass: string,
  settings: { readonly storageClasses: readonly string[] },
): void {
  if (!settings.storageClasses.includes(storageClass))
    throw malformedXml(
      `unknown StorageClass ${shortened(storageClass)}; expected ${settings.storageClasses}`,
    );
}

function parseRule(node: XmlNode): LifecycleRule {
  const input = node.childText('ID')?.trim();
  if (input !== undefined && input.length > 255)
    throw new S3Failure('InvalidArgument', {
      message: 'ID length should not exceed allowed limit of 255',
    });
  const filterNode = node.child('Filter');
  const prefixNode = node.child('Prefix');
  if (filterNode !== undefined && prefixNode !== undefined)
    throw malformedXml('a Rule must have either Filter or Prefix, not both');
  const filter =
    filterNode === undefined ? prefixOnly(prefixNode?.text ?? '') : parseFilter(filterNode);
  const expiration = node.child('Expiration');
  const noncurrent = node.child('NoncurrentVersionExpiration');
  const abort = node.child('AbortIncompleteMultipartUpload');
  const rule: LifecycleRule = {
    id: '',
    enabled: enumText(node, 'Status', ['Enabled', 'Disabled']) === 'Enabled',
    filter,
    shown:
      filterNode === undefined
        ? element('Prefix', filter.prefix)
        : renderFilter(filter, filterNode),
    expiration: expiration === undefined ? undefined : parseExpiration(expiration),
    expiredMarkers: isTrue(expiration?.childText('ExpiredObjectDeleteMarker')),
    noncurrentDays: noncurrent === undefined ? undefined : parseNoncurrentDays(noncurrent),
    newerNoncurrent: optionalNumber(noncurrent, 'NewerNoncurrentVersions'),
    abortDays:
      abort === undefined
        ? undefined
        : positiveDays(abort, 'DaysAfterInitiation', 'AbortIncompleteMultipartUpload'),
    transitions: node.children('Transition').map(parseTransition),
    noncurrentTransitions: node.children('NoncurrentVersionTransition').map((each) => ({
      days: wholeNumber(each, 'NoncurrentDays'),
      storageClass: requiredText(each, 'StorageClass'),
      newer: optionalNumber(each, 'NewerNoncurrentVersions'),
    })),
  };
  checkActions(rule);
  // A rule without an ID gets a deterministic ID.
  return { ...rule, id: input || hash('md5', JSON.stringify(rule)) };
}

function checkActions(rule: LifecycleRule): void {
  const acts =
    rule.expiration !== undefined ||
    rule.expiredMarkers ||
    rule.noncurrentDays !== undefined ||
    rule.abortDays !== undefined ||
    rule.transitions.length > 0 ||
    rule.noncurrentTransitions.length > 0;
  if (!acts) throw invalidRequest('At least one action needs to be specified in a rule.');
  if (rule.abortDays !== undefined && rule.filter.tags.length > 0)
    throw invalidRequest('AbortIncompleteMultipartUpload cannot be specified with Tags.');
}

function prefixOnly(prefix: string): LifecycleFilter {
  return { prefix, tags: [], sizeAbove: undefined, sizeBelow: undefined };
}

function parseFilter(node: XmlNode): LifecycleFilter {
  const and = node.child('And');
  const others = ['Tag', 'ObjectSizeGreaterThan', 'ObjectSizeLessThan'];
  const beside = node.childText('Prefix') ? 'Prefix' : others.find((name) => node.child(name));
  if (and !== undefined && beside !== undefined)
    throw malformedXml(`Filter has ${beside} beside And; move it into And`);
  const from = and ?? node;
  const tags = from
    .children('Tag')
    .map((tag) => [requiredText(tag, 'Key'), tag.childText('Value') ?? ''] as const);
  checkTags(tags, objectTagsMax);
  return {
    prefix: from.child('Prefix')?.text ?? '',
    tags,
    sizeAbove: optionalNumber(from, 'ObjectSizeGreaterThan'),
    sizeBelow: optionalNumber(from, 'ObjectSizeLessThan'),
  };
}

function optionalNumber(node: XmlNode | undefined, name: string): number | undefined {
  if (node?.child(name) === undefined) return undefined;
  const value = wholeNumber(node, name);
  if (value < 0) throw malformedXml(`${name} must not be negative`);
  return value;
}

function positiveDays(node: XmlNode, name: string, action: string): number {
  const days = wholeNumber(node, name);
  if (days <= 0)
    throw new S3Failure('InvalidArgument', {
      message: `'${name}' for ${action} action must be a positive integer`,
    });
  return days;
}

function parseNoncurrentDays(node: XmlNode): number {
  if (node.child('NoncurrentDays') !== undefined && node.child('WithoutDays') === undefined)
    return positiveDays(node, 'NoncurrentDays', 'NoncurrentVersionExpiration');
  if (optionalNumber(node, 'NewerNoncurrentVersions')) return 0;
  throw malformedXml(
    'NoncurrentVersionExpiration needs NoncurrentDays, or NewerNoncurrentVersions of at least 1',
  );
}

function parseExpiration(node: XmlNode): LifecycleSchedule | undefined {
  const days = node.childText('Days');
  const date = node.childText('Date');
  const marker = node.childText('ExpiredObjectDeleteMarker');
  if ([days, date, marker].filter((each) => each !== undefined).length !== 1)
    throw malformedXml('Expiration needs exactly one of Days, Date and ExpiredObjectDeleteMarker');
  if (days !== undefined) return { days: positiveDays(node, 'Days', 'Expiration') };
  return date === undefined ? undefined : { dateMs: midnight(date) };
}

function midnight(text: string): number {
  const ms = parseIsoTime(text.trim());
  if (ms === undefined)
    throw malformedXml(`Date must be an ISO 8601 date, not "${shortened(text)}"`);
  if (ms % 86_400_000 !== 0)
    throw new S3Failure('InvalidArgument', { message: "'Date' must be at midnight GMT" });
  return ms;
}

function parseTransition(node: XmlNode): Transition {
  const storageClass = requiredText(node, 'StorageClass');
  const days = node.childText('Days');
  const date = node.childText('Date');
  if ((days === undefined) === (date === undefined))
    throw malformedXml('Transition needs exactly one of Days and Date');
  if (date !== undefined) return { storageClass, dateMs: midnight(date) };
  const count = wholeNumber(node, 'Days');
  if (count < 0)
    throw new S3Failure('InvalidArgument', {
      message: "'Days' in Transition action must be nonnegative",
    });
  return { storageClass, days: count };
}

function renderFilter(filter: LifecycleFilter, node: XmlNode): string {
  const inner =
    (node.children('Prefix').length > 0 || node.child('And')?.children('Prefix').length
      ? element('Prefix', filter.prefix)
      : '') +
    filter.tags.map(renderTag).join('') +
    optionalElement('ObjectSizeGreaterThan', filter.sizeAbove) +
    optionalElement('ObjectSizeLessThan', filter.sizeBelow);
  return wrap('Filter', node.children('And').length > 0 ? wrap('And', inner) : inner);
}

function renderWhen({ days, dateMs }: LifecycleSchedule): string {
  return (
    optionalElement('Days', days) +
    optionalElement('Date', dateMs === undefined ? undefined : new Date(dateMs).toISOString())
  );
}

function renderRule(rule: LifecycleRule): string {
  const expiration =
    rule.expiration === undefined && !rule.expiredMarkers
      ? ''
      : wrap(
          'Expiration',
          renderWhen(rule.expiration ?? {}) +
            (rule.expiredMarkers ? element('ExpiredObjectDeleteMarker', true) : ''),
        );
  const noncurrent =
    rule.noncurrentDays === undefined
      ? ''
      : wrap(
          'NoncurrentVersionExpiration',
          (rule.noncurrentDays ? element('NoncurrentDays', rule.noncurrentDays) : withoutDays) +
            optionalElement('NewerNoncurrentVersions', rule.newerNoncurrent),
        );
  const abort =
    rule.abortDays === undefined
      ? ''
      : wrap('AbortIncompleteMultipartUpload', element('DaysAfterInitiation', rule.abortDays));
  const transitions = rule.transitions.map((each) =>
    wrap('Transition', renderWhen(each) + element('StorageClass', each.storageClass)),
  );
  const older = rule.noncurrentTransitions.map(({ days, storageClass, newer }) =>
    wrap(
      'NoncurrentVersionTransition',
      element('NoncurrentDays', days) +
        optionalElement('NewerNoncurrentVersions', newer) +
        element('StorageClass', storageClass),
    ),
  );
  return wrap(
    'Rule',
    element('ID', rule.id) +
      rule.shown +
      element('Status', rule.enabled ? 'Enabled' : 'Disabled') +
      expiration +
      noncurrent +
      abort +
      transitions.join('') +
      older.join(''),
  );
}
