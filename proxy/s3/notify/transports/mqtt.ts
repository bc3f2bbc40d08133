/** An MQTT broker confirms with the PUBACK of QoS 1, which in version 5 can also be a refusal. */

import { connectAsync } from 'mqtt';
import type { Connect } from './transport.ts';

export const connect: Connect = async (endpoint) => {
  const { servers, path: topic, options, user, password, tls, timeoutMs, lost } = endpoint;
  const client = await connectAsync(
    '',
    {
      ...servers[0],
      ...tls,
      protocol: tls === undefined ? 'mqtt' : 'mqtts',
      protocolVersion: options.get('version') === '3.1.1' ? 4 : 5,
      ...(user !== '' && { username: user }),
      ...(password !== undefined && { password }),
      reconnectPeriod: 0,
      connectTimeout: timeoutMs,
    },
    false,
  );
  client.on('error', lost).on('close', () => lost(undefined));
  return {
    publish: async (document) => void (await client.publishAsync(topic, document, { qos: 1 })),
    close: () => client.endAsync(true),
  };
};
