/**
 * The recipes for brokers as printed, on three members. Then the brokers are stopped, restarted and
 * frozen, and a member is killed. Kafka needs Java and Maven.
 */
// @covers proxy/s3/notify core/journal docs/recipes/events.md
// @needs root mosquitto nats-server openssl rabbitmq-server

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { inParallel } from '#common';
import { until } from '#common/testing/until';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { launcher, pileus, runOk, TestCloud } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { host } from '../daemon.ts';
import { amqp, type Broker, kafka, login, mqtt, nats } from './brokers.ts';
import { mcEnvironment } from './mc-environment.ts';

test('every acknowledged change reaches each broker', async () => {
  const brokers = await Promise.all([kafka(), nats(), amqp(), mqtt()]);
  const started = brokers.map(async (broker) => [broker, await broker.start()] as const);
  const daemons = new Map(await Promise.all(started));
  const settings = 'cloud: { partPower: 4, replicas: 3 }';
  const cloud = await TestCloud.start('brokers', settings, ['--only', 'storage']);
  onTestFinished(() => cloud.remove());
  const first = new LoopbackMember(cloud);
  const { token } = await first.call('member-invite');
  const [second, third] = [await first.sibling('b'), await first.sibling('c')];
  for (const member of [second, third]) {
    onTestFinished(() => member.kill());
    await member.join(token);
  }
  const cwd = dirname(cloud.data);
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  const env = await mcEnvironment(cloud);
  const follow = (section: string, more: Record<string, string>) =>
    runOk('bash', ['-ec', scriptOf('recipes/events.md', section)], {
      cwd,
      env: { ...env, ...more },
    });
  await first.s3(cloud.info.s3, { method: 'PUT', path: '/uploads' });
  for (const { section, port } of brokers)
    expect(await follow(section, { BROKER: `${login}@${host}:${port}` })).toContain('confirmed');
  await follow('The audit log', { TARGET: brokers[1].url });
  for (const { name } of brokers)
    if (name !== 'nats') await second.pileus('target', 'set', name, '--audit');

  // Each is in the message that must arrive: an upload's key, and the name of a new bucket.
  const acknowledged: string[] = [];
  const change = async (members: readonly LoopbackMember[]) => {
    const names = Array.from({ length: 12 }, (_, at) => `name-${acknowledged.length + at}`);
    await inParallel([...names.entries()], 4, async ([at, name]) => {
      const path = at < members.length ? `/${name}` : `/uploads/${name}`;
      const response = await members[at % members.length]?.s3(cloud.info.s3, {
        method: 'PUT',
        path,
      });
      expect(response?.status).toBe(200);
    });
    acknowledged.push(...names);
  };
  const arrived = async (at: readonly Broker[]) => {
    for (const broker of at)
      await until(async () => {
        const heard = (await broker.messages()).join();
        const missing = acknowledged.filter((name) => !heard.includes(`"${name}"`));
        expect(missing, broker.name).toEqual([]);
      });
  };
  const all = [first, second, third];
  await change(all);
  await arrived(brokers);

  for (const broker of brokers) {
    const others = brokers.filter((one) => one !== broker);
    daemons.get(broker)?.freeze();
    await change(all);
    await arrived(others);
    const failure = new RegExp(`target ${broker.name} .* events waiting.*timed? ?out`, 'i');
    await until(async () => expect(await first.pileus('status', '--verbose')).toMatch(failure));
    daemons.get(broker)?.thaw();
    await arrived([broker]);
  }

  // These lose the messages that they have received and not confirmed.
  for (const daemon of daemons.values()) daemon.freeze();
  await change(all);
  await Promise.all([...daemons.values()].map((daemon) => daemon.stop()));
  await change(all);
  await third.kill();
  const restarted: Broker[] = [];
  for (const broker of brokers) {
    await broker.start();
    restarted.push(broker);
    await arrived(restarted);
  }
  await change([first, second]);
  await arrived(brokers);

  // With a member down, the command exits with 1.
  await until(async () => {
    const { stdout } = await pileus(['status', '--verbose', '--data', cloud.data]);
    expect(stdout).toMatch(/^job +where/m);
    expect(stdout).not.toContain('events waiting');
  });
  const shown = [await first.pileus('target', 'list'), await first.pileus('audit', '--json')];
  const logs = all.map((member) => member.read('log/pileus.log') ?? '');
  expect([...shown, ...logs].join()).not.toMatch(/of(%20| )the(%20| )broker/);
});
