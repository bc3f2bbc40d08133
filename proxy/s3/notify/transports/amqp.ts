/** An AMQP 0-9-1 broker confirms when a queue has taken the persistent message. */

import { type Channel, type ChannelModel, connect as connectAmqp, credentials } from 'amqplib';
import type { Connect } from './transport.ts';

const notFound = 404;

export const connect: Connect = async (endpoint) => {
  const { servers, path, options, user, password = '', cert, tls, signal, lost } = endpoint;
  const [{ host: hostname, port }] = servers;
  const protocol = tls === undefined ? 'amqp' : 'amqps';
  const login = user === '' ? {} : { username: user, password };
  const byCertificate = user === '' && cert !== undefined;
  const client = await connectAmqp(
    { protocol, hostname, port, vhost: encodeURIComponent(path || '/'), ...login },
    {
      ...tls,
      ...{ signal },
      noDelay: true,
      ...(byCertificate && { credentials: credentials.external() }),
    },
  );
  client.on('error', lost).on('close', lost);
  const [queue, exchange] = [options.get('queue'), options.get('exchange') ?? ''];
  // A queue or an exchange that exists keeps its own type and arguments, which a declaration would
  // have to repeat.
  const isMissing = !(await exists(client, (channel) =>
    queue === null ? channel.checkExchange(exchange) : channel.checkQueue(queue),
  ));
  const channel = await client.createConfirmChannel();
  channel.on('error', lost);
  if (isMissing && queue !== null) await channel.assertQueue(queue, { durable: true });
  else if (isMissing)
    await channel.assertExchange(exchange, options.get('type') ?? 'direct', { durable: true });
  // The broker returns a message that no queue takes, and then confirms it.
  channel.on('return', () =>
    lost(new Error('No queue takes the message. Bind one to the exchange')),
  );
  const key = queue ?? options.get('key') ?? '';
  const properties = { persistent: true, mandatory: true, contentType: 'application/json' };
  return {
    publish: (document) =>
      new Promise((resolve, reject) => {
        const confirm = (error: unknown) => (error ? reject(error) : resolve());
        channel.publish(exchange, key, Buffer.from(document), properties, confirm);
      }),
    close: () => client.close(),
  };
};

/** A failed check closes its channel, so each check gets its own channel. */
async function exists(client: ChannelModel, check: (channel: Channel) => Promise<unknown>) {
  const channel = await client.createChannel();
  // The check rejects with the same error.
  channel.on('error', () => undefined);
  try {
    await check(channel);
  } catch (error) {
    if (Object(error).code === notFound) return false;
    throw error;
  }
  await channel.close();
  return true;
}
