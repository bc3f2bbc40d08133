/** Settings of the S3 dialect. */

import { declareSettings, type SettingsOf } from '#common';
import { parseOrigin } from '#common/input/urls';
import { domains, lenient, listOf, matching } from '#common/setting-parsers';
import { parseOpenIdProvider } from './minio/openid-providers.ts';
import { parseTarget } from './notify/targets/definition.ts';

export const s3Settings = declareSettings({
  region: {
    type: 'text',
    default: '',
    parse: matching(/^[a-z0-9-]{0,64}$/, 'up to 64 lower-case letters, digits and hyphens'),
    example: 'eu-west-1',
    about:
      'Region that S3 signatures must use. If empty, any region is accepted and buckets report us-east-1.',
  },
  baseDomains: {
    type: 'text',
    default: '',
    parse: domains,
    example: 's3.example.org',
    about: 'Comma-separated domains for virtual-hosted-style addressing (BUCKET.DOMAIN).',
  },
  corsOrigins: {
    type: 'text',
    default: '',
    parse: listOf(lenient(parseOrigin)),
    example: 'https://*.example.org',
    about:
      'Comma-separated origins whose pages may call buckets that have no CORS configuration; `*` for all, empty for none.',
  },
  followsMinio: {
    type: 'switch',
    default: false,
    about:
      'Serve the requests that MinIO serves and Amazon refuses, as `docs/operator/migrate.md` lists. `pileus server` turns it on.',
  },
  clockSkewMaxS: {
    type: 'integer',
    default: 900,
    min: 1,
    max: 86_400,
    about:
      'Maximum difference between the timestamp of a request and the server clock, in seconds.',
  },
  signingKeysMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    about:
      'Size of the cache of derived signing keys, which has one entry per access key, day and region.',
  },
  documentBytesMax: {
    type: 'integer',
    default: 4_194_304,
    min: 65_536,
    max: 33_554_432,
    about:
      'Maximum size of an XML request body. Completing 10,000 parts with checksums takes about 3 MiB. DeleteObjects always has room for 1,000 keys.',
  },
  storageClasses: {
    type: 'text',
    default: 'STANDARD,REDUCED_REDUNDANCY,STANDARD_IA,ONEZONE_IA,INTELLIGENT_TIERING,GLACIER_IR',
    parse: listOf(matching(/^[A-Z_]+$/, 'a name in capitals')),
    example: 'STANDARD,GLACIER_IR',
    about:
      'Storage classes that clients can request. `proxy.classPolicies` maps them to storage policies; an unmapped class uses the policy of the bucket.',
  },
  lifecycleDayS: {
    type: 'integer',
    default: 86_400,
    min: 1,
    max: 86_400,
    about: 'Length of a day in lifecycle rules, in seconds. Lower it only to test rules.',
  },
  lifecycleRestS: {
    type: 'integer',
    default: 3_600,
    min: 1,
    max: 86_400,
    about: 'Pause between passes of the lifecycle job, in seconds.',
  },
  staleUploadMs: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 31_536_000_000,
    about:
      'A multipart upload that gets no new part for this long is aborted, in every bucket; 0 means never. `pileus server` sets a day in a new folder.',
  },
  websiteDomains: {
    type: 'text',
    default: '',
    parse: domains,
    example: 'web.example.org',
    about: 'Comma-separated domains under which BUCKET.DOMAIN serves a bucket as a static website.',
  },
  notificationTargets: {
    type: 'text',
    default: '',
    parse: listOf(parseTarget, /,/),
    example: 'hook=https://example.org/hook',
    about:
      'Comma-separated NAME=URL targets that each start copies to the stored ones. `pileus target add` needs no restart. Options follow a #, as in `#projects=shop+blog&token=SECRET&format=minio&timeout=30s`.',
  },
  notificationsMax: {
    type: 'integer',
    default: 100_000,
    min: 1,
    max: 1_000_000,
    about:
      'Maximum number of undelivered bucket notifications for each project and target. Changes that would add more get 503.',
  },
  openIdProviders: {
    type: 'text',
    default: '',
    parse: listOf(parseOpenIdProvider, /,/),
    example: 'acme=https://login.example.org/.well-known/openid-configuration#client=s3',
    about:
      'Comma-separated NAME=URL#client=ID of OpenID providers whose tokens AssumeRoleWithWebIdentity accepts, by their discovery documents. Further options: `claim` names the policies (default `policy`), `policies=A+B` gives them to every user, and `project` has them (default `admin`).',
  },
  defaultChecksum: {
    type: 'choice',
    default: 'crc64nvme',
    choices: ['crc64nvme', 'none'],
    about: 'Checksum computed for uploads that carry none. Amazon S3 uses CRC64NVME.',
  },
  deletesInFlightMax: {
    type: 'integer',
    default: 32,
    min: 1,
    max: 1_000,
    about: 'Number of objects that one DeleteObjects request deletes concurrently.',
  },
});

export type S3Settings = SettingsOf<typeof s3Settings>;
