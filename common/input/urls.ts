/**
 * URLs and origins as people type them. A refusal quotes no URL, since a URL may hold a password.
 */
import { badInput } from './bad-input.ts';

/** `URL` alone reads `localhost:9090` as an address with the scheme `localhost`. */
export function parseUrl(text: string, schemes: readonly string[] = ['http', 'https']): URL {
  const starts = schemes.map((scheme) => `${scheme}://`);
  if (!starts.some((start) => text.trim().toLowerCase().startsWith(start)))
    throw badInput(`expected a URL that begins with ${starts.join(' or ')}`);
  const url = URL.parse(text);
  if (url === null) throw badInput('the host or the port of the URL is invalid');
  return url;
}

/** The address of a server, such as `https://example.org:8443`, as `URL.origin` writes it. */
export function parseServerUrl(text: string): string {
  const url = parseUrl(text);
  if (url.href === `${url.origin}/`) return url.origin;
  throw badInput('expected only a scheme, a host and a port, without a path or a user');
}

/**
 * An origin as browsers send it: in lower case, without a final slash or the scheme's own port.
 * `*` stands for any text. Apps have schemes of their own, and sandboxed pages send `null`.
 */
export function parseOrigin(text: string): string {
  const origin = text.trim().toLowerCase().replace(/\/$/, '');
  const hasScheme = origin.includes('://') || origin.includes('*') || origin === 'null';
  if (!hasScheme || !/^([a-z*][a-z\d+.*-]*:\/\/)?[^\s/?#@]+$/.test(origin))
    throw badInput('expected an origin such as https://app.example.org, without a path');
  if (origin.includes('*')) return origin.replace(/^(http:.*):80$|^(https:.*):443$/, '$1$2');
  return /^https?:/.test(origin) ? parseServerUrl(origin) : origin;
}
