/** A gateway is frozen under a writing guest and loses its volume. It must not write after. */
// @slow
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
  unlimitedMemory,
} from '#common';
import { until } from '#common/testing/until';
import { clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { createMemoryDevice } from '#storage-node';
import { serveDevices, wireSettings } from '#wire';
import { patientSettings } from '../../wire/testing/node-pair.ts';
import { blockGatewaySettings } from '../settings.ts';
import { ChildGateway } from '../testing/child-gateway.ts';
import { Client, command } from '../testing/raw-nbd-client.ts';
import { createVolumes } from '../volumes/volumes.ts';

const sizeBytes = 16 * 1024 * 1024;
/** Short, since a takeover waits for it. An expired lease is renewed, and fails no request. */
const leaseMs = 500;

/** Writes and flushes in a loop, and returns the outcome that ended it. */
async function writeAndFlush(client: Client, onFlushed: () => void): Promise<string> {
  for (let at = 0; ; at++) {
    const write = { type: command.write, offset: BigInt((at % 64) * 4096), length: 4096 };
    const written = await client.call(write, Buffer.alloc(4096, String(at).padStart(8, '0')));
    const reply = Buffer.isBuffer(written) ? await client.call({ type: command.flush }) : written;
    if (!Buffer.isBuffer(reply)) return reply;
    onFlushed();
  }
}

describe('a frozen gateway', () => {
  let folder: string;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'pileus-frozen-'));
  });
  afterEach(async () => {
    await rm(folder, { recursive: true, force: true });
  });

  it('cannot change the volume after it resumes', async () => {
    const shared = {
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    };
    const devices = new Map([0, 1, 2, 3].map((number) => [number, createMemoryDevice()] as const));
    const path = join(folder, 'node.sock');
    const node = await serveDevices({
      ...shared,
      cluster: 'test',
      devices,
      address: { path },
      tls: 'plaintext',
      settings: { ...defaultsOf(wireSettings), ...patientSettings },
    });
    const cluster = createCluster({
      ...shared,
      ring: fixedPlacement([0, 1, 2], [3]),
      devices,
      salt: Buffer.alloc(16, 7),
      coordinator: 1,
      settings: { ...defaultsOf(clusterSettings), rowTimeoutMs: 600_000, blobTimeoutMs: 600_000 },
      metrics: createMetrics(),
    });
    const volumes = await createVolumes({
      ...shared,
      tables: cluster.tables,
      blobs: cluster.blobs,
      disk: new MemoryDisk(),
      folder: '/log',
      settings: { ...defaultsOf(blockGatewaySettings), leaseMs },
      metrics: createMetrics(),
      gateway: 'gateway-2',
    });
    const made = await volumes.create({ name: 'v', project: 'p', sizeBytes });
    const frozen = await ChildGateway.start(folder, sizeBytes, { leaseMs }, path);
    try {
      const client = await Client.open(frozen.uri);
      let flushed = 0;
      const writing = writeAndFlush(client, () => flushed++);
      await until(() => expect(flushed).toBeGreaterThan(20));
      frozen.signal('SIGSTOP');
      await volumes.detach(made.id, 'none', { force: true });
      const { volume, release } = await volumes.open(made.id);
      const before = Buffer.alloc(64 * 4096);
      await volume.read(0, before.length, before, 0);
      const mine = Buffer.alloc(4096, 'mine');
      await volume.write(4096, mine, 0, mine.length);
      await volume.flush();
      frozen.signal('SIGCONT');
      expect(await writing).toBe('refused');
      for (const type of [command.write, command.flush, command.zero]) {
        const length = type === command.flush ? 0 : 4096;
        const data = type === command.write ? Buffer.alloc(length, 'late') : undefined;
        expect(await client.call({ type, length }, data)).toBe('refused');
      }
      client.socket.destroy();
      const after = Buffer.alloc(before.length);
      await volume.read(0, after.length, after, 0);
      mine.copy(before, 4096);
      expect(after.equals(before)).toBe(true);
      // The new holder has every acknowledged flush.
      const last = flushed - 1;
      const block = after.toString('latin1', (last % 64) * 4096, (last % 64) * 4096 + 8);
      if (last % 64 !== 1) expect(Number(block)).toBeGreaterThanOrEqual(last);
      release();
    } finally {
      await frozen.kill();
      await volumes.close();
      await cluster.close();
      await node.close();
    }
  });
});
