/** Notification targets: webhooks and Redis streams. */
import { dispatcherFor, Failure, systemTrust } from '#common';
import { parseRetryAfterMs } from '#common/http/retry-after';

export interface Target {
  /** Rejects unless the target accepted it. */
  send(document: string): Promise<void>;
  close(): Promise<void>;
}

const sendMs = 5_000;

/** `NAME=URL,NAME=URL`; throws for what is neither a webhook nor a stream. */
export function parseTargets(setting: string): ReadonlyMap<string, Target> {
  const targets = new Map<string, Target>();
  for (const piece of setting.split(',')) {
    if (piece === '') continue;
    const equals = piece.indexOf('=');
    const [name, url] = [piece.slice(0, equals), piece.slice(equals + 1)];
    const { protocol } = URL.canParse(url) ? new URL(url) : { protocol: '' };
    if (equals < 1 || !/^(https?|rediss?):$/.test(protocol))
      throw new Failure(
        'invalid',
        'setting-invalid',
        's3.notificationTargets has an invalid entry. Use NAME=http(s)://… or NAME=redis://HOST:PORT/STREAM',
        {
          facts: { target: name },
        },
      );
    targets.set(name, protocol.startsWith('http') ? webhook(url) : stream(new URL(url)));
  }
  return targets;
}

function webhook(url: string): Target {
  return {
    send: async (document) => {
      const { request } = await import('undici');
      const answer = await request(url, {
        method: 'POST',
        dispatcher: await dispatcherFor(url),
        headers: { 'content-type': 'application/json' },
        body: document,
        signal: AbortSignal.timeout(sendMs),
      });
      await answer.body.dump();
      if (answer.statusCode >= 300)
        throw new Failure(
          'unreachable',
          'webhook-refused',
          'The webhook refused a notification. Check the receiver and s3.notificationTargets',
          {
            facts: { status: answer.statusCode, retryAfterMs: parseRetryAfterMs(answer.headers) },
          },
        );
    },
    close: async () => undefined,
  };
}

const streamEntriesMax = 1_000_000;

/** The library is loaded and the connection opened on first use. */
function stream(url: URL): Target {
  const name = decodeURIComponent(url.pathname.slice(1)) || 'pileus-notifications';
  const server = new URL(url);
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
