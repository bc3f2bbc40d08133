/** TLS, logins and refusals of real brokers. Kafka needs Java and Maven. */
// @covers proxy/s3/notify/transports
// @needs root mosquitto nats-server openssl rabbitmq-server

import * as fs from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { nkeys } from '@nats-io/transport-node';
import { Admin } from '@platformatic/kafka';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock, systemNet } from '#common';
import { until } from '#common/testing/until';
import { changed, type TargetChange } from '../../../proxy/s3/notify/targets/definition.ts';
import { openTransport } from '../../../proxy/s3/notify/transports/open-transport.ts';
import { host, startDaemon } from '../daemon.ts';
import { amqp, kafka, login, mqtt, nats, password } from './brokers.ts';

/** Resolves to `sent`, or to the reason why not. */
async function send(change: TargetChange, document = 'refused'): Promise<string> {
  const definition = changed(undefined, { ...change, timeoutMs: 30_000 }, 0);
  const transport = openTransport(definition, systemClock);
  const result = await transport.send(document, 'key').then(() => 'sent', String);
  await transport.close();
  expect(result).not.toContain(password);
  return result;
}

test.each(Object.entries({ nats, mqtt, amqp, kafka }))('%s', async (kind, prepare) => {
  const broker = await prepare();
  const { url, secureUrl } = broker;
  expect(await send({ url })).toContain(kind === 'nats' ? 'refused' : 'ECONNREFUSED');
  await broker.start();
  const read = (name: string) => fs.readFileSync(join(broker.folder, name), 'utf8');
  const [ca, client] = [
    read('ca.pem'),
    { cert: read('client.pem'), privateKey: read('client.key') },
  ];
  expect(await send({ url }, 'plain')).toBe('sent');
  expect(await send({ url: secureUrl, ca, ...client }, 'secure')).toBe('sent');

  expect(await send({ url, password: 'wrong' })).toMatch(/auth|access.refused/i);
  expect(await send({ url: secureUrl, ...client })).toMatch(/certificate/);
  expect(await send({ url: secureUrl, ca })).not.toBe('sent');
  const misnamed = secureUrl.replace('127.0.0.1', 'localhost');
  expect(await send({ url: misnamed, ca, ...client })).toMatch(/does not match/);
  for (const [url, reason] of broker.refusals) expect(await send({ url })).toMatch(reason);
  expect((await broker.messages()).toSorted()).toEqual(['plain', 'secure']);

  for (const url of broker.others) expect(await send({ url }, 'other')).toBe('sent');
  const byCertificate = { url: secureUrl.replace(`${login}@`, ''), ca, ...client };
  if (kind === 'amqp') expect(await send(byCertificate, 'external')).toBe('sent');
});

test('a Kafka topic that returns with fewer partitions fails only the deliveries in progress', async () => {
  const broker = await kafka();
  await broker.start();
  const admin = new Admin({ clientId: 'admin', bootstrapBrokers: [`${host}:${broker.port + 2}`] });
  onTestFinished(() => admin.close());
  const topics = ['shrinking'];
  await admin.createTopics({ topics, partitions: 6, replicas: 1 });
  const url = broker.url.replace('uploads', 'shrinking');
  const transport = openTransport(changed(undefined, { url, timeoutMs: 30_000 }, 0), systemClock);
  onTestFinished(() => transport.close());
  const keys = [...'abcdefghijkl'];
  const sendAll = () => Promise.all(keys.map((key) => transport.send('event', key)));
  await until(sendAll);
  await admin.deleteTopics({ topics });
  await until(() => admin.createTopics({ topics, partitions: 1, replicas: 1 }));
  // The library throws out of a socket's callback, because it looks up a partition that is gone.
  await until(sendAll);
});

test('NATS takes a token, and the signature of a credentials file', async () => {
  const { folder, port } = await nats();
  const start = (port: number, authorization: string) => {
    fs.writeFileSync(join(folder, 'other.conf'), `listen: ${host}:${port}\n${authorization}`);
    return startDaemon(port, ['/usr/sbin/nats-server', '-c', 'other.conf'], { cwd: folder });
  };
  const at = (port: number) => `nats://${host}:${port}/uploads?jetstream=off`;
  await start(port, 'authorization { token: t0ken }');
  expect(await send({ url: at(port), token: 't0ken' })).toBe('sent');
  expect(await send({ url: at(port), token: 'wrong' })).toMatch(/Authorization Violation/);

  const [known, unknown] = [nkeys.createUser(), nkeys.createUser()];
  const block = (name: string, text: string) =>
    `-----BEGIN ${name}-----\n${text}\n------END ${name}------\n\n`;
  const fileOf = (pair: typeof known) =>
    block('NATS USER JWT', 'a.b.c') +
    block('USER NKEY SEED', Buffer.from(pair.getSeed()).toString());
  await start(port + 1, `authorization { users: [{ nkey: ${known.getPublicKey()} }] }`);
  expect(await send({ url: at(port + 1), credentials: fileOf(known) })).toBe('sent');
  expect(await send({ url: at(port + 1), credentials: fileOf(unknown) })).toMatch(/Violation/);
  expect(await send({ url: at(port + 1), credentials: 'no file of NATS' })).toMatch(/credentials/);
});

test('a webhook gets the client certificate', async () => {
  const { folder, port } = await nats();
  const read = (name: string) => fs.readFileSync(join(folder, name), 'utf8');
  const ca = read('ca.pem');
  const own = { ca, cert: read('server.pem'), key: read('server.key'), requestCert: true };
  const server = createServer(own, (_request, response) => response.end());
  await systemNet.listen(server, { host, port });
  onTestFinished(() => server.close().closeAllConnections());
  const url = `https://${host}:${port}/`;
  const client = { cert: read('client.pem'), privateKey: read('client.key') };
  expect(await send({ url, ca, ...client })).toBe('sent');
  expect(await send({ url, ca })).not.toBe('sent');
  expect(await send({ url, ...client })).toMatch(/certificate/);
});
