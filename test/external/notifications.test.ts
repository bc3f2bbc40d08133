/** Bucket notifications of real clouds: outages of the receiver, `kill -9`, and MinIO's client. */
// @covers proxy/s3/notify

import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { inParallel, systemNet } from '#common';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { freePortBase, runOk, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { installPrograms } from '../support/programs.ts';
import { S3Client } from '../support/s3-client.ts';
import { host } from './daemon.ts';

const token = 'secret-of-the-webhook';

interface EventDocument {
  readonly Records: readonly [{ eventName: string; s3: { object: { key: string } } }];
}

class Receiver {
  readonly heard = new Set<string>();
  readonly port: number;
  private readonly server = createServer((request, response) => {
    if (request.headers.authorization !== `Bearer ${token}`) return response.writeHead(401).end();
    return json(request).then(
      (document) => {
        const [{ eventName, s3 }] = (document as EventDocument).Records;
        this.heard.add(`${eventName} ${s3.object.key}`);
        response.end();
      },
      // The sender was killed.
      () => response.destroy(),
    );
  });

  constructor(port: number) {
    this.port = port;
    onTestFinished(() => this.stop());
  }

  start(): Promise<unknown> {
    return systemNet.listen(this.server, { host, port: this.port });
  }

  stop(): void {
    this.server.close().closeAllConnections();
  }

  missing(keys: readonly string[]): string[] {
    return keys.filter((key) => !this.heard.has(`ObjectCreated:Put ${key}`));
  }
}

async function startCloud(options = '') {
  const receiver = new Receiver(await freePortBase());
  const settings = {
    cloud: { partPower: 4 },
    proxy: { httpWorkers: 2, httpWorkersMin: 2 },
    s3: { notificationTargets: `hook=http://${host}:${receiver.port}/#token=${token}${options}` },
  };
  const cloud = await TestCloud.start('events', JSON.stringify(settings), ['--only', 'storage']);
  onTestFinished(() => cloud.remove());
  const s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3, { pooled: true });
  onTestFinished(() => s3.close());
  await s3.send({ method: 'PUT', path: '/uploads' });
  return { receiver, cloud, s3 };
}

async function subscribe(s3: S3Client): Promise<void> {
  const body =
    '<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:::hook</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>';
  expect((await s3.send({ method: 'PUT', path: '/uploads?notification', body })).status).toBe(200);
}

async function storedKeys(s3: S3Client): Promise<string[]> {
  const keys: string[] = [];
  for (;;) {
    const { body } = await s3.send({ method: 'GET', path: `/uploads?marker=${keys.at(-1) ?? ''}` });
    const page = [...body.toString().matchAll(/<Key>(.*?)</g)].map(([, key = '']) => key);
    if (page.length === 0) return keys;
    keys.push(...page);
  }
}

test('each of 10,000 uploads is notified, across an outage and three kills', async () => {
  const { receiver, cloud, s3 } = await startCloud();
  await subscribe(s3);
  await receiver.start();
  const acknowledged: string[] = [];
  let attempts = 0;
  // A failed upload is not repeated, so an object that it leaves has no second event.
  const upload = async () => {
    for (; ; await sleep(200)) {
      const key = `k${attempts++}`;
      const put = s3.send({ method: 'PUT', path: `/uploads/${key}`, body: key });
      if ((await put.catch(() => undefined))?.status === 200) return acknowledged.push(key);
    }
  };
  const load = inParallel(Array.from({ length: 10_000 }), 32, upload);
  const reached = (count: number) =>
    until(() => expect(acknowledged.length).toBeGreaterThan(count));
  const crash = async () => {
    cloud.killNine();
    await cloud.restart();
  };
  await reached(1_500).then(crash);
  await reached(3_000).then(() => receiver.stop());
  await reached(4_500).then(crash);
  await reached(6_000);
  const status = await until(
    () => cloud.pileus(['status', '--verbose']),
    (text) => /bucket notifications +target hook +\d+ events waiting.*ECONNREFUSED/.test(text),
  );
  await receiver.start();
  await crash();
  await load;
  const stored = await storedKeys(s3);
  await until(() => expect(receiver.missing([...acknowledged, ...stored])).toHaveLength(0));
  expect(receiver.heard.size).toBe(stored.length);
  console.log(`${acknowledged.length} acknowledged, ${stored.length} stored and notified`);
  await until(async () =>
    expect(await cloud.pileus(['status', '--verbose'])).not.toContain('events waiting'),
  );
  const metrics = await (await fetch(cloud.info.endpoints.metrics)).text();
  expect(metrics).toContain('pileus_s3_notifications_lost_total 0');
  const log = new LoopbackMember(cloud).read('log/pileus.log');
  const shown = [status, metrics, log, await cloud.pileus(['settings', 'show'])];
  expect(shown.filter((text) => text?.includes(token) !== false)).toEqual([]);
});

test('other members deliver the events of a controller that dies', async () => {
  const { receiver, cloud, s3 } = await startCloud();
  const first = new LoopbackMember(cloud);
  const invitation = await first.call('member-invite');
  for (const name of ['b', 'c']) {
    const member = await first.sibling(name);
    onTestFinished(() => member.kill());
    await member.join(invitation.token);
  }
  await subscribe(s3);
  const keys = Array.from({ length: 200 }, (_, at) => `k${at}`);
  await inParallel(keys, 8, async (key) => {
    for (const method of ['PUT', 'DELETE'])
      expect((await s3.send({ method, path: `/uploads/${key}` })).status).toBeLessThan(300);
  });
  await first.kill();
  await receiver.start();
  await until(() => expect(receiver.missing(keys)).toEqual([]));
});

test('mc adds, lists and removes rules, and finds objects by metadata and tags', async () => {
  const programs = join(await installPrograms({ conda: ['minio-client'] }), 'bin');
  const { receiver, cloud } = await startCloud('&format=minio');
  await receiver.start();
  const { endpoints, s3 } = cloud.info;
  const env = { MC_CONFIG_DIR: join(cloud.data, '../mc'), MC_UPDATE: 'off' };
  const mc = (...words: string[]) => runOk(join(programs, 'mc'), words, { env, input: 'body' });
  await mc('alias', 'set', 'cloud', endpoints.s3, s3.access_key, s3.secret_key);
  const rule = ['cloud/uploads', 'arn:minio:sqs::hook:webhook'];
  await mc('event', 'add', ...rule);
  await mc('event', 'add', '--ignore-existing', ...rule);
  expect(await mc('event', 'ls', 'cloud/uploads')).toMatch(/^.*hook:webhook.*Accessed:\*.*\n$/);
  await mc('pipe', '--attr', 'team=red', '--tags', 'kind=raw', 'cloud/uploads/a');
  await mc('pipe', 'cloud/uploads/b');
  await mc('cat', 'cloud/uploads/a');
  await until(() => expect([...receiver.heard]).toContain('s3:ObjectAccessed:Get a'));
  for (const filter of ['--metadata=X-Amz-Meta-Team=red', '--tags=kind=raw'])
    expect(await mc('find', 'cloud/uploads', filter)).toBe('cloud/uploads/a\n');
  await mc('rm', 'cloud/uploads/a');
  await until(() => expect([...receiver.heard]).toContain('s3:ObjectRemoved:Delete a'));
  await mc('event', 'rm', ...rule);
  expect(await mc('event', 'ls', 'cloud/uploads')).toBe('');
});
