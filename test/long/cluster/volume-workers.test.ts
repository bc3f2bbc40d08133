/** Saturated volumes move to real worker threads and back, under connected clients. */
// @covers block-gateway/threads
// @alone
import { once } from 'node:events';
import * as fs from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import {
  Client,
  command,
  option,
  request,
  u32,
} from '../../../block-gateway/testing/raw-nbd-client.ts';
import type { TestCloud } from '../../support/cloud.ts';
import { startStorage } from '../../support/light-clouds.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';

const blockBytes = 64 * 1024;
const blockCount = 128;
const readCount = 1000;
const readsOf = (length: number) => ({
  requests: Buffer.concat(Array(readCount).fill(request({ type: command.read, length }))),
  replyBytes: readCount * (16 + length),
});
/** These take the synchronous path, and their replies overfill a socket's buffer. */
const wholeSectors = readsOf(512);
/** These cost the server more and this client less, so that the server saturates first. */
const partialSectors = readsOf(1);
const contentOf = (write: number) => Buffer.alloc(blockBytes, `${write}`.padEnd(16));
const rangeOf = (write: number) => ({
  offset: BigInt((write % blockCount) * blockBytes),
  length: blockBytes,
});

interface Disk {
  readonly uri: URL;
  client: Client;
  acknowledged: number;
}

const disks: Disk[] = [];
let cloud: TestCloud;

async function take(socket: Socket, bytes: number): Promise<Buffer> {
  for (;;) {
    const read: Buffer | null = socket.read(bytes);
    if (read !== null) return read;
    await once(socket, 'readable');
  }
}

/** Returns a port at which one plain client reaches the server over TLS. */
async function tlsFront(port: number): Promise<number> {
  const front = createServer(async (client) => {
    front.close();
    const socket = connect(port, '127.0.0.1');
    client.write(await take(socket, 18));
    socket.write(Buffer.concat([await take(client, 4), option(5, u32())]));
    await take(socket, 20);
    const secured = connectTls({ socket, rejectUnauthorized: false });
    for (const one of [client, secured]) one.on('error', () => client.destroy());
    client.pipe(secured).pipe(client);
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');
  return (front.address() as AddressInfo).port;
}

async function open(uri: URL, usesTls = false): Promise<Client> {
  const client = new Client(usesTls ? await tlsFront(Number(uri.port)) : Number(uri.port));
  await client.enter(uri.pathname.slice(1));
  return client;
}

/** Never flushes. Cached reads keep the thread busy without loading the disk. */
async function saturate(disk: Disk, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const { client, acknowledged: write } = disk;
    const reply = await client.call({ type: command.write, ...rangeOf(write) }, contentOf(write));
    if (reply === 'closed' && signal.aborted) return;
    expect(reply).toEqual(Buffer.alloc(0));
    disk.acknowledged++;
    const { requests, replyBytes } = write % 4 === 0 ? wholeSectors : partialSectors;
    await client.send(requests).until(16 + replyBytes);
  }
}

async function metric(series: string): Promise<string | undefined> {
  const token = fs.readFileSync(join(cloud.data, 'secrets', 'metrics-token'), 'utf8').trim();
  const headers = { authorization: `Bearer ${token}` };
  const lines = (await (await fetch(cloud.info.endpoints.metrics, { headers })).text()).split('\n');
  return lines.find((line) => line.startsWith(`${series} `))?.slice(series.length + 1);
}

const inMainThread = () => metric('pileus_worker_volumes{worker="0"}');
const runningWorkers = () => metric('pileus_workers{state="running"}');

/** Runs `last` under load, once three volumes have left the main thread and written there. */
async function whileSpread(last: () => unknown): Promise<void> {
  const stop = new AbortController();
  const loads = Promise.all(disks.map((disk) => saturate(disk, stop.signal)));
  await Promise.race([loads, until(async () => (await inMainThread()) === '1')]);
  const before = disks.map(({ acknowledged }) => acknowledged);
  const haveWritten = () => disks.every((disk, at) => disk.acknowledged > (before[at] ?? 0) + 20);
  await Promise.race([loads, until(haveWritten)]);
  await last();
  stop.abort();
  await loads;
}

/** The write after the last acknowledged one may have replaced the oldest block. */
async function expectNothingLost(): Promise<void> {
  for (const { client, acknowledged } of disks)
    for (let write = Math.max(0, acknowledged - blockCount + 1); write < acknowledged; write++) {
      const data = await client.call({ type: command.read, ...rangeOf(write) });
      expect(contentOf(write).equals(Buffer.from(data)), `write ${write}`).toBe(true);
    }
}

beforeAll(async () => {
  const settings = {
    cloud: { workers: 4, workerIdleMs: 0 },
    proxy: { httpWorkersMin: 0 },
    // Otherwise a TCP client has no unflushed writes.
    gateway: { writeThrough: 'never' },
  };
  cloud = await startStorage('volume-workers', settings);
  const machine = new LoopbackMember(cloud);
  for (const at of [0, 1, 2, 3]) {
    await machine.call('volume-create', { name: `v${at}`, size: blockCount * blockBytes });
    const uri = new URL((await machine.call('volume-export', { volume: `v${at}` })).uri);
    disks.push({ uri, client: await open(uri, at < 2), acknowledged: 0 });
  }
});
afterAll(() => cloud?.remove());

test('volumes spread under load, and return after it, on the same connections', async () => {
  expect([await inMainThread(), await runningWorkers()]).toEqual(['4', '1']);
  await whileSpread(() => {});
  await until(async () =>
    expect([await inMainThread(), await runningWorkers()]).toEqual(['4', '1']),
  );
  await expectNothingLost();
});

test('unflushed writes in workers survive a kill, and a start with one worker', async () => {
  await whileSpread(() => cloud.killNine());
  const file = join(cloud.data, 'settings.yaml');
  const settings = parse(fs.readFileSync(file, 'utf8'));
  fs.writeFileSync(file, stringify({ ...settings, cloud: { workers: 1 } }));
  await cloud.restart();
  for (const disk of disks) disk.client = await open(disk.uri);
  await expectNothingLost();
});
