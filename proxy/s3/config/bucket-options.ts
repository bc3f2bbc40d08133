/** The common configurations of a bucket as plain options, for `pileus bucket create` and `set`. */

import { Failure } from '#common';
import { type Container, type Fields, versioningOf, withVersioning } from '#objects';
import { parseStoredXml } from '../xml/parse.ts';
import { element, wrap } from '../xml/write.ts';
import { documentOf, withChanges } from './bucket-document.ts';
import { corsDocument, exposedHeaders } from './cors.ts';
import { lifecycleCheckedField, lifecycleDocument } from './lifecycle.ts';
import { type LockMode, objectLockDocument } from './object-lock.ts';
import { encryptionDocument } from './simple-documents.ts';
import { websiteDocument } from './website.ts';

/** Without a mode, new objects get no retention unless their upload sets one. */
export interface LockOption {
  readonly mode?: LockMode | undefined;
  readonly days?: number | undefined;
  readonly years?: number | undefined;
}

/** What is absent stays as it is. */
export interface BucketOptions {
  readonly versioning?: boolean | undefined;
  /** 0 removes the rule. */
  readonly expireDays?: number | undefined;
  readonly expireVersionsDays?: number | undefined;
  readonly encryption?: boolean | undefined;
  readonly website?: boolean | undefined;
  /** Empty removes the rule. */
  readonly corsOrigins?: readonly string[] | undefined;
  /** It turns versioning on, and cannot be removed. */
  readonly objectLock?: LockOption | undefined;
}

/** Rules with other IDs, which S3 clients have set, are kept. */
const ruleIds = { objects: 'pileus-expire', versions: 'pileus-expire-versions', cors: 'pileus' };

export function optionsOf(container: Container) {
  const rules = documentOf(lifecycleDocument, container) ?? [];
  const ruleOf = (id: string) => rules.find((rule) => rule.id === id && rule.enabled);
  const lock = documentOf(objectLockDocument, container);
  return {
    object_lock: lock === undefined ? null : ({ ...lock.retention } satisfies LockOption),
    expire_uploads_days: ruleOf(ruleIds.objects)?.abortDays ?? null,
    expire_days: ruleOf(ruleIds.objects)?.expiration?.days ?? null,
    expire_versions_days: ruleOf(ruleIds.versions)?.noncurrentDays ?? null,
    lifecycle_rules: rules.length,
    encryption: documentOf(encryptionDocument, container)?.algorithm ?? null,
    is_website: container.system[websiteDocument.field] !== undefined,
    cors_origins: [
      ...new Set(documentOf(corsDocument, container)?.flatMap((rule) => rule.origins)),
    ],
  };
}

export function withOptions(present: Container, options: BucketOptions): Fields {
  const { encryption, corsOrigins, website, objectLock } = options;
  const versioning = versioningIn(options);
  const system = withChanges(present.system, {
    ...lifecycleChanges(present, options),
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
  const { expireDays, expireVersionsDays } = options;
  if (expireDays === undefined && expireVersionsDays === undefined) return {};
  if (expireVersionsDays && !versioningIn(options) && versioningOf(present) === 'off')
    throw refused(present, 'keeps no old versions that could expire. Add --versioning on');
  const before = documentOf(lifecycleDocument, present);
  // Rendering the rules of an earlier release again would drop what it did not understand.
  if (before !== undefined && present.system[lifecycleCheckedField] === undefined)
    throw refused(
      present,
      'has lifecycle rules of an earlier release. Check them, and put them again',
    );
  const markers = wrap('Expiration', element('ExpiredObjectDeleteMarker', true));
  const changes = [
    [
      ruleIds.objects,
      expireDays,
      wrap('Expiration', element('Days', expireDays ?? 0)) +
        wrap('AbortIncompleteMultipartUpload', element('DaysAfterInitiation', expireDays ?? 0)),
    ],
    [
      ruleIds.versions,
      expireVersionsDays,
      markers +
        wrap('NoncurrentVersionExpiration', element('NoncurrentDays', expireVersionsDays ?? 0)),
    ],
  ] as const;
  const isReplaced = (id: string) =>
    changes.some(([own, days]) => own === id && days !== undefined);
  const added = changes
    .filter(([, days]) => days)
    .map(([id, , action]) =>
      wrap('Rule', `${element('ID', id)}<Filter/>${element('Status', 'Enabled')}${action}`),
    );
  const kept = lifecycleDocument.render((before ?? []).filter(({ id }) => !isReplaced(id)));
  const text = lifecycleDocument.render(
    lifecycleDocument.parse(parseStoredXml(kept + added.join(''))),
  );
  return {
    [lifecycleDocument.field]: text || undefined,
    [lifecycleCheckedField]: text ? 'true' : undefined,
  };
}

/** A bucket that encrypts with a named key goes on using it. */
function encryptionOf({ system }: Container, isOn: boolean): string | undefined {
  const rule = { algorithm: 'AES256', keyId: undefined, bucketKey: false, blocked: [] } as const;
  return isOn ? (system[encryptionDocument.field] ?? encryptionDocument.render(rule)) : undefined;
}

/** A configuration that an S3 client has set is kept. */
function websiteOf({ system }: Container, isOn: boolean): string | undefined {
  const site = {
    indexSuffix: 'index.html',
    errorKey: '404.html',
    redirectAll: undefined,
    rules: [],
  };
  return isOn ? (system[websiteDocument.field] ?? websiteDocument.render(site)) : undefined;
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
