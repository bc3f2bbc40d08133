import * as grpc from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import {
  defaultsOf,
  Idleness,
  type Logger,
  seededRandom,
  silentLogger,
  systemClock,
  VirtualClock,
} from '#common';
import { until } from '#common/testing/until';
import { ConnectionBalance } from '#common/threads/connection-balance';
import { Encoder } from './codec/encoder.ts';
import { exchangePath, frameKind, writeEmpty, writeFrame } from './codec/frames.ts';
import { writeHello } from './codec/replies.ts';
import type { RowKey } from './device-data.ts';
import { widenWindow } from './grpc/http2-window.ts';
import { serveDevices } from './server/serve-devices.ts';
import { wireSettings } from './settings.ts';
import {
  common,
  deviceNumber,
  identities,
  type NodePair,
  nodePair,
  patientSettings,
  tlsPair,
} from './testing/node-pair.ts';

const key: RowKey = { table: 't', partition: 'p', sort: 's', hash: 1 };
const transports = ['framed', 'grpc'] as const;
const overGrpc = { settings: { transport: 'grpc' } } as const;
const random = seededRandom(Number(process.env.PILEUS_TEST_SEED ?? 1));
const loopback = { host: '127.0.0.1', port: 0 };

async function within<T>(
  pair: Promise<NodePair>,
  work: (pair: NodePair) => Promise<T>,
): Promise<T> {
  const made = await pair;
  try {
    return await work(made);
  } finally {
    await made.close();
  }
}

function failureOf(work: Promise<unknown>): Promise<unknown> {
  return work.then(
    () => undefined,
    (error: unknown) => error,
  );
}

it('a client reconnects when its worker asks, and finishes a streamed blob on the old connection', async () => {
  const weights = Float32Array.of(1, 1);
  const counts = {
    active: new Int32Array(2),
    streaming: new Int32Array(2),
    work: new Float64Array(2),
  };
  const balance = new ConnectionBalance({
    counts,
    weights,
    self: 1,
    clock: systemClock,
    wasBusy: () => false,
  });
  const sessions = new Set<{ readonly destroyed?: boolean }>();
  balance.begin = (session) => {
    // The new connection is served by a worker that is not stopping.
    if (sessions.add(session).size > 1) weights[1] = 1;
  };
  await within(nodePair({ balance }), async ({ device }) => {
    const blob = { id: 'a'.repeat(32), hash: 1 };
    const writer = await device.openBlob(blob, {});
    weights[1] = 0;
    await until(async () => (await device.readRow(key, { body: false })) ?? sessions.size === 2);
    const [old] = sessions;
    await writer.append([Buffer.from('late')]);
    expect(old?.destroyed).toBe(false);
    await writer.commit();
    await until(() => old?.destroyed === true);
    expect([`${await device.readBlob(blob, 0, 9)}`, sessions.size]).toEqual(['late', 2]);
  });
});

describe('choosing a transport', () => {
  it.each([
    ['auto', 'auto', 'grpc'],
    ['auto', 'framed', 'framed'],
    ['auto', 'grpc', 'grpc'],
    ['framed', 'auto', 'framed'],
    ['grpc', 'auto', 'grpc'],
  ] as const)(
    'a client on %s sends control calls to a node on %s over %s',
    async (ours, theirs, used) => {
      const { node, other } = await identities('one');
      const settings = { settings: { transport: theirs }, clientSettings: { transport: ours } };
      const options = { address: loopback, serverTls: node, clientTls: other, ...settings };
      await within(nodePair(options), async ({ device, client }) => {
        await until(() => client.connected && client.controlTransport === used);
        const blob = { id: '3'.repeat(32), hash: 3 };
        await device.putBlob(blob, [Buffer.from('bytes')], {});
        expect(await device.statBlob(blob)).toMatchObject({ length: 5 });
        expect(await device.readRow(key, { body: false })).toBeUndefined();
        await until(() => device.contact?.roundTripMs !== undefined);
        expect(client.controlTransport).toBe(used);
      });
    },
  );

  it('an idle client closes its gRPC connection, and opens it at the next activity', async () => {
    const time = new VirtualClock();
    const idleness = new Idleness(time);
    const settings = { transport: 'auto', heartbeatMs: 200 } as const;
    await within(
      tlsPair({ settings, clientObservers: { idleness } }),
      async ({ device, client }) => {
        await until(() => client.controlTransport === 'grpc');
        await time.advance(60_000);
        await until(() => client.controlTransport === 'framed');
        expect(await device.status()).toMatchObject({ rows: 0 });
        idleness.note();
        await until(() => client.controlTransport === 'grpc');
      },
    );
  });
});

describe.each([...transports, 'auto'] as const)('mutual TLS over %s', (transport) => {
  it('connects nodes of the cluster over TCP', async () => {
    const { node, other } = await identities('one');
    const settings = { transport };
    const options = { address: loopback, serverTls: node, clientTls: other, settings };
    await within(nodePair(options), async ({ device }) => {
      expect((await device.status()).state).toBe('ok');
    });
  });

  it('refuses a client of another CA, one without certificate, and a server of another CA', async () => {
    const ours = await identities('one');
    const theirs = await identities('two');
    const settings = { handshakeMs: 1500, callTimeoutMs: 1500, transport };
    const stranger = { ...theirs.node, authority: ours.node.authority };
    for (const [serverTls, clientTls] of [
      [ours.node, stranger],
      [ours.node, 'plaintext'],
      [theirs.node, ours.node],
    ] as const) {
      const options = { address: loopback, serverTls, clientTls, settings };
      await within(nodePair(options), async ({ device, client }) => {
        const failure = await failureOf(device.status());
        expect(failure).toMatchObject({ kind: 'unreachable' });
        expect(client.connected).toBe(false);
      });
    }
  });
});

describe.each(transports)('the handshake over %s', (transport) => {
  it('reports the served devices', () =>
    within(nodePair({ settings: { transport } }), async ({ device, client }) => {
      await device.status();
      expect(client.devices).toEqual([deviceNumber]);
      const unknown = await failureOf(client.device(9).status());
      expect(unknown).toMatchObject({ kind: 'unreachable', code: 'device-unknown' });
    }));

  it('refuses a client of another cluster', () =>
    within(nodePair({ clientCluster: 'other', settings: { transport } }), async ({ device }) => {
      const failure = await failureOf(device.status());
      expect(failure).toMatchObject({ kind: 'unreachable', code: 'connection-lost' });
      expect(String((failure as Error).cause)).toContain('another cluster');
    }));
});

/** Sends arbitrary messages, and returns the status with which the stream ends. */
async function rawStream(pair: NodePair, messages: readonly Buffer[]): Promise<grpc.StatusObject> {
  if (!('path' in pair.server.address)) throw new Error('a unix socket was expected');
  const client = new grpc.Client(
    `unix:${pair.server.address.path}`,
    grpc.credentials.createInsecure(),
    { 'grpc.max_send_message_length': -1 },
  );
  const same = (bytes: Buffer) => bytes;
  const call = client.makeBidiStreamRequest<Buffer, Buffer>(exchangePath, same, same);
  const ended = new Promise<grpc.StatusObject>((resolve) => call.on('status', resolve));
  call.on('error', () => undefined);
  call.on('data', () => undefined);
  for (const message of messages) call.write(message);
  const status = await ended;
  client.close();
  return status;
}

function messageOf(frames: readonly ((to: Encoder) => void)[], firstId = 0): Buffer {
  const encoder = new Encoder();
  frames.forEach((write, index) => {
    writeFrame(encoder, firstId + index, deviceNumber, write);
  });
  return encoder.finish();
}

const hello = (protocol: number) => (to: Encoder) =>
  writeHello(to, { protocol, cluster: common.cluster, client: 'raw', devices: [], ringEpoch: 0 });

describe('over gRPC, bad input ends only its own stream, with a clear status', () => {
  const cases: readonly [string, readonly Buffer[], grpc.status, string][] = [
    [
      'garbage',
      [Buffer.from('ffffffffffffffffffff', 'hex')],
      grpc.status.INVALID_ARGUMENT,
      'Malformed',
    ],
    [
      'no greeting',
      [messageOf([(to) => writeEmpty(to, frameKind.statusRequest)])],
      grpc.status.INVALID_ARGUMENT,
      'handshake',
    ],
    ['a newer protocol', [messageOf([hello(2)])], grpc.status.FAILED_PRECONDITION, 'protocol 1'],
    [
      'an unknown request',
      [messageOf([hello(1), (to) => writeEmpty(to, 999)])],
      grpc.status.INVALID_ARGUMENT,
      'unknown request',
    ],
    [
      'a request without key',
      [messageOf([hello(1), (to) => writeEmpty(to, frameKind.readRow)])],
      grpc.status.INVALID_ARGUMENT,
      'without key',
    ],
    [
      'an oversized message',
      [Buffer.alloc(17 * 1024 * 1024)],
      grpc.status.RESOURCE_EXHAUSTED,
      'larger',
    ],
  ];
  it.each(cases)('%s', (_, messages, code, details) =>
    within(nodePair(overGrpc), async (pair) => {
      const status = await rawStream(pair, messages);
      expect(status.code).toBe(code);
      expect(status.details).toContain(details);
      expect((await pair.device.status()).state).toBe('ok');
    }),
  );

  it('random bytes after a valid handshake', () =>
    within(nodePair(overGrpc), async (pair) => {
      for (let round = 0; round < 50; round++) {
        const noise = random.bytes(1 + random.below(200));
        // A first byte of 0x0a makes it look like a batch with frames.
        noise[0] = 0x0a;
        noise[1] = Math.max(0, noise.length - 2) & 0x7f;
        const status = await rawStream(pair, [messageOf([hello(1)]), noise, Buffer.from([0xff])]);
        expect(status.code).toBe(grpc.status.INVALID_ARGUMENT);
      }
      expect((await pair.device.status()).state).toBe('ok');
    }));
});

describe.each(transports)('a connection over %s', (transport) => {
  it('fails requests in flight when it breaks, rejects new ones, and reconnects', async () => {
    let hang = true;
    const arrived = Promise.withResolvers<void>();
    const settings = { transport, reconnectMs: 10, reconnectMsMax: 20 };
    const service = (memory: NodePair['memory']) =>
      new Proxy(memory, {
        get: (target, name) =>
          name === 'readRow' && hang
            ? () => new Promise(() => arrived.resolve())
            : Reflect.get(target, name).bind(target),
      });
    await within(nodePair({ settings, service }), async (pair) => {
      await pair.device.status();
      const inFlight = failureOf(pair.device.readRow(key, { body: false }));
      await arrived.promise;
      await pair.server.close();
      expect(await inFlight).toMatchObject({ kind: 'unreachable', code: 'connection-lost' });
      await until(() => !pair.client.connected);
      hang = false;
      const again = await serveDevices({
        ...common,
        devices: new Map([[deviceNumber, pair.memory]]),
        address: pair.server.address,
        tls: 'plaintext',
        settings: { ...defaultsOf(wireSettings), ...patientSettings, transport },
      });
      await until(() => pair.client.connected);
      expect(pair.device.connections).toBe(2);
      expect(await pair.device.readRow(key, { body: false })).toBeUndefined();
      await again.close();
    });
  });

  it('fails a call at its deadline and continues with others', () => {
    const clock = new VirtualClock();
    return within(
      nodePair({
        clock,
        settings: { transport, callTimeoutMs: 100 },
        service: (memory) =>
          new Proxy(memory, {
            get: (target, name) =>
              name === 'aggregate'
                ? () => new Promise(() => undefined)
                : Reflect.get(target, name).bind(target),
          }),
      }),
      async ({ device }) => {
        await device.status();
        const late = failureOf(device.aggregate('t', 'p', 1));
        await clock.advance(1000);
        expect(await late).toMatchObject({ kind: 'unreachable', code: 'deadline-passed' });
        expect((await device.status()).state).toBe('ok');
      },
    );
  });

  it('answers busy when too much is in flight', () =>
    within(nodePair({ settings: { transport, inFlightMax: 10 } }), async ({ device }) => {
      const calls = Array.from({ length: 30 }, () =>
        failureOf(device.readRow(key, { body: false })),
      );
      const failures = (await Promise.all(calls)).filter((failure) => failure !== undefined);
      expect(failures.length).toBe(20);
      expect(failures[0]).toMatchObject({ kind: 'busy', code: 'too-many-waiting' });
      expect(await device.readRow(key, { body: false })).toBeUndefined();
    }));

  it('aborts the unfinished blobs of a client that disconnects', () =>
    within(nodePair({ settings: { transport } }), async (pair) => {
      const writer = await pair.device.openBlob({ id: '1'.repeat(32), hash: 1 }, {});
      await writer.append([Buffer.alloc(1000)]);
      await pair.client.close();
      await pair.server.close();
      expect((await pair.memory.status()).blobs).toBe(0);
    }));

  it('closes after its unfinished blobs are committed, and starts no others', () =>
    within(nodePair({ settings: { transport } }), async ({ device, server, memory }) => {
      const writer = await device.openBlob({ id: '1'.repeat(32), hash: 1 }, {});
      const closed = server.close();
      const refused = await failureOf(device.openBlob({ id: '2'.repeat(32), hash: 1 }, {}));
      expect(refused).toMatchObject({ kind: 'unreachable', code: 'node-leaving' });
      await writer.append([Buffer.alloc(1000)]);
      await writer.commit();
      await closed;
      expect((await memory.status()).blobs).toBe(1);
    }));

  it('carries blobs and listings larger than a message', () =>
    within(nodePair({ settings: { transport } }), async ({ device }) => {
      const blob = { id: '2'.repeat(32), hash: 2 };
      const data = random.bytes(3_000_001);
      await device.putBlob(blob, [data.subarray(0, 5), data.subarray(5)], {});
      const parts: Buffer[] = [];
      for (let at = 0; at < data.length; at += 1_048_576)
        parts.push(await device.readBlob(blob, at, 1_048_576));
      expect(Buffer.concat(parts).equals(data)).toBe(true);
      for (const sort of ['a', 'b', 'c', 'd']) {
        const meta = Buffer.alloc(3_000_000, sort);
        const write = {
          key: { ...key, sort },
          deleted: false,
          meta,
          bytes: 0,
          body: Buffer.alloc(0),
        };
        await device.acceptRow({ ...write, version: { timeUs: 1, coordinator: 1 } });
      }
      const scan = { table: 't', partition: 'p', hash: 1, limit: 10 };
      const page = await device.scanRows(scan);
      expect(page.rows.map(({ sort }) => sort)).toEqual(['a']);
      expect(page.more).toBe(true);
    }));
});

describe('gRPC', () => {
  it('has wide HTTP/2 windows on the server', async () => {
    // This relies on private fields of grpc-js. If an upgrade moves them, the server warns.
    const warnings: unknown[] = [];
    const log: Logger = silentLogger.child({});
    log.warn = (...said: unknown[]) => {
      warnings.push(said);
    };
    await within(nodePair({ ...overGrpc, log }), async ({ device }) => {
      expect((await device.status()).state).toBe('ok');
      expect(warnings).toEqual([]);
    });
    expect(widenWindow({ call: { stream: {} } }, 1 << 20)).toBe(false);
  });
});
