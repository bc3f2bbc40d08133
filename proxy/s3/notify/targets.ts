/** Notification targets: webhooks and Redis streams. */

import { unescape as decodePercent } from 'node:querystring';
import { dispatcherFor, Failure, parseDuration, systemTrust } from '#common';
import { parseRetryAfterMs } from '#common/http/retry-after';
import { badInput } from '#common/input/bad-input';
import { parseUrl } from '#common/input/urls';
import { fieldsOf } from '#common/setting-parsers';
import { type Authenticator, accountOf } from '../../authenticator.ts';

export type EventFormat = 'amazon' | 'minio';

interface Transport {
  /** Rejects unless the target accepted it. The error contains no credentials. */
  send(document: string): Promise<void>;
  /** Ends the deliveries in progress. */
  close(): Promise<void>;
}

export interface Target extends Transport {
  readonly name: string;
  readonly format: EventFormat;
  readonly projects: TargetSetting['projects'];
}

/** By name. */
export type Targets = ReadonlyMap<string, Target>;

const timeoutMsDefault = 5_000;
const timeoutMsMax = 600_000;

export interface TargetSetting {
  readonly name: string;
  readonly format: EventFormat;
  /** Those that may use it: IDs, names in the default domain, or `*` for all. */
  readonly projects: readonly string[];
  /** That of a webhook has no user and password. */
  readonly url: string;
  readonly authorization?: string | undefined;
  readonly timeoutMs: number;
}

export const openTargets = (settings: readonly TargetSetting[]): Targets =>
  new Map(
    settings.map((one) => {
      const transport = one.url.startsWith('http') ? webhook(one) : stream(one);
      return [
        one.name,
        { name: one.name, format: one.format, projects: one.projects, ...transport },
      ];
    }),
  );

/**
 * Parses `NAME=URL#OPTION=VALUE&…`. The options are in the fragment, which is never sent.
 */
export function parseTarget(text: string): TargetSetting {
  const expected = 'NAME=URL, with a comma in it written as %2C';
  const [name = '', address = ''] = fieldsOf(text, /^([^=]+?)\s*=(.+)$/s, expected);
  const url = parseUrl(address, ['http', 'https', 'redis', 'rediss']);
  const {
    format = 'amazon',
    projects: listed = 'admin',
    timeout,
    token,
    ...unknown
  } = optionsOf(url);
  if (Object.keys(unknown).length > 0)
    throw badInput(
      'it has an unknown option after #. Use format=…, projects=…, timeout=… or token=…',
    );
  if (format !== 'amazon' && format !== 'minio')
    throw badInput('it has an unknown format. Use format=amazon or format=minio');
  const projects = listed.split('+');
  if (projects.includes(''))
    throw badInput('it has an empty project. Use projects=NAME+NAME, or projects=* for all');
  const timeoutMs = timeout === undefined ? timeoutMsDefault : (parseDuration(timeout) ?? 0);
  if (timeoutMs < 1 || timeoutMs > timeoutMsMax)
    throw badInput('it has an invalid timeout. Use a duration of up to 10min, such as timeout=30s');
  const isWebhook = url.protocol.startsWith('http');
  const hasUser = url.username !== '' || url.password !== '';
  if (token !== undefined && (hasUser || !isWebhook))
    throw badInput(
      'it cannot have a token. It is for a webhook whose URL has no user and password',
    );
  if (token !== undefined && !/^[!-~]+( [!-~]+)?$/.test(token))
    throw badInput('it has an invalid token. Use TOKEN or SCHEME%20TOKEN, in ASCII');
  url.hash = '';
  if (!isWebhook) return { name, format, projects, url: url.href, timeoutMs };
  const user = Buffer.from(`${decodePercent(url.username)}:${decodePercent(url.password)}`);
  // Like MinIO's `auth_token`, a token may name its own scheme.
  const bearer = token === undefined || token.includes(' ') ? token : `Bearer ${token}`;
  const authorization = hasUser ? `Basic ${user.toString('base64')}` : bearer;
  [url.username, url.password] = ['', ''];
  return { name, format, projects, url: url.href, authorization, timeoutMs };
}

/** Unlike in a query, `+` is itself, as in base64. */
function optionsOf({ hash }: URL): Readonly<Record<string, string | undefined>> {
  // `#projects=` gets appended to targets that have options already, and is no part of a token.
  const pairs = hash === '' ? [] : hash.slice(1).split(/&|#(?=projects=)/);
  return Object.fromEntries(
    pairs.map((pair) => {
      const [name = '', ...value] = pair.split('=');
      return [name, decodePercent(value.join('='))];
    }),
  );
}

/** Amazon's ARNs end with the name. MinIO's are `arn:minio:sqs:REGION:NAME:TYPE`. */
export function findTarget(targets: Targets, arn: string): Target | undefined {
  const fields = arn.split(':');
  const ofMinio = fields[1] === 'minio' ? targets.get(fields[4] ?? '') : undefined;
  return targets.get(arn) ?? ofMinio ?? targets.get(fields.at(-1) ?? '');
}

/** Whether the operator has listed the account's project for the target. */
export async function mayUse(
  { projects }: Pick<Target, 'projects'>,
  account: string,
  directory: Pick<Authenticator, 'findOwner'> | undefined,
): Promise<boolean> {
  if (projects.some((one) => one === '*' || accountOf(one) === account)) return true;
  const owner = await directory?.findOwner?.({ id: account.slice(accountOf('').length) });
  // Whoever manages another domain chooses the names of its projects.
  if (owner === undefined || (owner.domainId ?? 'default') !== 'default') return false;
  return projects.includes(owner.displayName);
}

export function unlistedProject(target: string, account: string): Failure {
  const project = account.slice(accountOf('').length);
  const message = `Project ${project} may not use ${target}. Add it to the target's projects=, or remove its rules`;
  return new Failure('denied', 'target-not-listed', message);
}

export function unknownTarget(name: string): Failure {
  const message = `The notification target ${name} is not in s3.notificationTargets`;
  return new Failure('missing', 'target-missing', message);
}

function webhook({ url, authorization, timeoutMs }: TargetSetting): Transport {
  const running = new Set<AbortController>();
  const post = async (document: string, signal: AbortSignal) => {
    const { request } = await import('undici');
    const answer = await request(url, {
      method: 'POST',
      dispatcher: await dispatcherFor(url),
      headers: { 'content-type': 'application/json', authorization },
      body: document,
      signal,
    });
    await answer.body.dump();
    if (answer.statusCode >= 300)
      throw new Failure('unreachable', 'webhook-refused', 'The webhook refused a notification', {
        facts: { status: answer.statusCode, retryAfterMs: parseRetryAfterMs(answer.headers) },
      });
  };
  return {
    send: async (document) => {
      const attempt = new AbortController();
      const timeout = AbortSignal.timeout(timeoutMs);
      timeout.onabort = () => attempt.abort(timeout.reason);
      running.add(attempt);
      try {
        await post(document, attempt.signal);
      } finally {
        timeout.onabort = null;
        running.delete(attempt);
      }
    },
    close: async () => {
      for (const attempt of running) attempt.abort();
    },
  };
}

const streamEntriesMax = 1_000_000;

/** The library is loaded and the connection opened on first use. */
function stream({ url, timeoutMs: sendMs }: TargetSetting): Transport {
  const server = new URL(url);
  const name = decodePercent(server.pathname.slice(1)) || 'pileus-notifications';
  server.pathname = '';
  let client: Promise<import('ioredis').Redis> | undefined;
  const connect = async () => {
    const { Redis } = await import('ioredis');
    const client = new Redis(server.href, {
      ...(server.protocol === 'rediss:' ? { tls: systemTrust() } : {}),
      maxRetriesPerRequest: 1,
      connectTimeout: sendMs,
      commandTimeout: sendMs,
      // After a failover the old connection is silent, or leads to a replica.
      socketTimeout: sendMs,
      reconnectOnError: ({ message }) => message.startsWith('READONLY'),
      // The notifier retries; a second retry here would add duplicates.
      autoResendUnfulfilledCommands: false,
    });
    // Each command reports its own failure. Without a listener, the library would print them.
    client.on('error', () => undefined);
    return client;
  };
  return {
    send: async (document) => {
      client ??= connect();
      const redis = await client;
      await redis.xadd(name, 'MAXLEN', '~', streamEntriesMax, '*', 'event', document);
    },
    close: async () => {
      if (client !== undefined) (await client).disconnect();
    },
  };
}
