/** JetStream confirms when a stream has stored the message, and core NATS when it has read it. */

import { jetstream } from '@nats-io/jetstream';
import {
  connect as connectNats,
  credsAuthenticator,
  type NatsConnection,
} from '@nats-io/transport-node';
import { formatServer } from '../targets/address.ts';
import type { Connect, Endpoint } from './transport.ts';

export const connect: Connect = async (endpoint) => {
  const { servers, path: subject, options, tls, timeoutMs } = endpoint;
  const client = await connectNats({
    name: 'pileus',
    servers: servers.map(formatServer),
    reconnect: false,
    timeout: Math.ceil(timeoutMs / servers.length),
    // Without null, the client would start TLS wherever the server offers it, and trust other CAs.
    tls: tls === undefined ? null : { ...tls, rejectUnauthorized: true },
    ...loginOf(endpoint),
  });
  void reportErrors(client, endpoint.lost);
  const streams = jetstream(client, { timeout: timeoutMs });
  const store = async (document: string) => {
    try {
      await streams.publish(subject, document, { retries: 1 });
    } catch (cause) {
      if (!(cause instanceof Error) || cause.name !== 'JetStreamNotEnabled') throw cause;
      throw new Error(
        `No JetStream stream takes the subject ${subject}. Create one, or end the URL with ?jetstream=off`,
      );
    }
  };
  const broadcast = async (document: string) => {
    client.publish(subject, document);
    await client.flush();
    // A refusal precedes the first answer, and has been reported by the time of the second.
    await client.flush();
  };
  return {
    publish: options.get('jetstream') === 'off' ? broadcast : store,
    close: () => client.close(),
  };
};

function loginOf({ user, password: pass = '', token, credentials }: Endpoint) {
  if (credentials) return { authenticator: credsAuthenticator(Buffer.from(credentials)) };
  if (token) return { token };
  return user === '' ? {} : { user, pass };
}

async function reportErrors(client: NatsConnection, lost: Endpoint['lost']): Promise<void> {
  for await (const status of client.status()) if (status.type === 'error') lost(status.error);
  lost(await client.closed());
}
