import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { defaultsOf, noObservers, VirtualClock } from '#common';
import { until } from '#common/testing/until';
import { wireSettings } from '../settings.ts';
import { common, deviceNumber, nodePair, patientSettings } from '../testing/node-pair.ts';
import { connectNode } from './node-client.ts';

test('a connection that stays silent is replaced as soon as a new one gets through', async () => {
  const pair = await nodePair();
  const relayed: Socket[] = [];
  const relay = createServer((near) => {
    const far = connect(pair.server.address);
    for (const socket of [near, far]) socket.on('error', () => socket.destroy());
    near.pipe(far).pipe(near);
    relayed.push(near, far);
  }).listen(0, '127.0.0.1');
  await once(relay, 'listening');
  const clock = new VirtualClock();
  const client = connectNode({
    ...common,
    clock,
    client: 'test',
    address: { host: '127.0.0.1', port: (relay.address() as AddressInfo).port },
    tls: 'plaintext',
    settings: { ...defaultsOf(wireSettings), ...patientSettings, transport: 'framed' },
    observers: noObservers,
  });
  onTestFinished(async () => {
    await client.close();
    for (const socket of relayed) socket.destroy();
    relay.close();
    await pair.close();
  });
  const device = client.device(deviceNumber);
  await device.status();

  // As in TCP's retransmission backoff: the connection is open, and nothing passes.
  for (const socket of relayed) socket.unpipe().pause();
  const stuck = device.status().catch((error: unknown) => error);
  await clock.advance(4_500);
  expect([device.contact?.isResponsive, relayed.length]).toEqual([false, 2]);
  await clock.advance(500);
  await until(() => device.contact?.isResponsive === true);
  expect(await stuck).toMatchObject({ code: 'connection-lost' });
  expect((await device.status()).state).toBe('ok');
  expect(relayed.length).toBe(4);
});

test('a client that has reached another node of the cluster dials again', async () => {
  const pair = await nodePair();
  const reported: (readonly number[])[] = [];
  const client = connectNode({
    ...common,
    client: 'test',
    address: pair.server.address,
    tls: 'plaintext',
    settings: { ...defaultsOf(wireSettings), ...patientSettings, transport: 'framed' },
    isOtherNode: (devices) => reported.push(devices) === 1,
    observers: noObservers,
  });
  onTestFinished(async () => {
    await client.close();
    await pair.close();
  });
  await until(() => client.connected);
  expect(reported).toEqual([[deviceNumber], [deviceNumber]]);
});
