/** An in-memory device served over a real Unix socket or loopback, and a client for it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type Address,
  defaultsOf,
  type Logger,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
  type VirtualClock,
  type WorkObservers,
} from '#common';
import { createMemoryDevice, type MemoryDevice } from '#storage-node';
import { createCa, issueCertificate } from '../certificates.ts';
import { connectNode, type NodeClient } from '../client/node-client.ts';
import type { DeviceService } from '../device-service.ts';
import { type DeviceServer, type ServeParts, serveDevices } from '../server/serve-devices.ts';
import { type WireSettings, wireSettings } from '../settings.ts';
import type { Tls, TlsIdentity } from '../tls.ts';

export const common = {
  clock: systemClock,
  random: systemRandom,
  log: silentLogger,
  cluster: 'test-cluster',
};

/** Timeouts that no stall of a loaded machine reaches. */
export const patientSettings = {
  handshakeMs: 600_000,
  keepaliveMs: 600_000,
  callTimeoutMs: 600_000,
};

export interface NodePairOptions {
  readonly clock?: VirtualClock;
  readonly address?: Address;
  readonly serverTls?: Tls;
  readonly clientTls?: Tls;
  readonly clientCluster?: string;
  readonly settings?: Partial<WireSettings>;
  readonly clientSettings?: Partial<WireSettings>;
  readonly log?: Logger;
  readonly clientObservers?: WorkObservers;
  readonly balance?: ServeParts['balance'];
  readonly rowOwner?: ServeParts['rowOwner'];
  readonly service?: (device: MemoryDevice) => DeviceService;
}

export interface NodePair {
  readonly memory: MemoryDevice;
  readonly server: DeviceServer;
  readonly client: NodeClient;
  readonly device: DeviceService;
  close(): Promise<void>;
}

export const deviceNumber = 3;

export async function nodePair(options: NodePairOptions = {}): Promise<NodePair> {
  const folder = mkdtempSync(join(tmpdir(), 'pileus-wire-'));
  const settings = { ...defaultsOf(wireSettings), ...patientSettings, ...options.settings };
  const { clock = systemClock } = options;
  const memory = createMemoryDevice();
  const server = await serveDevices({
    ...common,
    clock,
    log: options.log ?? common.log,
    devices: new Map([[deviceNumber, options.service?.(memory) ?? memory]]),
    address: options.address ?? { path: join(folder, 'node.sock') },
    tls: options.serverTls ?? 'plaintext',
    balance: options.balance,
    rowOwner: options.rowOwner,
    settings,
  });
  const client = connectNode({
    ...common,
    clock,
    cluster: options.clientCluster ?? common.cluster,
    client: 'test',
    observers: options.clientObservers ?? noObservers,
    address: server.address,
    tls: options.clientTls ?? 'plaintext',
    settings: { ...settings, ...options.clientSettings },
  });
  return {
    memory,
    server,
    client,
    device: client.device(deviceNumber),
    close: async () => {
      await client.close();
      let isClosed = false;
      const closing = server.close().finally(() => {
        isClosed = true;
      });
      // The server sleeps on its clock until the sessions have ended.
      while (options.clock !== undefined && !isClosed) await options.clock.advance(100);
      await closing;
      rmSync(folder, { recursive: true });
    },
  };
}

export async function identities(
  cluster: string,
): Promise<{ node: TlsIdentity; other: TlsIdentity }> {
  const parts = { clock: systemClock, random: systemRandom };
  const authority = await createCa({ ...parts, cluster });
  const issue = async (name: string): Promise<TlsIdentity> => {
    const issued = await issueCertificate({ ...parts, authority, name, hosts: ['127.0.0.1'] });
    return { authority: authority.certificate, ...issued };
  };
  return { node: await issue('node-1'), other: await issue('node-2') };
}

export async function tlsPair(options: NodePairOptions = {}): Promise<NodePair> {
  const { node, other } = await identities('one');
  const address = { host: '127.0.0.1', port: 0 };
  return nodePair({ address, serverTls: node, clientTls: other, ...options });
}
