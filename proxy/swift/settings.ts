/** Settings of the Swift dialect. */
import { declareSettings, type SettingsOf } from '#common';

export const defaultPipeline =
  'account-status cname-lookup domain-remap crossdomain recon etag-quoter container-sync cors ratelimit tempurl formpost ' +
  'read-only staticweb bulk copy container-quotas account-quotas versioned-writes expirer';

const names = /^\s*(?:[A-Za-z0-9_.-]+(?:[\s,]+|$))*$/;

export const swiftSettings = declareSettings({
  pipeline: {
    type: 'text',
    default: defaultPipeline,
    about:
      'Middleware stages of a Swift request, in order. A stage that is not listed is disabled.',
  },
  resellerPrefixes: {
    type: 'text',
    default: 'AUTH',
    pattern: names,
    about: 'Prefixes of account names, such as `AUTH SERVICE`. Storage URLs use the first.',
  },
  serviceRoles: {
    type: 'text',
    default: 'SERVICE=service',
    pattern: /^\s*(?:[A-Za-z0-9-]+=[A-Za-z0-9_.-]+(?:[\s,]+|$))*$/,
    about:
      'Roles that X-Service-Token must have for the accounts of a prefix, as `PREFIX=role` pairs.',
  },
  operatorRoles: {
    type: 'text',
    default: 'admin manager member _member_ swiftoperator',
    pattern: names,
    about: 'Roles with full access to the accounts of their project.',
  },
  readerRoles: {
    type: 'text',
    default: 'reader',
    pattern: names,
    about: 'Roles with read-only access to the accounts of their project.',
  },
  systemReaderRoles: {
    type: 'text',
    default: '',
    pattern: names,
    about: 'Roles with read-only access to all accounts.',
  },
  resellerRoles: {
    type: 'text',
    default: 'ResellerAdmin',
    pattern: names,
    about: 'Roles with full access to all accounts.',
  },
  namesInAcls: {
    type: 'switch',
    default: true,
    about:
      'Whether ACLs can refer to projects and users of the default domain by name as well as by ID.',
  },
  projectsInAcls: {
    type: 'switch',
    default: true,
    about:
      'Whether an ACL entry that is the name of a project in the default domain, and not of a role, grants access to all users of that project.',
  },
  accountManagement: {
    type: 'switch',
    default: false,
    about:
      'Whether reseller administrators can create (PUT) and delete (DELETE) accounts. Deleted accounts are purged in the background.',
  },
  reapIntervalMs: {
    type: 'integer',
    default: 60_000,
    min: 10,
    max: 86_400_000,
    about: 'Interval between passes of the account reaper, which purges deleted accounts.',
  },
  expireIntervalMs: {
    type: 'integer',
    default: 60_000,
    min: 10,
    max: 86_400_000,
    about:
      'Interval between passes of the object expirer. An object returns 404 from its X-Delete-At time, even before it is deleted.',
  },
  containersPerAccountMax: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 10_000_000,
    about: 'Maximum number of containers in an account; 0 for no limit.',
  },
  policies: {
    type: 'text',
    default: 'default',
    pattern: /^\s*(?:[A-Za-z0-9_-]+(?:=[A-Za-z0-9_-]+)*(?:[\s,]+|$))+$/,
    about:
      'Storage policy names, with the default first: `gold silver old=deprecated`. Write an alias as `gold=yellow`.',
  },
  encryption: {
    type: 'switch',
    default: false,
    about:
      'Whether the data and user metadata of new Swift objects are encrypted with keys that the cluster manages.',
  },
  etagsQuoted: {
    type: 'switch',
    default: false,
    about:
      'Whether object ETags are quoted by default. An account or a container (X-Container-Rfc-Compliant-Etags) can override it.',
  },
  nameForbiddenChars: {
    type: 'text',
    default: '\'"`<>',
    about: 'Characters that the name-check stage rejects in paths.',
  },
  nameBytesMax: {
    type: 'integer',
    default: 255,
    min: 1,
    max: 8_192,
    about: 'Maximum length of a decoded path that the name-check stage accepts.',
  },
  nameForbiddenPattern: {
    type: 'text',
    default: '/\\./|/\\.\\./|/\\.$|/\\.\\.$',
    about:
      'Regular expression for paths that the name-check stage rejects; empty disables the check.',
  },
  corsAllowOrigin: {
    type: 'text',
    default: '',
    about: 'CORS origins allowed for all containers, in addition to those in container metadata.',
  },
  corsExposeHeaders: {
    type: 'text',
    default: '',
    about: 'Additional response headers that are exposed to CORS requests.',
  },
  corsStrict: {
    type: 'switch',
    default: true,
    about: 'Whether responses to disallowed origins omit all CORS headers.',
  },
  tempUrlMethods: {
    type: 'text',
    default: 'GET HEAD PUT POST DELETE',
    pattern: /^[A-Z ]*$/,
    about: 'HTTP methods allowed for temporary URLs.',
  },
  digests: {
    type: 'text',
    default: 'sha1 sha256 sha512',
    pattern: /^(?:\s*(?:sha1|sha256|sha512))+\s*$/,
    about:
      'HMAC digests allowed for temporary URLs and form uploads. openstacksdk and the Docker registry require sha1.',
  },
  tempUrlIncomingRemove: {
    type: 'text',
    default: 'x-timestamp',
    about: 'Headers removed from requests to temporary URLs. A trailing `*` matches a prefix.',
  },
  tempUrlIncomingAllow: {
    type: 'text',
    default: '',
    about: 'Request headers that are exempt from `tempUrlIncomingRemove`.',
  },
  tempUrlOutgoingRemove: {
    type: 'text',
    default: 'x-object-meta-*',
    about: 'Headers removed from responses to temporary URLs.',
  },
  tempUrlOutgoingAllow: {
    type: 'text',
    default: 'x-object-meta-public-*',
    about: 'Response headers that are exempt from `tempUrlOutgoingRemove`.',
  },
  symlinkHopsMax: {
    type: 'integer',
    default: 2,
    min: 1,
    max: 10,
    about: 'Maximum length of a chain of symlinks.',
  },
  extractFilesMax: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 1_000_000,
    about:
      'Maximum number of files extracted from one uploaded archive; 0 for no limit, as in Swift.',
  },
  extractContainersMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    about: 'Maximum number of containers that one archive extraction can create.',
  },
  extractFailuresMax: {
    type: 'integer',
    default: 1_000,
    min: 1,
    max: 100_000,
    about: 'Number of failed files after which an archive extraction stops.',
  },
  accountRateMax: {
    type: 'number',
    default: 0,
    min: 0,
    max: 1_000_000,
    about: 'Maximum container creations and deletions per second in an account; 0 for no limit.',
  },
  containerRates: {
    type: 'text',
    default: '',
    pattern: /^\s*(?:\d+=\d+(?:\.\d+)?(?:[\s,]+|$))*$/,
    example: '0=100 1000=50',
    about:
      'Maximum object writes and deletions per second in a container, as `OBJECT_COUNT=RATE` pairs. Rates between two counts are interpolated linearly.',
  },
  listingRates: {
    type: 'text',
    default: '',
    pattern: /^\s*(?:\d+=\d+(?:\.\d+)?(?:[\s,]+|$))*$/,
    example: '0=100 1000=50',
    about: 'Maximum listings per second of a container, in the format of `containerRates`.',
  },
  rateSleepMaxMs: {
    type: 'integer',
    default: 60_000,
    min: 0,
    max: 600_000,
    about: 'Longest delay of a rate-limited request. A request that would wait longer gets 498.',
  },
  rateBufferSeconds: {
    type: 'number',
    default: 5,
    min: 0,
    max: 3_600,
    about: 'Seconds of unused rate limit that a client can spend in a burst.',
  },
  rateExempt: {
    type: 'text',
    default: '',
    about: 'Accounts that are exempt from rate limits.',
  },
  rateBlocked: {
    type: 'text',
    default: '',
    about: 'Accounts whose requests are refused with 497.',
  },
  readOnly: {
    type: 'switch',
    default: false,
    about: 'Whether Swift rejects writes in all accounts that are not exempt.',
  },
  readOnlyDeletes: {
    type: 'switch',
    default: false,
    about: 'Whether deletions are allowed in read-only mode.',
  },
  storageDomains: {
    type: 'text',
    default: '',
    pattern: names,
    example: 'storage.example.org',
    about:
      'Domains for host names of the form `container.account.DOMAIN`; empty disables domain remapping.',
  },
  remapPathRoot: {
    type: 'text',
    default: 'v1',
    pattern: /^[A-Za-z0-9.]+$/,
    about: 'First path segment that domain remapping adds to a request.',
  },
  cnameLookups: {
    type: 'switch',
    default: false,
    about: 'Whether unknown host names are resolved in DNS to find a CNAME in a storage domain.',
  },
  cnameDepthMax: {
    type: 'integer',
    default: 1,
    min: 1,
    max: 10,
    about: 'Maximum length of a chain of CNAME records.',
  },
  crossDomainPolicy: {
    type: 'text',
    default: '<allow-access-from domain="*" secure="false" />',
    about: 'Content of /crossdomain.xml; empty disables the page.',
  },
  staticWebUrlBase: {
    type: 'text',
    default: '',
    about:
      'Scheme and host for redirects of static websites, if they differ from those of the request.',
  },
  infoAdminKey: {
    type: 'text',
    default: '',
    about: 'Key that signs requests for the admin section of /info; empty disables the section.',
  },
  syncRealms: {
    type: 'text',
    default: '',
    pattern: /^(?:\s*[A-Za-z0-9_-]+(?:\/[A-Za-z0-9_-]+)?=\S+)*\s*$/,
    example: 'realm=KEY realm/here=https://swift.example.org/v1/',
    about:
      'Container sync realms: `REALM=KEY` for each realm, and `REALM/CLUSTER=URL` for each of its clusters.',
  },
  syncCluster: {
    type: 'text',
    default: '',
    pattern: /^(?:[A-Za-z0-9_-]+\/[A-Za-z0-9_-]+)?$/,
    example: 'realm/here',
    about: 'The `REALM/CLUSTER` entry of `syncRealms` that identifies this cluster.',
  },
  syncIntervalMs: {
    type: 'integer',
    default: 60_000,
    min: 100,
    max: 86_400_000,
    about: 'Longest wait before container sync retries a failed object. Changes are sent at once.',
  },
});

export type SwiftSettings = SettingsOf<typeof swiftSettings>;
