/** Starts the stores of `bench compression`, each with three replicas on this machine. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { startGarageNodes } from '../cluster/peers.ts';
import { BenchCloud, launcherOf, sessionOf } from '../scale/stores/bench-cloud.ts';
import { S3Client } from '../scale/stores/s3-requests.ts';
import { sessionAt } from '../transfers/clients.ts';
import { findProgram } from '../transfers/stores.ts';
import type { CompressionOptions, CompressionRow } from './compression-options.ts';

export interface Store {
  readonly name: CompressionRow['store'];
  readonly client: S3Client;
  readonly folder: string;
  pids(): number[];
}

export async function startStores(
  options: CompressionOptions,
  running: AsyncDisposableStack,
): Promise<Store[]> {
  const { portBase, checkout, baseline } = options;
  const program = options.garage && findProgram('garage', options.programs, 'compression');
  const root = fs.mkdtempSync(join(options.folder, 'pileus-compression-'));
  running.defer(() => fs.rmSync(root, { recursive: true, maxRetries: 5 }));
  const stores: Store[] = [];
  for (const name of ['Pileus', 'uncompressed'] as const) {
    const folder = join(root, name);
    const launcher = launcherOf(name === 'Pileus' ? checkout : (baseline ?? checkout));
    const cloud = new BenchCloud({
      data: folder,
      portBase: portBase + 100 * stores.length,
      launcher,
    });
    running.defer(() => cloud.kill());
    const isSwitchedOff = name === 'uncompressed' && baseline === undefined;
    cloud.configure({
      cloud: { workers: 1, replicas: 3 },
      ...(isSwitchedOff && { proxy: { compression: false } }),
    });
    const client = new S3Client(sessionOf(await cloud.up()));
    stores.push({ name, client, folder, pids: () => cloud.pids() });
  }
  if (program !== false) {
    const folder = join(root, 'garage');
    fs.mkdirSync(folder);
    const nodeAt = (at: number) => ({ name: `n${at}`, address: `127.0.0.${at}`, enter: ['env'] });
    const site = { nodes: [nodeAt(1), nodeAt(2), nodeAt(3)] as const, folder, running };
    const { access, pids } = await startGarageNodes(site, program, portBase + 200);
    stores.push({ name: 'Garage', client: new S3Client(sessionAt(access)), folder, pids });
  }
  for (const { client } of stores) running.defer(() => client.close());
  return stores;
}
