/** Targets of a running cloud, through the commands, the tenants' file, `mc` and the setting. */
// @covers proxy/s3/notify proxy/s3/minio/admin cli/tenants cli/commands/target.ts
// @needs root mosquitto nats-server openssl

import * as fs from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { systemNet } from '#common';
import { until } from '#common/testing/until';
import { freePortBase, pileus, run, TestCloud } from '../../support/cloud.ts';
import { host } from '../daemon.ts';
import { mqtt, nats, password, user } from './brokers.ts';
import { mcEnvironment } from './mc-environment.ts';

async function startWebhook() {
  const heard: string[] = [];
  const server = createServer(async (request, response) => {
    heard.push(`${request.url} ${request.headers.authorization} ${await text(request)}`);
    response.end();
  });
  const port = await freePortBase();
  await systemNet.listen(server, { host, port });
  onTestFinished(() => server.close().closeAllConnections());
  const hears = (pattern: RegExp) => until(() => expect(heard.join('\n')).toMatch(pattern));
  return { url: `http://${host}:${port}`, closedUrl: `http://${host}:${port + 1}`, hears };
}

test('targets are added, tested and removed without a restart', async () => {
  const [hook, stream, mosquitto] = [await startWebhook(), await nats(), await mqtt()];
  await Promise.all([stream.start(), mosquitto.start()]);
  const notificationTargets = ['old', 'gone'].map(
    (name) => `${name}=${hook.url}/${name}#token=t0ken`,
  );
  const settings = JSON.stringify({ cloud: { partPower: 4 }, s3: { notificationTargets } });
  const cloud = await TestCloud.start('targets', settings, ['--only', 'storage']);
  onTestFinished(() => cloud.remove());
  const env = { ...(await mcEnvironment(cloud)), BROKER_PASSWORD: password };
  const printed: string[] = [];
  const outputOf = async (ran: ReturnType<typeof run>) => {
    const { stdout, stderr, code } = await ran;
    printed.push(stdout, stderr);
    return `${stdout}${stderr}exit ${code}`;
  };
  const command = (...words: string[]) =>
    outputOf(pileus([...words, '--data', cloud.data], { env }));
  const mc = (...words: string[]) => outputOf(run('mc', words, { env, input: 'body' }));
  const config = (verb: string, ...words: string[]) =>
    mc('admin', 'config', verb, 'pileus', ...words);
  const names = async () =>
    JSON.parse(await cloud.pileus(['target', 'list', '--json'])).map(
      ({ name }: { name: string }) => name,
    );

  // The commands.
  expect(await command('target', 'list')).toContain('s3.notificationTargets: gone, old.');
  expect(await command('target', 'add', 'late', hook.closedUrl)).toMatch(
    /ECONNREFUSED.*--no-check/s,
  );
  expect(await command('target', 'add', 'late', hook.closedUrl, '--no-check')).toMatch(/exit 0$/);
  expect(await command('target', 'add', 'late', hook.url)).toContain('exists');
  expect(await command('target', 'set', 'late', '--project', 'shpo')).toMatch(/shpo.*exit [1-9]/s);
  await mc('mb', 'pileus/uploads');
  await mc('event', 'add', 'pileus/uploads', 'arn:aws:sqs:::late', '--event', 'put');
  await mc('pipe', 'pileus/uploads/waited');
  expect(await command('target', 'remove', 'late')).toMatch(/exit 0$/);
  await command('target', 'add', 'late', `${hook.url}/late`);
  await hook.hears(/^\/late .*"key":"waited"/m);

  // mc.
  const set = await config(
    'set',
    'notify_webhook:1',
    `endpoint=${hook.url}/mc`,
    'auth_token=Splunk t0ken',
  );
  expect(set).toMatch(/^Successfully applied new settings.\s*exit 0$/);
  const loginKeys = [`username=${user}`, `password=${password}`];
  const ofNats = [
    `address=${host}:${stream.port}`,
    'subject=uploads',
    'jetstream=on',
    'queue_dir=/q',
  ];
  expect(await config('set', 'notify_nats:1', ...ofNats)).toMatch(/Authorization Violation/);
  expect(await config('set', 'notify_nats:1', ...ofNats, ...loginKeys)).toMatch(/exit 0$/);
  const ofMqtt = [`broker=tcp://${host}:${mosquitto.port}`, 'topic=other', 'qos=1'];
  expect(await config('set', 'notify_mqtt', ...ofMqtt, ...loginKeys)).toMatch(/exit 0$/);
  expect(await config('set', 'notify_mqtt', 'topic=uploads')).toMatch(/exit 0$/);
  expect(await config('set', 'audit_webhook:log', `endpoint=${hook.url}/log`)).toMatch(/exit 0$/);
  expect(await config('get', 'notify_nats')).toMatch(/^notify_nats:1 address=.* password=\*\*\* /);
  expect(await config('set', 'notify_kafka')).toContain('sasl_mechanism');
  expect(await config('set', 'notify_nats:1', 'tls_skip_verify=on')).toContain('does not support');
  for (const arn of ['1:webhook', '1:nats', '_:mqtt'])
    await mc('event', 'add', 'pileus/uploads', `arn:minio:sqs::${arn}`, '--event', 'put');
  await mc('pipe', 'pileus/uploads/photo');
  await hook.hears(/^\/mc Splunk t0ken .*"Key":"uploads\/photo"/m);
  for (const broker of [stream, mosquitto])
    await until(async () => expect((await broker.messages()).join()).toContain('uploads/photo'));
  await hook.hears(/^\/log .*"action":"s3:PutBucketNotification/m);
  for (const name of ['notify_webhook:1', 'notify_nats:1', 'notify_mqtt', 'audit_webhook:log'])
    expect(await config('reset', name)).toMatch(/exit 0$/);
  expect(await names()).toEqual(['gone', 'late', 'old']);

  // The tenants' file.
  const file = join(dirname(cloud.data), 'tenants.yaml');
  const apply = (targets: object, ...options: string[]) => {
    fs.writeFileSync(file, JSON.stringify({ projects: { shop: null }, targets }));
    return command('apply', file, ...options);
  };
  const secure = {
    ...{ url: mosquitto.secureUrl.replace(/:[^:]*@/, '@'), projects: ['shop'] },
    ...{ passwordEnv: 'BROKER_PASSWORD', caFile: join(mosquitto.folder, 'ca.pem') },
    ...{
      certFile: join(mosquitto.folder, 'client.pem'),
      keyFile: join(mosquitto.folder, 'client.key'),
    },
  };
  expect(await apply({ down: { url: hook.closedUrl } }, '--dry-run')).toMatch(
    /warning: .*ECONNREFUSED/,
  );
  expect(await apply({ secure, late: 'none' }, '--yes')).toMatch(
    /create target secure.*Made 3 changes/s,
  );
  expect(await apply({ secure, late: 'none' })).toContain('No changes');
  expect(await command('target', 'test', 'secure')).toContain('has confirmed');
  fs.writeFileSync(file, await cloud.pileus(['export']));
  expect(fs.readFileSync(file, 'utf8')).toMatch(/^targets:\n {2}secure:\n {4}url: mqtts:\/\/app@/m);
  expect(await command('apply', file)).toContain('No changes');

  // The audit log can be followed.
  const head = `./pileus audit --data "$0" --after 0 --action cli:target-remove --json | head -n 2`;
  const lines = (await run('sh', ['-c', `timeout 20 ${head}`, cloud.data])).stdout
    .trim()
    .split('\n');
  expect(lines.map((line) => JSON.parse(line).resource_name)).toEqual(['late', 'late']);

  // The setting.
  await command('target', 'set', 'old');
  await cloud.down();
  fs.writeFileSync(join(cloud.data, 'settings.yaml'), 'cloud: { partPower: 4 }');
  await cloud.restart(['--only', 'storage']);
  await until(async () => expect(await names()).toEqual(['old', 'secure']));
  await command('target', 'test', 'old');
  await hook.hears(/^\/old Bearer t0ken .*s3:TestEvent/m);
  await command('audit', '--json');
  expect(printed.join()).not.toMatch(/t0ken|of(%20| )the(%20| )broker|PRIVATE KEY/);
});
