/** The URL of a target: the kind of receiver, its servers, and where a message goes there. */

import { unescape as decodePercent } from 'node:querystring';
import { badInput } from '#common/input/bad-input';

export type TargetKind = keyof typeof kinds;

export interface Server {
  readonly host: string;
  readonly port: number;
}

export interface TargetAddress {
  readonly kind: TargetKind;
  readonly isSecure: boolean;
  readonly user: string;
  /** The URL's own server, and the servers of the option `server`. */
  readonly servers: readonly [Server, ...Server[]];
  /** Decoded, and without its first slash: a topic, a subject, a stream or a virtual host. */
  readonly path: string;
  readonly options: URLSearchParams;
}

interface Kind {
  /** An `s` at the end of the scheme means TLS. */
  readonly scheme: string;
  readonly ports: readonly [plain: number, secure: number];
  /** If absent, the query belongs to the receiver. */
  readonly options?: Readonly<Record<string, RegExp>>;
  readonly path?: readonly [pattern: RegExp, expected: string];
}

const server = /^[^\s/?#@]+$/;
const shortText = /^[ -~]{1,255}$/;

const kinds = {
  webhook: { scheme: 'http', ports: [80, 443] },
  redis: { scheme: 'redis', ports: [6379, 6379] },
  kafka: {
    scheme: 'kafka',
    ports: [9092, 9093],
    options: { server, sasl: /^(plain|scram-sha-256|scram-sha-512)$/ },
    path: [/^[\w.-]{1,249}$/, 'a topic of letters, digits and . _ -'],
  },
  nats: {
    scheme: 'nats',
    ports: [4222, 4222],
    options: { server, jetstream: /^(on|off)$/ },
    path: [/^[^\s\p{Cc}.*>]+(\.[^\s\p{Cc}.*>]+)*$/u, 'a subject without spaces or wildcards'],
  },
  amqp: {
    scheme: 'amqp',
    ports: [5672, 5671],
    options: {
      queue: shortText,
      exchange: shortText,
      key: shortText,
      type: /^(direct|fanout|topic|headers)$/,
    },
  },
  mqtt: {
    scheme: 'mqtt',
    ports: [1883, 8883],
    options: { version: /^(5|3\.1\.1)$/ },
    path: [/^[^+#\p{Cc}]+$/u, 'a topic without wildcards'],
  },
} as const satisfies Readonly<Record<string, Kind>>;

const isKind = (name: string): name is TargetKind => Object.hasOwn(kinds, name);

export const schemes = Object.values(kinds).flatMap(({ scheme }) => [scheme, `${scheme}s`]);

/** For a URL with one of `schemes`. */
export const kindOf = (url: string): TargetKind =>
  Object.keys(kinds)
    .filter(isKind)
    .find((kind) => url.startsWith(kinds[kind].scheme)) ?? 'webhook';

/** Throws unless the URL has all that its kind needs. A refusal quotes nothing of the URL. */
export function addressOf(text: string): TargetAddress {
  const url = new URL(text);
  const kind = kindOf(text);
  const { scheme, ports, options: known, path: rule }: Kind = kinds[kind];
  const isSecure = url.protocol === `${scheme}s:`;
  const path = decodePercent(url.pathname.slice(1));
  const options = url.searchParams;
  if (rule?.[0].test(path) === false) throw badInput(`the path of the URL must be ${rule[1]}`);
  if (known !== undefined) checkOptions(kind, known, options);
  const serverOf = (address: string): Server => {
    const { hostname = '', port = '' } = URL.parse(`tcp://${address}`) ?? {};
    if (hostname === '' && known !== undefined)
      throw badInput('the host or the port of the URL is invalid');
    return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || ports[+isSecure]) };
  };
  const others = known === undefined ? [] : options.getAll('server').map(serverOf);
  const user = decodePercent(url.username);
  return { kind, isSecure, user, servers: [serverOf(url.host), ...others], path, options };
}

export const formatServer = ({ host, port }: Server): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`;

function checkOptions(
  kind: TargetKind,
  known: Readonly<Record<string, RegExp>>,
  options: URLSearchParams,
): void {
  for (const [name, value] of options) {
    const pattern = Object.hasOwn(known, name) ? known[name] : undefined;
    if (pattern === undefined)
      throw badInput(`it has an unknown option after ?. Use ${Object.keys(known).join(', ')}`);
    if (pattern.test(value)) continue;
    const choices = /^\^\((.*)\)\$$/.exec(pattern.source)?.[1]?.replaceAll('\\', '');
    const remedy = choices === undefined ? '' : `. Use ${choices.replaceAll('|', ' or ')}`;
    throw badInput(`its option ${name} is invalid${remedy}`);
  }
  const isQueue = options.has('queue') && options.size === 1;
  if (kind === 'amqp' && !isQueue && (options.has('queue') || !options.has('exchange')))
    throw badInput('end the URL with either ?queue=NAME or ?exchange=NAME&key=KEY');
}
