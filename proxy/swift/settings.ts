/** Settings of the Swift dialect. */

import { declareSettings, Failure, type SettingsOf } from '#common';
import { parseUrl } from '#common/input/urls';
import {
  domains,
  exactOrigins,
  fieldsOf,
  lenient,
  listOf,
  matching,
  oneOf,
  orEmpty,
  type Parser,
  regularExpression,
  words,
} from '#common/setting-parsers';

export const defaultPipeline =
  'account-status cname-lookup domain-remap crossdomain recon etag-quoter container-sync cors ratelimit tempurl formpost ' +
  'read-only staticweb bulk copy container-quotas account-quotas versioned-writes expirer';

const stageNames = [
  'account-status',
  'cname-lookup',
  'domain-remap',
  'crossdomain',
  'recon',
  'name-check',
  'etag-quoter',
  'container-sync',
  'cors',
  'ratelimit',
  'tempurl',
  'formpost',
  'read-only',
  'staticweb',
  'bulk',
  'copy',
  'container-quotas',
  'account-quotas',
  'versioned-writes',
  'expirer',
] as const;

const parseName = matching(/^[\w.-]+$/, 'a name');
const roles = listOf((text) => parseName(text).toLowerCase());

function parseServiceRole(text: string) {
  const [prefix = '', role = ''] = fieldsOf(text, /^([A-Za-z0-9-]+)=([\w.-]+)$/, 'PREFIX=role');
  return { prefix, role: role.toLowerCase() };
}

function parsePolicy(text: string) {
  const [name = '', ...rest] = matching(
    /^[\w-]+(=[\w-]+)*$/,
    'NAME or NAME=ALIAS',
  )(text).split('=');
  const aliases = rest.filter((alias) => alias !== 'deprecated');
  return { name, aliases, deprecated: rest.includes('deprecated') };
}

function parseRate(text: string): readonly [size: number, rate: number] {
  const [size, rate] = fieldsOf(text, /^(\d+)=(\d+(?:\.\d+)?)$/, 'OBJECT_COUNT=RATE');
  return [Number(size), Number(rate)];
}

const parseRates = (text: string) => listOf(parseRate)(text).toSorted(([a], [b]) => a - b);

const parseUrlBase: Parser<string> = (text, doubt) => {
  lenient((url) => parseUrl(url))(text, doubt);
  return text.replace(/\/+$/, '');
};

/** Names are in lower case. Without a cluster, the value is the realm's key. */
function parseRealmEntry(text: string, doubt: (cause: string) => void) {
  const form = /^([\w-]+)(?:\/([\w-]+))?=(.+)$/;
  const [realm = '', cluster = '', value = ''] = fieldsOf(
    text,
    form,
    'REALM=KEY or REALM/CLUSTER=URL',
  );
  const names = { realm: realm.toLowerCase(), cluster: cluster.toLowerCase() };
  return { ...names, value: cluster === '' ? value : parseUrlBase(value, doubt) };
}

export const swiftSettings = declareSettings({
  pipeline: {
    type: 'text',
    default: defaultPipeline,
    parse: listOf(oneOf(stageNames)),
    about:
      'Middleware stages of a Swift request, in order. A stage that is not listed is disabled.',
  },
  resellerPrefixes: {
    type: 'text',
    default: 'AUTH',
    parse: listOf(parseName),
    about: 'Prefixes of account names, such as `AUTH SERVICE`. Storage URLs use the first.',
  },
  serviceRoles: {
    type: 'text',
    default: 'SERVICE=service',
    parse: listOf(parseServiceRole),
    about:
      'Roles that X-Service-Token must have for the accounts of a prefix, as `PREFIX=role` pairs.',
  },
  operatorRoles: {
    type: 'text',
    default: 'admin manager member _member_ swiftoperator',
    parse: roles,
    about: 'Roles with full access to the accounts of their project.',
  },
  readerRoles: {
    type: 'text',
    default: 'reader',
    parse: roles,
    about: 'Roles with read-only access to the accounts of their project.',
  },
  systemReaderRoles: {
    type: 'text',
    default: '',
    parse: roles,
    about: 'Roles with read-only access to all accounts.',
  },
  resellerRoles: {
    type: 'text',
    default: 'ResellerAdmin',
    parse: roles,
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
    parse: listOf(parsePolicy),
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
    parse: regularExpression((text) => new RegExp(text, 'u')),
    about:
      'Regular expression for paths that the name-check stage rejects; empty disables the check.',
  },
  corsAllowOrigin: {
    type: 'text',
    default: '',
    parse: exactOrigins,
    about: 'CORS origins allowed for all containers, in addition to those in container metadata.',
  },
  corsExposeHeaders: {
    type: 'text',
    default: '',
    parse: words,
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
    parse: listOf(matching(/^[A-Z]+$/, 'an HTTP method in capitals')),
    about: 'HTTP methods allowed for temporary URLs.',
  },
  digests: {
    type: 'text',
    default: 'sha1 sha256 sha512',
    parse: listOf(oneOf(['sha1', 'sha256', 'sha512']), /[\s,]|(?=sha)/),
    about:
      'HMAC digests allowed for temporary URLs and form uploads. openstacksdk and the Docker registry require sha1.',
  },
  tempUrlIncomingRemove: {
    type: 'text',
    default: 'x-timestamp',
    parse: words,
    about: 'Headers removed from requests to temporary URLs. A trailing `*` matches a prefix.',
  },
  tempUrlIncomingAllow: {
    type: 'text',
    default: '',
    parse: words,
    about: 'Request headers that are exempt from `tempUrlIncomingRemove`.',
  },
  tempUrlOutgoingRemove: {
    type: 'text',
    default: 'x-object-meta-*',
    parse: words,
    about: 'Headers removed from responses to temporary URLs.',
  },
  tempUrlOutgoingAllow: {
    type: 'text',
    default: 'x-object-meta-public-*',
    parse: words,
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
    parse: parseRates,
    example: '0=100 1000=50',
    about:
      'Maximum object writes and deletions per second in a container, as `OBJECT_COUNT=RATE` pairs. Rates between two counts are interpolated linearly.',
  },
  listingRates: {
    type: 'text',
    default: '',
    parse: parseRates,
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
    parse: words,
    about: 'Accounts that are exempt from rate limits.',
  },
  rateBlocked: {
    type: 'text',
    default: '',
    parse: words,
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
    parse: domains,
    example: 'storage.example.org',
    about:
      'Domains for host names of the form `container.account.DOMAIN`; empty disables domain remapping.',
  },
  remapPathRoot: {
    type: 'text',
    default: 'v1',
    parse: matching(/^[A-Za-z0-9.]+$/, 'letters, digits and dots'),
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
    parse: orEmpty(parseUrlBase),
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
    parse: listOf(parseRealmEntry, /\s/),
    example: 'realm=KEY realm/here=https://swift.example.org/v1/',
    about:
      'Container sync realms: `REALM=KEY` for each realm, and `REALM/CLUSTER=URL` for each of its clusters.',
  },
  syncCluster: {
    type: 'text',
    default: '',
    parse: orEmpty(matching(/^[\w-]+\/[\w-]+$/, 'REALM/CLUSTER')),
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

/** An invalid pattern matters only to its stage. */
export function checkNamePattern({ pipeline, nameForbiddenPattern: pattern }: SwiftSettings): void {
  if (pattern.regExp !== undefined || !pipeline.includes('name-check')) return;
  const message = `swift.nameForbiddenPattern must be a valid regular expression pattern=${pattern.text}`;
  throw new Failure('invalid', 'bad-settings', message);
}
