/** Settings of the HTTP APIs. */

import {
  declareSettings,
  Failure,
  parseAddressRange,
  type SettingsOf,
  TrustedProxies,
} from '#common';
import { parseServerUrl } from '#common/input/urls';
import { exactOrigins, listOf, matching, orEmpty, urlWith } from '#common/setting-parsers';

const publicUrl = { type: 'text', default: '', parse: orEmpty(parseServerUrl) } as const;

const movedPort = { type: 'integer', default: 0, min: 0, max: 65_535 } as const;

export const apiSettings = declareSettings({
  requestsPerSecondMax: {
    type: 'integer',
    default: 1_000,
    min: 0,
    max: 1_000_000,
    about:
      'Rate limit in requests per second, for each user in a project and for each unauthenticated address. Excess requests get 429; 0 disables the limit.',
  },
  requestsBurstMax: {
    type: 'integer',
    default: 5_000,
    min: 1,
    max: 10_000_000,
    about: 'Burst size of the rate limit: the requests that an idle client may send at once.',
  },
  corsOrigins: {
    type: 'text',
    default: '',
    parse: exactOrigins,
    example: 'https://example.org',
    about:
      'Origins whose pages may call the APIs from a browser, separated by commas; `*` for all, empty for none.',
  },
  s3Port: {
    ...movedPort,
    about: 'Port of S3. 0 means the port base plus 1.',
  },
  dashboardPort: {
    ...movedPort,
    about: 'Port of the dashboard. 0 means the port base plus 3.',
  },
  dashboard: { type: 'switch', default: true, about: 'Serves the dashboard.' },
  sftp: { type: 'switch', default: false, about: 'Serves buckets over SFTP.' },
  sftpPort: { ...movedPort, about: 'Port of SFTP. 0 means the port base plus 18.' },
  publicHost: {
    type: 'text',
    default: '',
    parse: matching(/^[\w.-]*$|^[\da-f]*(:[\da-f]*){2,7}$/i, 'a DNS name or an IP address'),
    example: 'cloud.example.org',
    about:
      'The DNS name or IP address at which clients reach the ports of this machine, for the service catalog, `openrc` and the certificate. Empty: the value of `--host`.',
  },
  publicUrl: {
    ...publicUrl,
    example: 'https://cloud.example.org',
    about:
      'The URL of the API port behind a reverse proxy or load balancer, without a path. The service catalog, links, console URLs and `openrc` use it.',
  },
  publicS3Url: {
    ...publicUrl,
    example: 'https://s3.example.org',
    about: 'The URL of the S3 port behind a reverse proxy. Empty: `/s3` below `publicUrl`.',
  },
  publicSwiftUrl: {
    ...publicUrl,
    example: 'https://swift.example.org',
    about:
      'The URL of the Swift port behind a reverse proxy. Empty: `/object-store` below `publicUrl`.',
  },
  publicDashboardUrl: {
    ...publicUrl,
    example: 'https://dashboard.example.org',
    about:
      'The URL of the dashboard behind a reverse proxy. It needs a host name or port of its own.',
  },
  publicCaFile: {
    type: 'text',
    default: '',
    about:
      'The CA certificate (PEM) that `openrc` and `clouds.yaml` tell clients to trust, if a private CA issued the certificate that they see.',
  },
  trustedProxies: {
    type: 'text',
    default: '',
    parse: listOf(parseAddressRange),
    example: '127.0.0.1, 10.0.0.0/24',
    about:
      'IP addresses and CIDR ranges of the reverse proxies that may state the address, scheme and host of a request. Empty: none.',
  },
  proxyHeader: {
    type: 'choice',
    default: 'x-forwarded',
    choices: ['x-forwarded', 'forwarded', 'proxy-protocol'],
    about:
      'How trusted proxies name the client: `X-Forwarded-For`, `-Proto` and `-Host`; `Forwarded` (RFC 7239); or the PROXY protocol, version 1 or 2. The other two are ignored.',
  },
  tls: {
    type: 'switch',
    default: false,
    about:
      "Enables TLS on the public listeners. The cluster's own CA issues the certificate unless `certificateFile` or `acmeDirectory` is set.",
  },
  certificateFile: {
    type: 'text',
    default: '',
    about:
      'Certificate chain (PEM) for the public listeners. A renewed file is in use within a minute.',
  },
  keyFile: {
    type: 'text',
    default: '',
    about: 'The private key of `certificateFile` (PEM).',
  },
  acmeDirectory: {
    type: 'text',
    default: '',
    parse: urlWith('https'),
    example: 'https://acme-v02.api.letsencrypt.org/directory',
    about:
      "Directory URL of an ACME CA, such as Let's Encrypt, that issues and renews the certificate. Empty disables ACME.",
  },
  acmeNames: {
    type: 'text',
    default: '',
    parse: listOf(matching(/^[a-z0-9.-]+$/, 'a DNS name in lower case')),
    example: 'cloud.example.org, s3.example.org',
    about:
      'DNS names in the ACME certificate, separated by commas. Empty: those of `publicHost` and the public URLs, or else `--host`.',
  },
  acmePort: {
    type: 'integer',
    default: 80,
    min: 1,
    max: 65_535,
    about:
      'Local port for ACME HTTP-01 challenges. The CA always connects to port 80, which must be forwarded here.',
  },
  acmeContact: {
    type: 'text',
    default: '',
    parse: orEmpty(matching(/^[^\s@,]+@[^\s@,]+$/, 'an email address')),
    example: 'admin@example.org',
    about: 'Contact email address of the ACME account.',
  },
  acmeTrustFile: {
    type: 'text',
    default: '',
    about:
      "CA certificate (PEM) for the connection to a private ACME server. Empty: the machine's CA store.",
  },
});

export type ApiSettings = SettingsOf<typeof apiSettings>;

const urlSettings = ['publicUrl', 'publicS3Url', 'publicSwiftUrl', 'publicDashboardUrl'] as const;

export const publicUrlsOf = (api: ApiSettings): URL[] =>
  urlSettings.flatMap((name) => URL.parse(api[name]) ?? []);

export function publicNamesOf(api: ApiSettings): string[] {
  const names = publicUrlsOf(api).map(({ hostname }) => hostname.replace(/^\[|\]$/g, ''));
  return [...new Set([api.publicHost.toLowerCase(), ...names])].filter((name) => name !== '');
}

export function trustedProxiesOf(api: ApiSettings): TrustedProxies | undefined {
  if (api.trustedProxies.length === 0) return undefined;
  const tlsPorts = publicUrlsOf(api)
    .filter(({ protocol }) => protocol === 'https:')
    .map(({ port }) => Number(port || 443));
  return new TrustedProxies({ ranges: api.trustedProxies, header: api.proxyHeader, tlsPorts });
}

export function checkApiSettings(api: ApiSettings): void {
  const refuse = (message: string) => new Failure('invalid', 'bad-settings', message);
  if (api.trustedProxies.length === 0 && api.proxyHeader !== 'x-forwarded')
    throw refuse(
      "api.proxyHeader applies only to trusted proxies. Add the proxy's address to api.trustedProxies",
    );
  for (const name of urlSettings.filter((one) => api[one] !== '')) {
    // In particular, HTML that a user has stored must not run in the dashboard's origin.
    const first = urlSettings.find((other) => api[other] === api[name]);
    if (first !== name)
      throw refuse(
        `api.${name} is the same as api.${first}. Give each a host name or port of its own`,
      );
  }
}
