/** The one HTTP client for other systems: the CAs that it trusts, and the site's proxy. */
import { isIP } from 'node:net';
import {
  type ConnectionOptions,
  checkServerIdentity,
  createSecureContext,
  getCACertificates,
  type SecureContext,
} from 'node:tls';
import type { Agent, buildConnector, Dispatcher } from 'undici';
import { readOperatorFile } from '../documents/operator-file.ts';
import { Failure } from '../failure.ts';
import { proxyVariable } from '../system/environment.ts';

export interface Route {
  /** Certificates that are trusted in addition to the machine's. */
  readonly caFile?: string | undefined;
  /** For the cloud's own API and the hardware that it manages, which no proxy reaches. */
  readonly isDirect?: boolean;
}

export interface ClientOptions extends Route, Omit<Agent.Options, 'connect'> {
  /** A `ca` in these options replaces the machine's CAs. */
  readonly connect?: Partial<buildConnector.BuildOptions & ConnectionOptions>;
}

let trusted: SecureContext | undefined;

const machineCas = (): string[] => [
  ...new Set([...getCACertificates('default'), ...getCACertificates('system')]),
];

/** Adds the machine's CAs to Node's, lazily: `--use-system-ca` costs each process 3 MB. */
export function systemTrust(): { readonly secureContext: SecureContext } {
  trusted ??= createSecureContext({ ca: machineCas() });
  return { secureContext: trusted };
}

/** In PEM: further CAs, and a client certificate with its key. */
export interface ClientCertificates {
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly privateKey?: string | undefined;
}

export function clientTrust({
  ca,
  cert,
  privateKey: key,
}: ClientCertificates): ReturnType<typeof systemTrust> {
  if ((ca ?? cert) === undefined) return systemTrust();
  const all = [...machineCas(), ...(ca === undefined ? [] : [ca])];
  return { secureContext: createSecureContext({ ca: all, cert, key }) };
}

export function readCaFile(path: string): string {
  const text = readOperatorFile(path);
  if (text.includes('CERTIFICATE-----')) return text;
  const message = `The CA file ${path} holds no certificate. Give a file in the PEM format`;
  throw new Failure('invalid', 'unreadable-text', message);
}

const trustWith = (caFile: string | undefined): ReturnType<typeof systemTrust> =>
  clientTrust({ ca: caFile === undefined ? undefined : readCaFile(caFile) });

/** Empty without a proxy. As for curl, the scheme is optional. */
function proxyIn(name: string): string {
  const value = proxyVariable(name);
  const url = value === '' || value.includes('://') ? value : `http://${value}`;
  if (url === '' || /^(https?|socks5):$/.test(URL.parse(url)?.protocol ?? '')) return url;
  // The value may hold a password.
  const message = `The variable ${name} is not the URL of a proxy. Use the form http://HOST:PORT`;
  throw new Failure('invalid', 'bad-proxy', message);
}

export const hasProxy = (): boolean =>
  (proxyVariable('https_proxy') || proxyVariable('http_proxy')) !== '';

/** A connection pool of the caller's own, for the scheme of `url`. Only HTTPS loads the CAs. */
export async function openClient(url: string, options: ClientOptions = {}): Promise<Dispatcher> {
  const { caFile, isDirect = false, ...own } = options;
  const isSecure = /^https:/i.test(url);
  const proxy = isDirect ? '' : proxyIn(isSecure ? 'https_proxy' : 'http_proxy');
  const isTrustGiven = own.connect?.ca !== undefined;
  const connect = { ...(isSecure && !isTrustGiven && trustWith(caFile)), ...own.connect };
  // One HTTP/2 connection would have one window for all requests, which a distant line exceeds.
  const agent = { ...own, connect, allowH2: false };
  const { Agent, EnvHttpProxyAgent } = await import('undici');
  if (proxy === '') return new Agent(agent);
  const proxied = {
    ...agent,
    httpProxy: proxy,
    httpsProxy: proxy,
    noProxy: `localhost,127.0.0.1,::1,${proxyVariable('no_proxy')}`,
    ...(proxy.startsWith('https:') && { proxyTls: { ...systemTrust(), ...byAddress(proxy) } }),
  };
  if (!isSecure || !proxy.startsWith('socks5:')) return new EnvHttpProxyAgent(proxied);
  return new Agent({
    allowH2: false,
    factory: (origin) =>
      new EnvHttpProxyAgent({
        ...proxied,
        ...(own.connect?.servername === undefined && { requestTls: byAddress(origin) }),
      }),
  });
}

/**
 * With a proxy, undici passes an IP address as the TLS server name, which Node.js refuses. A
 * reserved name takes its place, and the certificate must still be that of the address.
 */
function byAddress(
  url: string | URL,
): Pick<ConnectionOptions, 'servername' | 'checkServerIdentity'> {
  const address = new URL(url).hostname.replace(/^\[|\]$/g, '');
  if (isIP(address) === 0) return {};
  return {
    servername: 'address.invalid',
    checkServerIdentity: (_, certificate) => checkServerIdentity(address, certificate),
  };
}

const shared = new Map<string, Promise<Dispatcher>>();

/** The shared connection pool for a URL. */
export function dispatcherFor(url: string, route: Route = {}): Promise<Dispatcher> {
  const key = `${/^https:/i.test(url)} ${route.isDirect === true} ${route.caFile ?? ''}`;
  let client = shared.get(key);
  if (client === undefined) {
    client = openClient(url, route);
    shared.set(key, client);
    // The caller gets the failure. The next caller reads the CA file again.
    client.catch(() => shared.delete(key));
  }
  return client;
}

/** For a client that follows redirects, which may change the scheme. */
export async function dispatcherForAny(): Promise<Dispatcher> {
  const plain = await dispatcherFor('http:');
  return (await dispatcherFor('https:')).compose(
    (secure) => (request, handler) =>
      /^https:/i.test(String(request.origin))
        ? secure(request, handler)
        : plain.dispatch(request, handler),
  );
}
