/** A test fixture: an in-memory volume behind a real NBD server on a unix socket. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type Clock,
  defaultsOf,
  MemoryDisk,
  noObservers,
  silentLogger,
  systemClock,
  systemNet,
  unlimitedMemory,
} from '#common';
import { runTool } from '#common/system/tools';
import { createEngine, type Engine } from '../engine/engine.ts';
import { missingVolume } from '../engine/head/head-row.ts';
import type { Volume } from '../engine/volume.ts';
import { createNbdServer, type NbdServer } from '../nbd/server.ts';
import { type BlockGatewaySettings, blockGatewaySettings } from '../settings.ts';
import { putVolume, volumeId } from './engine-fixture.ts';
import { MemoryStore } from './memory-store.ts';

export const clientOptions = {
  outputBytesMax: 2 ** 24,
  timeoutMs: Number.POSITIVE_INFINITY,
  inheritsEnvironment: true,
};

export interface NbdFixture {
  readonly folder: string;
  readonly socketPath: string;
  /** `nbd+unix:///…` of the volume. */
  readonly uri: string;
  readonly server: NbdServer;
  readonly store: MemoryStore;
  readonly engine: Engine;
  readonly volume: Volume;
  /** Runs a client program and returns its output. */
  client(command: string, ...args: string[]): Promise<string>;
  close(): Promise<void>;
}

export interface NbdFixtureOptions {
  readonly clock?: Clock;
  /** Delays each attachment, as the recovery of a volume does. */
  readonly opening?: () => Promise<void>;
}

export async function startNbdFixture(
  sizeBytes: number,
  changed: Partial<BlockGatewaySettings> = {},
  { clock = systemClock, opening }: NbdFixtureOptions = {},
): Promise<NbdFixture> {
  const settings = { ...defaultsOf(blockGatewaySettings), handshakeTimeoutMs: 600_000, ...changed };
  const store = new MemoryStore();
  const { tables, blobs } = store;
  const disk = new MemoryDisk();
  const shared = {
    clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings,
  };
  const engine = await createEngine({
    ...shared,
    tables,
    blobs,
    disk,
    folder: '/log',
    gateway: 'gateway-1',
  });
  await putVolume(store, sizeBytes);
  const volume = await engine.open(volumeId);
  const folder = await mkdtemp(join(tmpdir(), 'pileus-nbd-'));
  const socketPath = join(folder, 'nbd.sock');
  const server = createNbdServer({
    ...shared,
    net: systemNet,
    exports: {
      find: async (name) =>
        name === volumeId ? { sizeBytes, readOnly: false, contexts: [] } : undefined,
      attach: async (name) => {
        if (name !== volumeId) throw missingVolume(name);
        await opening?.();
        return { device: volume, readOnly: false, status: () => [], release: () => {} };
      },
      list: () => (settings.listExports ? Promise.resolve([volumeId]) : undefined),
    },
  });
  await server.listen({ path: socketPath });
  return {
    folder,
    socketPath,
    uri: `nbd+unix:///${volumeId}?socket=${socketPath}`,
    server,
    store,
    engine,
    volume,
    client: (...command) => runTool(command, clientOptions),
    close: async () => {
      await server.close();
      await volume.close();
      await engine.close();
      await rm(folder, { recursive: true, force: true });
    },
  };
}
