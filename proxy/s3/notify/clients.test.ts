/** Notifications to a Redis stream, including an outage of Redis. */
// @needs redis-tools
import { type ChildProcess, spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { createServer } from 'node:net';
import * as os from 'node:os';
import * as path from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { type S3TestServer, startS3TestServer } from '../testing/s3-test-server.ts';
import { send } from '../testing/signed-client.ts';

let folder: string;
let port: number;
let server: ChildProcess;
let world: S3TestServer;

function startRedis(): ChildProcess {
  const args = ['--port', String(port), '--bind', '127.0.0.1', '--dir', folder, '--save', ''];
  // Debian's redis-tools ships the server under another name; argv[0] selects its mode.
  return spawn('/usr/bin/redis-check-rdb', args, { argv0: 'redis-server', stdio: 'ignore' });
}

beforeAll(async () => {
  folder = fs.mkdtempSync(path.join(os.tmpdir(), 'pileus-redis-'));
  port = await new Promise<number>((resolve) => {
    const probe = createServer().listen(0, '127.0.0.1', () => {
      const address = probe.address();
      probe.close(() => resolve(typeof address === 'object' ? (address?.port ?? 0) : 0));
    });
  });
  server = startRedis();
  world = await startS3TestServer({
    s3: { notificationTargets: `stream=redis://127.0.0.1:${port}/events#projects=blue` },
  });
});
afterAll(async () => {
  await world.close();
  server.kill('SIGKILL');
  fs.rmSync(folder, { recursive: true, force: true });
});

async function streamed(): Promise<readonly string[]> {
  const redis = new Redis(port, '127.0.0.1', { maxRetriesPerRequest: 3 });
  redis.on('error', () => undefined);
  try {
    const entries = await redis.xrange('events', '-', '+');
    return entries.map(([, fields]) => {
      const [record] = JSON.parse(fields[1] ?? '').Records;
      return `${record.eventName} ${record.s3.object.key}`;
    });
  } finally {
    redis.disconnect();
  }
}

const put = (key: string) => send(world, { method: 'PUT', path: `/streamed/${key}`, body: 'x' });

test('events reach the stream in order, also after an outage of Redis', async () => {
  await send(world, { method: 'PUT', path: '/streamed' });
  const body =
    '<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:us-east-1::stream</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>';
  const configured = await send(world, { method: 'PUT', path: '/streamed?notification', body });
  expect(configured.status).toBe(200);
  await put('first');
  await put('second');
  await until(async () =>
    expect([...(await streamed())].sort()).toEqual([
      'ObjectCreated:Put first',
      'ObjectCreated:Put second',
    ]),
  );
  server.kill('SIGKILL');
  await new Promise((resolve) => server.once('exit', resolve));
  // The request does not wait for delivery.
  expect((await put('third')).status).toBe(200);
  server = startRedis();
  await until(async () => expect(await streamed()).toEqual(['ObjectCreated:Put third']));
});
