/** `mc admin config`. `test/external/brokers/` runs the real client. */
// @slow

import { createServer } from 'node:http';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom, systemNet } from '#common';
import { changed } from '../../notify/targets/definition.ts';
import {
  blueKey,
  redKey,
  type S3TestServer,
  startS3TestServer,
  testAuthenticator,
} from '../../testing/s3-test-server.ts';
import { send } from '../../testing/signed-client.ts';
import { encryptBody } from './encrypted-body.ts';
import { keyMappings } from './target-keys.ts';

let world: S3TestServer;
let endpoint: string;
const heard: (string | undefined)[] = [];
const receiver = createServer((request, response) => {
  heard.push(request.headers.authorization);
  response.end();
});

beforeAll(async () => {
  const s3Secret = async (accessKey: string) => {
    const key = await testAuthenticator.s3Secret(accessKey);
    const reseller = accessKey === blueKey.accessKey;
    return key && { ...key, identity: { ...key.identity, reseller } };
  };
  world = await startS3TestServer({ authenticator: { s3Secret } });
  await systemNet.listen(receiver, { host: '127.0.0.1', port: 0 });
  endpoint = `http://127.0.0.1:${Object(receiver.address()).port}/`;
});
afterAll(async () => {
  await world.close();
  receiver.close();
});

async function config(method: 'PUT' | 'DELETE', line: string, key = blueKey) {
  const body = await encryptBody(Buffer.from(line), key.secret, seededRandom(1), 'pbkdf2Aes');
  const path = `/minio/admin/v3/${method === 'PUT' ? 'set' : 'del'}-config-kv`;
  const reply = await send(world, { key, method, path, body });
  return reply.status === 200 ? 'applied' : JSON.parse(String(reply.body)).Code;
}

test("a project's owner can neither read nor change targets", async () => {
  expect(await config('PUT', `notify_webhook:a endpoint=${endpoint}`, redKey)).toBe('AccessDenied');
  expect(await config('DELETE', 'notify_webhook:a', redKey)).toBe('AccessDenied');
  const path = '/minio/admin/v3/get-config-kv?key=notify_webhook';
  expect((await send(world, { key: redKey, path })).status).toBe(403);
  expect(heard).toEqual([]);
});

test('a key that is omitted or given as it was printed keeps its value', async () => {
  for (const keys of [
    `endpoint=${endpoint} auth_token="Splunk x" queue_limit=5`,
    `endpoint=${endpoint}b`,
    `endpoint=${endpoint}c auth_token=***`,
  ])
    expect(await config('PUT', `notify_webhook:a ${keys}`)).toBe('applied');
  expect(await config('DELETE', 'notify_webhook:a auth_token')).toBe('applied');
  expect(heard).toEqual(['Splunk x', 'Splunk x', 'Splunk x', undefined]);
  expect(await config('PUT', 'notify_webhook:a enable=off')).toBe('applied');
  expect(await config('DELETE', 'notify_webhook:a')).toBe('XMinioConfigError');
});

test.each([
  ['notify_webhook:b', 'XMinioConfigError'],
  ['notify_webhook:b endpoint=ftp://host', 'XMinioConfigError'],
  ['notify_webhook:b enable=maybe', 'XMinioConfigError'],
  ['notify_nats:b address=host subject=a client_key=/key', 'XMinioConfigError'],
  ['notify_redis:b address=host', 'NotImplemented'],
  ['region name=x', 'NotImplemented'],
])('%s gets %s', async (line, code) => {
  expect(await config('PUT', line)).toBe(code);
});

test.each([
  ['kafka', 'kafkas://a%40b:p%2F@one:1/topic?server=two%3A2&sasl=scram-sha-256'],
  ['nats', 'nats://one:1/a.b?jetstream=off#token=x'],
  ['nats', 'natss://app:p@one:1/a.b'],
  ['amqp', 'amqp://app:p@one:1/host?exchange=e&key=k&type=topic'],
  ['amqp', 'amqp://one:1/?queue=q'],
  ['mqtt', 'mqtts://app:p@one:1/a/b%20c?version=3.1.1'],
] as const)('the keys of %s say the same as %s', (kind, url) => {
  const { keysOf, routeOf } = keyMappings[kind];
  const target = changed(undefined, { url }, 0);
  expect(changed(target, routeOf(keysOf(target)), 0)).toEqual(target);
});
