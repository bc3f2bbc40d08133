/** Redis confirms with the ID of the new entry of a stream. */

import { Redis } from 'ioredis';
import type { Connect } from './transport.ts';

const streamEntriesMax = 1_000_000;

export const connect: Connect = async ({ url, path, password = '', tls, timeoutMs, lost }) => {
  const server = new URL(url);
  [server.pathname, server.password] = ['', encodeURIComponent(password)];
  const client = new Redis(server.href, {
    ...(tls && { tls }),
    connectTimeout: timeoutMs,
    retryStrategy: () => null,
  });
  client.on('error', lost).on('end', lost);
  const stream = path || 'pileus-notifications';
  return {
    publish: async (document) => {
      await client.xadd(stream, 'MAXLEN', '~', streamEntriesMax, '*', 'event', document);
    },
    probe: async () => void (await client.ping()),
    close: async () => client.disconnect(),
  };
};
