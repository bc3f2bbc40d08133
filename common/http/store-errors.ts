/** Says why a request to a foreign store failed, and what to change. */
import { messageOf, systemCodeOf } from '../failure.ts';
import { hasProxy } from './outgoing.ts';

const byCode: readonly (readonly [RegExp, string])[] = [
  [
    /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/,
    'its certificate is not signed by a trusted CA. Name the CA file in AWS_CA_BUNDLE, or as caFile in the file that lists the store',
  ],
  [/ALTNAME_INVALID|PRX_TLS/, "its certificate is for another name. Use the certificate's name"],
  [
    /CERT_(HAS_EXPIRED|NOT_YET)/,
    "its certificate is not valid now. Renew it, or correct this machine's clock",
  ],
  [
    /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/,
    'its port does not use TLS. Check the port, or use http://',
  ],
];

const proxyRemedy = (status: number): string =>
  status === 407
    ? "Give the proxy's user and password in http_proxy and https_proxy"
    : 'Allow the store at the proxy, or list its host name or address in no_proxy, which takes no networks';

/** Explains why a request got no response. The text continues "Cannot reach STORE: ". */
export function whyUnreachable(error: unknown): string {
  const code = error instanceof Error ? String(Reflect.get(error, 'code')) : '';
  const tunnel = /^Proxy response \((\d+)\)/.exec(messageOf(error))?.[1];
  if (tunnel !== undefined)
    return `the proxy answered with HTTP ${tunnel}. ${proxyRemedy(Number(tunnel))}`;
  const network = hasProxy() ? 'the network, the proxy and no_proxy' : 'the network';
  return (
    byCode.find(([pattern]) => pattern.test(code))?.[1] ??
    `${systemCodeOf(error) ?? messageOf(error)}. Check its address and ${network}`
  );
}

const virtualHosts =
  'The store needs virtual-hosted addressing: run "aws configure set s3.addressing_style virtual", or set addressingStyle: virtual in the file that lists the store';

const remedies: ReadonlyMap<string, string> = new Map([
  ['AccessDenied', 'Allow this request for the access key'],
  ['ExpiredToken', 'Renew the session token'],
  ['InvalidAccessKeyId', 'Check the access key and the session token'],
  ['InvalidObjectState', 'Restore the object from its archive storage class'],
  ['InvalidToken', 'Check the session token'],
  ['PathStyleDomainForbidden', virtualHosts],
  ['RequestTimeTooSkewed', "Correct this machine's clock"],
  ['SecondLevelDomainForbidden', virtualHosts],
  ['SignatureDoesNotMatch', 'Check the secret key'],
]);

export interface S3Refusal {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  /** The start of the response's body. */
  readonly text: string;
}

/** An element of S3's error document. */
export const errorField = (text: string, name: string): string | undefined =>
  new RegExp(`<${name}>(${name === 'Message' ? '[^<]' : '[\\w.-]'}{1,300})`).exec(text)?.[1];

/** S3, Swift and Keystone send one of these, also in a response without a body. */
const storeHeaders = ['x-amz-request-id', 'x-trans-id', 'x-openstack-request-id'];

/** For a refusal that bears no sign of the store, whose keys are then not the cause. */
function remedyOnTheWay(status: number, text: string): string | undefined {
  if (status === 413)
    return 'The request is too large for a proxy in front of the store. Raise its limit on the size of bodies, such as client_max_body_size in nginx';
  if (status === 407 || (hasProxy() && [401, 403, 405].includes(status)))
    return `The answer seems to be the proxy's. ${proxyRemedy(status)}`;
  if (status < 500 && /<html/i.test(text))
    return 'The answer is a web page, not that of a store. Check the endpoint, and any proxy in front of the store';
  return undefined;
}

/** Undefined if the response does not tell. */
export function remedyFor({ status, headers, text }: S3Refusal): string | undefined {
  const code = errorField(text, 'Code') ?? '';
  const isStores = code !== '' || storeHeaders.some((name) => name in headers);
  if (!isStores && status >= 400) return remedyOnTheWay(status, text);
  const region = headers['x-amz-bucket-region'] ?? errorField(text, 'Region');
  const isMisdirected =
    status === 301 || /^(AuthorizationHeaderMalformed|InvalidRegion)$/.test(code);
  if (isMisdirected && region)
    return `The bucket is in the region ${region}. Give that region${status === 301 ? ' and its endpoint' : ''}`;
  // Garage has one code for all of these.
  if (code === 'AccessDenied' && /No such key/.test(text))
    return remedies.get('InvalidAccessKeyId');
  if (code === 'AccessDenied' && /Invalid signature/.test(text))
    return remedies.get('SignatureDoesNotMatch');
  return remedies.get(code);
}
