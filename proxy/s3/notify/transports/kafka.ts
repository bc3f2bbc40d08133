/** Kafka confirms when all in-sync replicas of the partition have the record. */

import { compatibilityPartitioner, ProduceAcks, Producer } from '@platformatic/kafka';
import type { Connect } from './transport.ts';

const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const;

export const connect: Connect = async (endpoint) => {
  const { servers, path: topic, options, user, password = '', tls, timeoutMs } = endpoint;
  const mechanism = mechanisms.find((one) => one.toLowerCase() === options.get('sasl')) ?? 'PLAIN';
  const producer = new Producer({
    clientId: 'pileus',
    bootstrapBrokers: [...servers],
    acks: ProduceAcks.ALL,
    // The broker's own setting decides whether it creates a missing topic.
    autocreateTopics: true,
    // A key goes to the partition that Java's client would choose.
    partitioner: compatibilityPartitioner,
    // A topic that is being created has no leader at first.
    retries: 3,
    retryDelay: 250,
    timeout: timeoutMs,
    // The time must suffice for the next server too.
    connectTimeout: Math.ceil(timeoutMs / servers.length),
    requestTimeout: timeoutMs,
    ...(tls && { tls }),
    ...(user !== '' && { sasl: { mechanism, username: user, password } }),
  });
  // For a topic without partitions, such as an internal topic, `send` would throw out of a
  // callback.
  const probe = async () => {
    const { topics } = await producer.metadata({ topics: [topic] });
    if (!topics.get(topic)?.partitionsCount)
      throw new Error(`The topic ${topic} has no partitions that clients can write to`);
  };
  return {
    publish: async (document, key) => {
      await probe();
      const value = Buffer.from(document);
      await producer.send({ messages: [{ topic, value, ...(key && { key: Buffer.from(key) }) }] });
    },
    probe,
    close: () => producer.close(true),
  };
};
