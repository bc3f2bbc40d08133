/** The origin of a website: a host name where the visitor can resolve one, and otherwise a port. */
import { noSiteAddress, type Site } from './site-slots.ts';

/** The listener of the site's API on this machine. */
export interface SiteListener {
  readonly host: string;
  readonly port: number;
  readonly isTls: boolean;
  /** The port of slot 0. */
  readonly firstSitePort: number;
  slotOf(site: Site): Promise<number>;
}

export interface SiteNames {
  /** The part of a host name before the domain. Undefined if the site's name cannot be a label. */
  readonly label: string | undefined;
  readonly domains: readonly string[];
}

/** Browsers resolve names below `localhost` themselves, to 127.0.0.1 and ::1. */
export const localDomains = { s3: 'web.localhost', swift: 'swift.localhost' } as const;

const isLocalName = (host: string): boolean =>
  /^(127\.0\.0\.1|\[::1\]|(.+\.)?localhost)$/.test(host);
const isLoopback = (host: string): boolean => isLocalName(host) || /^(127\.[\d.]+|::1)$/.test(host);

export const labelOf = (name: string): string | undefined =>
  /^[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63})*$/.test(name) ? name : undefined;

/**
 * The site's addresses for a client that reaches the API at `endpoint`. The first is the target of
 * redirects. Fails `no-site-address`.
 */
export async function siteUrls(
  site: Site & SiteNames,
  endpoint: URL,
  listener: SiteListener,
): Promise<string[]> {
  const { protocol, hostname, pathname } = endpoint;
  const isDirect = (protocol === 'https:') === listener.isTls;
  // Below a path such as `/s3`, the port is shared by all APIs, and its listener ignores host
  // names.
  const port = isDirect && pathname !== '/' && endpoint.port !== '' ? listener.port : endpoint.port;
  const domains = site.domains.filter((one) => isLocalName(hostname) || !isLocalName(one));
  // No certificate covers the built-in domain.
  if (domains.length === 0 && isLocalName(hostname) && protocol === 'http:')
    domains.push(localDomains[site.api]);
  if (site.label !== undefined && domains.length > 0)
    return domains.map((domain) => `${protocol}//${site.label}.${domain}${port && `:${port}`}/`);
  if (!isDirect || (isLoopback(listener.host) && !isLoopback(hostname)))
    throw noSiteAddress(site, 'the cloud is behind a proxy');
  const { api, account, container } = site;
  const slot = await listener.slotOf({ api, account, container });
  return [`${protocol}//${hostname}:${listener.firstSitePort + slot}/`];
}
