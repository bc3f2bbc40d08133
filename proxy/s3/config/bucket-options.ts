/** The common configurations of a bucket as plain options, for `pileus bucket create` and `set`. */

import { Failure } from '#common';
import {
  type Container,
  type Fields,
  replicationField,
  type TagList,
  versioningOf,
  withVersioning,
} from '#objects';
import { parseStoredXml } from '../xml/parse.ts';
import { element, wrap } from '../xml/write.ts';
import { documentOf, withChanges } from './bucket-document.ts';
import { corsDocument, exposedHeaders } from './cors.ts';
import { type LifecycleRule, lifecycleCheckedField, lifecycleDocument } from './lifecycle.ts';
import { loggingDocument } from './logging.ts';
import { notificationDocument } from './notification.ts';
import { type LockMode, objectLockDocument } from './object-lock.ts';
import { encryptionDocument, taggingDocument } from './simple-documents.ts';
import { bucketTagsMax, checkTags } from './tags.ts';
import { websiteDocument } from './website.ts';

/** Without a mode, new objects get no retention unless their upload sets one. */
export interface LockOption {
  readonly mode?: LockMode | undefined;
  readonly days?: number | undefined;
  readonly years?: number | undefined;
}

/** A lifecycle rule. Without any days, the rule of that ID is removed. */
export interface RuleOption {
  readonly id: string;
  readonly prefix?: string | undefined;
  readonly expireDays?: number | undefined;
  readonly expireVersionsDays?: number | undefined;
  readonly expireUploadsDays?: number | undefined;
}

/** An absent option leaves its setting unchanged. */
export interface BucketOptions {
  readonly versioning?: boolean | undefined;
  /** 0 removes the rule. */
  readonly expireDays?: number | undefined;
  readonly expireVersionsDays?: number | undefined;
  readonly encryption?: boolean | undefined;
  readonly website?: boolean | undefined;
  /** Empty removes the rule. */
  readonly corsOrigins?: readonly string[] | undefined;
  /** Object Lock enables versioning, and cannot be removed. */
  readonly objectLock?: LockOption | undefined;
  /** Other rules and tags are kept. */
  readonly lifecycleRules?: readonly RuleOption[] | undefined;
  readonly tags?: TagList | undefined;
}

/** Rules with other IDs, which S3 clients have set, are kept. */
const ruleIds = { objects: 'pileus-expire', versions: 'pileus-expire-versions', cors: 'pileus' };

const defaultSite = {
  indexSuffix: 'index.html',
  errorKey: '404.html',
  redirectAll: undefined,
  rules: [],
};

/** An S3 client may have narrowed the rule of an option, which then says nothing of the bucket. */
const isOfOption = ({ id, enabled, filter, newerNoncurrent }: LifecycleRule): boolean =>
  (id === ruleIds.objects || id === ruleIds.versions) &&
  enabled &&
  filter.prefix === '' &&
  filter.tags.length === 0 &&
  (filter.sizeAbove ?? filter.sizeBelow ?? newerNoncurrent) === undefined;

const deletesNothing = (rule: LifecycleRule): boolean =>
  !rule.expiredMarkers &&
  (rule.expiration ?? rule.noncurrentDays ?? rule.newerNoncurrent ?? rule.abortDays) === undefined;

export function optionsOf(container: Container) {
  const rules = documentOf(lifecycleDocument, container) ?? [];
  const ruleOf = (id: string) => rules.find((rule) => rule.id === id && isOfOption(rule));
  const lock = documentOf(objectLockDocument, container);
  return {
    object_lock: lock === undefined ? null : ({ ...lock.retention } satisfies LockOption),
    expire_uploads_days: ruleOf(ruleIds.objects)?.abortDays ?? null,
    expire_days: ruleOf(ruleIds.objects)?.expiration?.days ?? null,
    expire_versions_days: ruleOf(ruleIds.versions)?.noncurrentDays ?? null,
    lifecycle_rules: rules.length,
    transition_rules: rules.filter(deletesNothing).length,
    encryption: documentOf(encryptionDocument, container)?.algorithm ?? null,
    is_website: container.system[websiteDocument.field] !== undefined,
    cors_origins: [
      ...new Set(documentOf(corsDocument, container)?.flatMap((rule) => rule.origins)),
    ],
  };
}

/** What options can set, and in `others` the names of the settings that only S3's API can. */
export function ownOptionsOf(container: Container) {
  const { system } = container;
  const { object_lock, expire_days, expire_versions_days, is_website } = optionsOf(container);
  const rules = (documentOf(lifecycleDocument, container) ?? []).filter(
    (rule) => !isOfOption(rule),
  );
  const cors = documentOf(corsDocument, container) ?? [];
  const encryption = documentOf(encryptionDocument, container);
  const others = {
    'CORS rules': cors.some(({ id }) => id !== ruleIds.cors),
    'encryption key': encryption !== undefined && encryption.algorithm !== 'AES256',
    'website configuration':
      is_website && system[websiteDocument.field] !== websiteDocument.render(defaultSite),
    replication: replicationField in system,
    'access logging': Boolean(system[loggingDocument.field]),
    notifications: Boolean(system[notificationDocument.field]),
  };
  return {
    ...{ object_lock, expire_days, expire_versions_days, is_website },
    is_encrypted: encryption !== undefined,
    cors_origins: cors.find(({ id }) => id === ruleIds.cors)?.origins ?? [],
    lifecycle_rules: rules.flatMap((rule) => findRuleOption(rule) ?? []),
    tags: documentOf(taggingDocument, container) ?? [],
    others: [
      ...rules.flatMap((rule) => (findRuleOption(rule) ? [] : `lifecycle rule ${rule.id}`)),
      ...Object.entries(others).flatMap(([name, isSet]) => (isSet ? name : [])),
    ],
  };
}

export function withOptions(present: Container, options: BucketOptions): Fields {
  const { encryption, corsOrigins, website, objectLock, tags } = options;
  const versioning = versioningIn(options);
  const system = withChanges(present.system, {
    ...lifecycleChanges(present, options),
    ...(tags && { [taggingDocument.field]: tagsOf(present, tags) }),
    ...(objectLock && { [objectLockDocument.field]: lockOf(objectLock) }),
    ...(encryption !== undefined && {
      [encryptionDocument.field]: encryptionOf(present, encryption),
    }),
    ...(website !== undefined && { [websiteDocument.field]: websiteOf(present, website) }),
    ...(corsOrigins !== undefined && { [corsDocument.field]: corsOf(present, corsOrigins) }),
  });
  if (versioning === undefined || (!versioning && versioningOf(present) === 'off')) return system;
  return withVersioning(system, versioning ? 'enabled' : 'suspended');
}

export const versioningIn = ({ versioning, objectLock }: BucketOptions): boolean | undefined =>
  versioning ?? (objectLock && true);

function lockOf({ mode, days, years }: LockOption): string {
  const text = objectLockDocument.render({ retention: mode && { mode, days, years } });
  // Parsing applies S3's limits.
  return objectLockDocument.render(objectLockDocument.parse(parseStoredXml(text)));
}

function lifecycleChanges(present: Container, options: BucketOptions) {
  const { expireDays: days, expireVersionsDays, lifecycleRules = [] } = options;
  const changes: RuleOption[] = [...lifecycleRules];
  if (days !== undefined)
    changes.push({ id: ruleIds.objects, expireDays: days, expireUploadsDays: days });
  if (expireVersionsDays !== undefined) changes.push({ id: ruleIds.versions, expireVersionsDays });
  if (changes.length === 0) return {};
  if (expireVersionsDays && !versioningIn(options) && versioningOf(present) === 'off')
    throw refused(present, 'keeps no old versions that could expire. Add --versioning on');
  const before = documentOf(lifecycleDocument, present);
  // Rendering the rules of an earlier release again would drop what it did not understand.
  if (before !== undefined && present.system[lifecycleCheckedField] === undefined)
    throw refused(
      present,
      'has lifecycle rules of an earlier release. Check them, and put them again',
    );
  const replaced = new Set(changes.map(({ id }) => id));
  const kept = lifecycleDocument.render((before ?? []).filter(({ id }) => !replaced.has(id)));
  const text = lifecycleDocument.render(
    lifecycleDocument.parse(parseStoredXml(kept + changes.map(renderRule).join(''))),
  );
  return {
    [lifecycleDocument.field]: text || undefined,
    [lifecycleCheckedField]: text ? 'true' : undefined,
  };
}

function renderRule(rule: RuleOption): string {
  const { id, prefix, expireDays, expireVersionsDays, expireUploadsDays } = rule;
  const after = (action: string, unit: string, days = 0) =>
    days === 0 ? '' : wrap(action, element(unit, days));
  const actions =
    after('Expiration', 'Days', expireDays) +
    after('NoncurrentVersionExpiration', 'NoncurrentDays', expireVersionsDays) +
    after('AbortIncompleteMultipartUpload', 'DaysAfterInitiation', expireUploadsDays);
  if (actions === '') return '';
  const markers =
    id === ruleIds.versions ? wrap('Expiration', element('ExpiredObjectDeleteMarker', true)) : '';
  const filter = prefix ? wrap('Filter', element('Prefix', prefix)) : '<Filter/>';
  return wrap(
    'Rule',
    element('ID', id) + filter + element('Status', 'Enabled') + markers + actions,
  );
}

/** Undefined for a rule that does more than options can say. */
function findRuleOption(rule: LifecycleRule): RuleOption | undefined {
  const { id, filter, expiration, noncurrentDays, abortDays } = rule;
  const others = [filter.sizeAbove, filter.sizeBelow, expiration?.dateMs, rule.newerNoncurrent];
  const lists = [filter.tags, rule.transitions, rule.noncurrentTransitions];
  const isPlain = others.every((one) => one === undefined) && lists.flat().length === 0;
  if (id === ruleIds.objects || id === ruleIds.versions) return undefined;
  if (!isPlain || !rule.enabled || rule.expiredMarkers) return undefined;
  return {
    ...{ id, prefix: filter.prefix, expireDays: expiration?.days },
    ...{ expireVersionsDays: noncurrentDays, expireUploadsDays: abortDays },
  };
}

function tagsOf(present: Container, tags: TagList): string | undefined {
  const all = [...new Map([...(documentOf(taggingDocument, present) ?? []), ...tags])];
  checkTags(all, bucketTagsMax);
  return all.length === 0 ? undefined : taggingDocument.render(all);
}

/** A bucket that encrypts with a named key goes on using that key. */
function encryptionOf({ system }: Container, isOn: boolean): string | undefined {
  const rule = { algorithm: 'AES256', keyId: undefined, bucketKey: false, blocked: [] } as const;
  return isOn ? (system[encryptionDocument.field] ?? encryptionDocument.render(rule)) : undefined;
}

/** A configuration that an S3 client has set is kept. */
function websiteOf({ system }: Container, isOn: boolean): string | undefined {
  return isOn ? (system[websiteDocument.field] ?? websiteDocument.render(defaultSite)) : undefined;
}

function corsOf(present: Container, origins: readonly string[]): string | undefined {
  const others = (documentOf(corsDocument, present) ?? []).filter(({ id }) => id !== ruleIds.cors);
  const methods = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'];
  const own = {
    id: ruleIds.cors,
    origins,
    methods,
    headers: ['*'],
    exposed: exposedHeaders,
    maxAgeS: 3_600,
  };
  const text = corsDocument.render(origins.length === 0 ? others : [...others, own]);
  // Parsing applies S3's limits.
  return corsDocument.render(corsDocument.parse(parseStoredXml(text))) || undefined;
}

const refused = ({ name }: Container, why: string) =>
  new Failure('conflict', 'option-refused', `Bucket ${name} ${why}`);
