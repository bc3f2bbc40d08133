// @slow
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import * as net from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Clock, Failure, silentLogger, systemClock, systemNet, systemRandom } from '#common';
import { withCode, withMessage } from '#common/testing/failures';
import { type CertificateAndKey, createCa } from '#wire';
import { Bandwidth } from './bandwidth.ts';
import { Connection, type DialOptions } from './connection.ts';
import { listenForRegions } from './listener.ts';
import { tlsTransport } from './tls-transport.ts';
import { behindGate } from './transport.ts';

const transport = tlsTransport({ clock: systemClock, net: systemNet, log: silentLogger });
const opened = new AsyncDisposableStack();
const newKey = () => createCa({ cluster: 'test', clock: systemClock, random: systemRandom });
const fingerprintOf = ({ certificate }: CertificateAndKey) =>
  new X509Certificate(certificate).fingerprint256;
let options: DialOptions;
/** The relay's end of the newest connection. */
let wire: net.Socket;

const calls = {
  echo: async (value: unknown) => value,
  count: async (bytes: Buffer) => bytes.length,
  hang: () => new Promise(() => {}),
  fail: async () => {
    throw new Failure('conflict', 'taken', 'It is taken', { facts: { by: 'oslo' } });
  },
};

beforeAll(async () => {
  const [server, own] = await Promise.all([newKey(), newKey()]);
  const path = `\0pileus-region-${process.pid}-${systemRandom.below(1e9)}`;
  const listener = await listenForRegions({
    transport,
    clock: systemClock,
    address: { path },
    own: server,
    log: silentLogger,
    authenticate: async (fingerprint) => {
      if (fingerprint !== fingerprintOf(own))
        throw new Failure('denied', 'region-unknown', 'Unknown');
      return { findService: () => calls };
    },
  });
  const relay = net.createServer((socket) => {
    wire = socket;
    const onward = net.connect(path);
    for (const [from, to] of [
      [socket, onward],
      [onward, socket],
    ] as const)
      from
        .on('error', () => from.destroy())
        .on('close', () => to.destroy())
        .pipe(to);
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  opened.defer(() => void relay.close());
  opened.defer(() => listener.close());
  const address = `127.0.0.1:${(relay.address() as net.AddressInfo).port}`;
  options = {
    transport,
    region: 'paris',
    address,
    fingerprint: fingerprintOf(server),
    own,
    bandwidth: new Bandwidth(systemClock),
  };
});
afterAll(() => opened.disposeAsync());

test('calls carry buffers and failures, and add less than 1 % to their payload', async () => {
  const connection = await Connection.dial(options);
  const value = { bytes: Buffer.from('abc'), list: [1, undefined] };
  expect(await connection.call('test/echo', [value])).toEqual(value);
  await expect(connection.call('test/fail', [])).rejects.toMatchObject({
    kind: 'conflict',
    code: 'taken',
    facts: { by: 'oslo' },
  });
  await expect(connection.call('test/toString', [])).rejects.toMatchObject({
    code: 'no-such-call',
  });
  const sizes = [32 * 2 ** 20, ...Array(64).fill(65_536)];
  expect(
    await Promise.all(sizes.map((size) => connection.call('test/count', [Buffer.alloc(size)]))),
  ).toEqual(sizes);
  expect(wire.bytesRead / (36 * 2 ** 20)).toBeLessThan(1.01);
  await expect(connection.call('test/count', [Buffer.alloc(34 * 2 ** 20)])).rejects.toThrow(
    withCode('region-message-too-large'),
  );
});

test('each end refuses a certificate that it does not know', async () => {
  const stranger = await newKey();
  await expect(
    Connection.dial({ ...options, fingerprint: fingerprintOf(stranger) }),
  ).rejects.toThrow(withCode('region-unreachable', /another cloud/));
  const connection = await Connection.dial({ ...options, own: stranger });
  await expect(connection.call('test/count', [Buffer.alloc(2 ** 24)])).rejects.toMatchObject({
    code: 'region-unknown',
  });
});

test('a call fails when the peer is silent or the connection breaks', async () => {
  const connection = await Connection.dial(options);
  await expect(connection.call('test/hang', [], 20)).rejects.toThrow(
    withCode('region-unreachable', /paris is unreachable \(no answer/),
  );
  const hanging = connection.call('test/hang', []);
  wire.destroy();
  await expect(hanging).rejects.toMatchObject({ code: 'region-unreachable' });
});

test('a dial fails when the port is closed or the handshake gets no response', async () => {
  const silent = net.createServer((socket) => socket.on('error', () => socket.destroy()).resume());
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(silent.address() as net.AddressInfo).port}`;
  await expect(transport.connect(address, options.own, 50)).rejects.toThrow(
    withMessage(/no answer from/),
  );
  await once(silent.close(), 'close');
  await expect(Connection.dial({ ...options, address })).rejects.toThrow(
    withCode('region-unreachable', /ECONNREFUSED/),
  );
});

test.each([2 ** 16, 2 ** 22])(
  'a limit of %i bytes a second is held despite late timers and pauses',
  async (limit) => {
    let nowMs = 0;
    const clock: Clock = {
      ...systemClock,
      monotonicMs: () => nowMs,
      sleep: async (ms) => {
        nowMs += ms + 15;
      },
    };
    const bandwidth = new Bandwidth(clock, () => limit);
    for (let batch = 0; batch < 5; batch++) {
      if (batch > 0) nowMs += 400;
      await bandwidth.write(Buffer.alloc(2 * limit), async () => {});
    }
    expect(Math.abs(nowMs / 10_000 - 1)).toBeLessThan(0.03);
  },
);

test('a restored copy dials no region', async () => {
  const closed = behindGate(transport, { isClosed: () => true });
  await expect(closed.connect(options.address, options.own, 1_000)).rejects.toThrow(
    withCode('restored-copy'),
  );
});
