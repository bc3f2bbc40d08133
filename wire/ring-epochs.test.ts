import { describe, expect, it } from 'vitest';
import { defaultsOf, isFailure, noObservers } from '#common';
import { until } from '#common/testing/until';
import { createMemoryDevice } from '#storage-node';
import { connectNode } from './client/node-client.ts';
import { serveDevices } from './server/serve-devices.ts';
import { wireSettings } from './settings.ts';
import { common, patientSettings } from './testing/node-pair.ts';

const settings = {
  ...defaultsOf(wireSettings),
  ...patientSettings,
  reconnectMs: 10,
  reconnectMsMax: 20,
};

describe('ring epochs', () => {
  it('a client with a stale ring is disconnected until it uses a newer one', async () => {
    const epochs = { current: 5, least: 0 };
    const server = await serveDevices({
      ...common,
      settings,
      tls: 'plaintext',
      ringEpochs: epochs,
      devices: new Map([[3, createMemoryDevice()]]),
      address: { host: '127.0.0.1', port: 0 },
    });
    const connect = (ringEpoch: number) =>
      connectNode({
        ...common,
        settings,
        tls: 'plaintext',
        address: server.address,
        client: 'test',
        ringEpoch,
        observers: noObservers,
      });
    const [current, stale] = [connect(5), connect(4)];
    await until(() => current.connected && stale.connected);
    epochs.least = 5;
    server.endStale();
    await until(() => !stale.connected);
    expect((await current.device(3).status()).state).toBe('ok');
    // Its next attempt to connect is refused.
    await until(async () => {
      const refused = await stale
        .device(3)
        .status()
        .catch((error: unknown) => error);
      expect(isFailure(refused, 'unreachable')).toBe(true);
      expect(String(refused)).toMatch(/A storage node refused the connection/);
    });
    await stale.announce(5);
    await until(() => stale.connected);
    // On an open connection, a second handshake updates the epoch.
    await current.announce(6);
    epochs.least = 6;
    server.endStale();
    await until(() => !stale.connected);
    expect((await current.device(3).status()).state).toBe('ok');
    await Promise.all([current.close(), stale.close()]);
    await server.close();
  });
});
