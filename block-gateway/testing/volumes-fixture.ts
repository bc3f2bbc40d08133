/** A test fixture: the volume service behind a real NBD server, with TCP and both kinds of TLS. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemNet,
  systemRandom,
  unlimitedMemory,
} from '#common';
import { tryTool } from '#common/system/tools';
import { createCa, issueCertificate } from '#wire';
import type { KeyStore } from '../engine/ciphers.ts';
import { createNbdServer } from '../nbd/server.ts';
import { createNbdTls } from '../nbd/tls.ts';
import { type BlockGatewaySettings, blockGatewaySettings } from '../settings.ts';
import { volumeExports } from '../volumes/nbd-exports.ts';
import { createVolumes } from '../volumes/volumes.ts';
import { MemoryStore } from './memory-store.ts';
import { clientOptions } from './nbd-fixture.ts';

export interface NbdClientOutput {
  readonly out: string;
  readonly err: string;
  readonly code: number;
}

/** A fake key store, which inverts the bits and prefixes the key ID. */
export const testKeys: KeyStore = {
  wrap: async (keyId, key) =>
    `${keyId}:${Buffer.from(key.map((byte) => byte ^ 0xff)).toString('base64')}`,
  unwrap: async (keyId, wrapped) => {
    const [by, text = ''] = wrapped.split(':');
    if (by !== keyId) throw new Error(`sealed by ${by}, not ${keyId}`);
    return Buffer.from(Buffer.from(text, 'base64').map((byte) => byte ^ 0xff));
  },
};

export async function startVolumesFixture(
  changed: Partial<BlockGatewaySettings> = {},
  clock = systemClock,
) {
  const settings = { ...defaultsOf(blockGatewaySettings), handshakeTimeoutMs: 600_000, ...changed };
  const folder = await mkdtemp(join(tmpdir(), 'pileus-nbd-'));
  const store = new MemoryStore();
  const shared = {
    clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings,
    random: systemRandom,
  };
  const volumes = await createVolumes({
    ...shared,
    tables: store.tables,
    blobs: store.blobs,
    disk: systemDisk,
    folder: join(folder, 'log'),
    metrics: createMetrics(),
    gateway: 'gateway-1',
    secret: Buffer.alloc(32, 5),
    keys: testKeys,
  });
  const authority = await createCa({ cluster: 'test', ...shared });
  const issued = (name: string) =>
    issueCertificate({ authority, name, hosts: ['127.0.0.1', 'localhost'], ...shared });
  const server = await issued('nbd');
  const tls = createNbdTls({
    certificates: { ...server, authority: authority.certificate },
    pskOf: (identity) => volumes.attachments.pskOf(identity),
  });
  const socketPath = join(folder, 'nbd.sock');
  const nbd = createNbdServer({
    ...shared,
    net: systemNet,
    tls,
    exports: volumeExports(volumes, { listProject: async () => 'p' }),
  });
  const port = await nbd.listen({ host: '127.0.0.1', port: 0 });
  await nbd.listen({ path: socketPath });
  return {
    folder,
    store,
    volumes,
    nbd,
    port,
    socketPath,
    authority,
    issued,
    unix: (name: string) => `nbd+unix:///${name}?socket=${socketPath}`,
    tcp: (name: string) => `nbd://127.0.0.1:${port}/${name}`,
    run: async (command: string, ...args: string[]): Promise<NbdClientOutput> => {
      const { stdout, stderr, status = -1 } = await tryTool([command, ...args], clientOptions);
      return { out: stdout, err: stderr, code: status };
    },
    close: async () => {
      await nbd.close();
      await volumes.close();
      await rm(folder, { recursive: true, force: true });
    },
  };
}

export type VolumesFixture = Awaited<ReturnType<typeof startVolumesFixture>>;
