/** Translates between a target and the keys that `mc admin config` has for it. */

import { parseUrl } from '#common/input/urls';
import { addressOf, formatServer, type TargetKind } from '../../notify/targets/address.ts';
import { parseTimeout, type TargetChange } from '../../notify/targets/definition.ts';

export type Keys = Readonly<Record<string, string | undefined>>;

/** What a target's keys say. */
export type Route = Pick<TargetChange, 'password' | 'token' | 'timeoutMs'> & {
  readonly url: string;
};

export interface KeyMapping {
  /** The keys, each with a description for `mc`'s help. The first is required. */
  readonly keys: Readonly<Record<string, string>>;
  /** MinIO's keys for what Pileus always does, or does in its own way. */
  readonly superseded: readonly string[];
  keysOf(route: Route): Keys;
  routeOf(keys: Keys): Route;
}

export const isOn = (text: string | undefined): boolean =>
  /^(on|true|yes|enabled?|1)$/i.test(text ?? '');

const switchOf = (value: boolean) => (value ? 'on' : 'off');

function urlOf(parts: { start: string; user?: string | undefined; path: string; query?: Keys }) {
  const [first = '', ...others] = parts.start.split(',').map((one) => one.trim());
  const url = parseUrl(first, [first.replace(/:.*/s, '')]);
  url.username = encodeURIComponent(parts.user ?? '');
  url.pathname = `/${parts.path.split('/').map(encodeURIComponent).join('/')}`;
  for (const server of others) url.searchParams.append('server', server);
  for (const [name, value] of Object.entries(parts.query ?? {}))
    if (value) url.searchParams.set(name, value);
  return url.href;
}

const webhook: KeyMapping = {
  keys: {
    endpoint: 'the URL of the webhook',
    auth_token: 'a token, or a scheme and a token',
    http_timeout: 'how long an answer may take',
  },
  superseded: [],
  keysOf: ({ url, token, timeoutMs }) => ({
    endpoint: url,
    auth_token: token,
    http_timeout: `${timeoutMs}ms`,
  }),
  routeOf: ({ endpoint = '', auth_token: token = '', http_timeout: timeout }) => ({
    url: parseUrl(endpoint).href,
    token,
    timeoutMs: timeout ? parseTimeout(timeout) : undefined,
  }),
};

const kafka: KeyMapping = {
  keys: {
    brokers: 'comma-separated HOST:PORT',
    topic: 'the topic',
    tls: 'on or off',
    sasl: 'on or off',
    sasl_username: 'the user',
    sasl_password: 'the password',
    sasl_mechanism: 'plain, sha256 or sha512',
  },
  superseded: ['version', 'compression_codec', 'compression_level', 'batch_commit_timeout'],
  keysOf: ({ url, password }) => {
    const { servers, path: topic, isSecure, user, options } = addressOf(url);
    return {
      ...{ brokers: servers.map(formatServer).join(','), topic, tls: switchOf(isSecure) },
      ...{ sasl: switchOf(user !== ''), sasl_username: user, sasl_password: password },
      sasl_mechanism: options.get('sasl')?.replace('scram-sha-', 'sha') ?? 'plain',
    };
  },
  routeOf: (keys) => {
    const login = isOn(keys.sasl) ? keys : {};
    const sasl = login.sasl_mechanism?.toLowerCase().replace(/^sha/, 'scram-sha-');
    const start = `${isOn(keys.tls) ? 'kafkas' : 'kafka'}://${keys.brokers ?? ''}`;
    const query = { sasl: sasl === 'plain' ? undefined : sasl };
    const url = urlOf({ start, user: login.sasl_username, path: keys.topic ?? '', query });
    return { url, password: login.sasl_password ?? '' };
  },
};

const nats: KeyMapping = {
  keys: {
    address: 'comma-separated HOST:PORT',
    subject: 'the subject',
    username: 'the user',
    password: 'the password',
    token: 'a token, in place of a user',
    tls: 'on or off',
    jetstream: 'on to wait until a stream has stored each event',
  },
  superseded: ['ping_interval'],
  keysOf: ({ url, password, token }) => {
    const { servers, path: subject, isSecure, user: username, options } = addressOf(url);
    return {
      ...{ address: servers.map(formatServer).join(','), subject, username, password, token },
      ...{ tls: switchOf(isSecure), jetstream: options.get('jetstream') ?? 'on' },
    };
  },
  routeOf: ({ address = '', subject: path = '', username: user, ...keys }) => {
    const start = `${isOn(keys.tls) ? 'natss' : 'nats'}://${address}`;
    const query = { jetstream: isOn(keys.jetstream) ? undefined : 'off' };
    const { password = '', token = '' } = keys;
    return { url: urlOf({ start, user, path, query }), password, token };
  },
};

const amqp: KeyMapping = {
  keys: {
    url: 'amqp://USER:PASSWORD@HOST:PORT/VHOST',
    exchange: 'the exchange; without it, the routing key names a queue',
    exchange_type: 'the type of the exchange, if it must be created',
    routing_key: 'the routing key',
  },
  superseded: ['durable', 'mandatory', 'delivery_mode', 'publisher_confirms', 'no_wait'],
  keysOf: ({ url }) => {
    const { options } = addressOf(url);
    return {
      url: url.replace(/\?.*/s, ''),
      exchange: options.get('exchange') ?? '',
      exchange_type: options.get('type') ?? '',
      routing_key: options.get('queue') ?? options.get('key') ?? '',
    };
  },
  routeOf: ({ url: text = '', exchange, exchange_type: type, routing_key: key }) => {
    const url = parseUrl(text, ['amqp', 'amqps']);
    for (const [name, value] of Object.entries(exchange ? { exchange, key, type } : { queue: key }))
      if (value) url.searchParams.set(name, value);
    return { url: url.href };
  },
};

const mqtt: KeyMapping = {
  keys: {
    broker: 'tcp://HOST:PORT, or ssl://HOST:PORT for TLS',
    topic: 'the topic',
    username: 'the user',
    password: 'the password',
  },
  superseded: ['qos', 'keep_alive_interval', 'reconnect_interval'],
  keysOf: ({ url, password }) => {
    const { servers, path: topic, isSecure, user: username, options } = addressOf(url);
    const broker = `${isSecure ? 'ssl' : 'tcp'}://${formatServer(servers[0])}`;
    // `version` is not a key of MinIO's. It is listed only so that a change of other keys keeps it.
    return { broker, topic, username, password, version: options.get('version') ?? '' };
  },
  routeOf: ({ broker = '', topic: path = '', username: user, password = '', version }) => {
    const { protocol, host } = parseUrl(broker, ['tcp', 'mqtt', 'ssl', 'tls', 'tcps', 'mqtts']);
    const start = `${/^(tcp|mqtt):$/.test(protocol) ? 'mqtt' : 'mqtts'}://${host}`;
    return { url: urlOf({ start, user, path, query: { version } }), password };
  },
};

/** MinIO writes hashes and lists to Redis, which no reader of them would find in a stream. */
export const keyMappings = { webhook, kafka, nats, amqp, mqtt } satisfies Readonly<
  Record<Exclude<TargetKind, 'redis'>, KeyMapping>
>;
