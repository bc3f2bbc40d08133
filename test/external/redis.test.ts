/** Wake-ups and notifications through a real Redis that fails. */
// @covers core/operations proxy/s3/notify
// @needs redis-tools

import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger, systemClock } from '#common';
import { until } from '#common/testing/until';
import { findTestProgram } from '../../common/testing/programs.ts';
import { connectWaker } from '../../core/operations/redis-waker.ts';
import { parseTarget } from '../../proxy/s3/notify/targets/definition.ts';
import { openTransport } from '../../proxy/s3/notify/transports/open-transport.ts';
import { freePortBase } from '../support/cloud.ts';
import { daemonFolder, host, relayTo, startDaemon } from './daemon.ts';

// Debian's redis-tools has the server under this name.
const program =
  findTestProgram('valkey-server') ?? findTestProgram('redis-server') ?? '/usr/bin/redis-check-rdb';

async function startRedis() {
  const port = await freePortBase();
  const args = [
    '--bind',
    host,
    '--port',
    `${port}`,
    '--dir',
    daemonFolder(),
    '--requirepass',
    'secret',
  ];
  await startDaemon(port, [program, ...args], { argv0: 'redis-server' });
  const admin = new Redis({ host, port, password: 'secret' });
  onTestFinished(() => admin.disconnect());
  const relay = await relayTo(port);
  return { port, admin, relay, url: `redis://:secret@${relay.address}` };
}

function streamAt(url: string) {
  const target = openTransport(parseTarget(`stream=${url}/events`).definition, systemClock);
  onTestFinished(() => target.close());
  return async () => target.send('{}').then(() => 'sent', String);
}

test('controllers wake each other again after their connections went silent', async () => {
  const { relay, url } = await startRedis();
  const waker = connectWaker({ url, cluster: 'a', log: silentLogger });
  onTestFinished(() => waker.close());
  let wakeUps = 0;
  waker.listen(() => wakeUps++);
  await until(() => expect(wakeUps).toBe(1));
  relay.silence();
  await until(async () =>
    expect(
      await (() => {
        waker.announce();
        return wakeUps;
      })(),
    ).toBeGreaterThan(5),
  );
});

test('notifications continue after a silent connection, full memory and a demotion', async () => {
  const [first, second] = [await startRedis(), await startRedis()];
  const send = streamAt(first.url);
  expect(await send()).toBe('sent');
  first.relay.silence();
  expect(await send()).toContain('timed out');
  await until(async () => expect(await send()).toBe('sent'));
  expect(await first.admin.xlen('events')).toBe(2);

  await first.admin.config('SET', 'maxmemory', '1');
  expect(await send()).toContain('OOM');
  await first.admin.config('SET', 'maxmemory', '0');
  expect(await send()).toBe('sent');

  await first.admin.replicaof(host, second.port);
  first.relay.target = { host, port: second.port };
  expect(await send()).toContain('READONLY');
  await until(async () => expect(await send()).toBe('sent'));
  expect(await second.admin.xlen('events')).toBe(1);
});
