/**
 * A process with four devices and a gateway that serves one volume, for kill tests and benchmarks:
 * `node gateway-process.ts FOLDER SOCKET SIZE [SETTINGS [NODE]]`. With NODE, the devices are behind
 * that unix socket.
 *
 * It prints a JSON line when ready, and its CPU time and volume statistics for each input line. The
 * input `limit {…}` sets QoS limits first, and `close` shuts it down.
 */
import { totalmem } from 'node:os';
import { argv, exit, stdin, stdout } from 'node:process';
import { createInterface } from 'node:readline';
import {
  createLogger,
  createMetrics,
  defaultsOf,
  joinPath,
  noObservers,
  openKeptMemory,
  systemClock,
  systemDisk,
  systemNet,
  systemRandom,
  unlimitedMemory,
} from '#common';
import { clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { type DeviceStore, openDevice, storageNodeSettings } from '#storage-node';
import { connectNode, type DeviceService, wireSettings } from '#wire';
import { patientSettings } from '../../wire/testing/node-pair.ts';
import { createNbdServer } from '../nbd/server.ts';
import { type BlockGatewaySettings, blockGatewaySettings } from '../settings.ts';
import { volumeExports } from '../volumes/nbd-exports.ts';
import { createVolumes } from '../volumes/volumes.ts';

const [, , folder = '', socketPath = '', size = '0', changes = '{}', remote = ''] = argv;
const changed: Partial<BlockGatewaySettings> = JSON.parse(changes);
const shared = {
  disk: systemDisk,
  clock: systemClock,
  random: systemRandom,
  log: createLogger({ level: 'error' }),
  observers: noObservers,
  memoryBudget: unlimitedMemory,
};
const settings = { ...defaultsOf(blockGatewaySettings), handshakeTimeoutMs: 600_000, ...changed };

const opened: DeviceStore[] = [];
const devices = new Map<number, DeviceService>();
const node =
  remote === ''
    ? undefined
    : connectNode({
        ...shared,
        cluster: 'test',
        client: 'gateway',
        address: { path: remote },
        tls: 'plaintext',
        settings: { ...defaultsOf(wireSettings), ...patientSettings },
      });
for (let number = 0; number < 4; number++) {
  if (node !== undefined) {
    devices.set(number, node.device(number));
    continue;
  }
  const options = {
    folder: joinPath(folder, `device-${number}`),
    settings: defaultsOf(storageNodeSettings),
  };
  const device = await openDevice({ ...shared, ...options, metrics: createMetrics() });
  opened.push(device);
  devices.set(number, device);
}
const cluster = createCluster({
  ...shared,
  ring: fixedPlacement([0, 1, 2], [3]),
  devices,
  salt: Buffer.alloc(16, 7),
  coordinator: systemRandom.below(2 ** 32),
  settings: { ...defaultsOf(clusterSettings), rowTimeoutMs: 600_000, blobTimeoutMs: 600_000 },
  metrics: createMetrics(),
});
const { tables, blobs } = cluster;
const log = { ...shared, folder: joinPath(folder, 'log') };
const volumes = await createVolumes({
  ...log,
  tables,
  blobs,
  memory: await openKeptMemory(log),
  settings,
  memoryBytes: totalmem(),
  metrics: createMetrics(),
  gateway: 'gateway-1',
});
const found = await volumes.find('p', 'v');
const head = found ?? (await volumes.create({ name: 'v', project: 'p', sizeBytes: Number(size) }));
const server = createNbdServer({
  ...shared,
  exports: volumeExports(volumes, { openExports: true }),
  settings,
  net: systemNet,
});
await server.listen({ path: socketPath });
const port = await server.listen({ host: '127.0.0.1', port: 0 });
const { volume, release } = await volumes.open(head.id);
print({ ready: head.id, port });

function print(what: object): void {
  stdout.write(`${JSON.stringify(what)}\n`);
}

for await (const line of createInterface({ input: stdin })) {
  if (line === 'close') break;
  if (line.startsWith('limit ')) await volumes.change(head.id, { qos: JSON.parse(line.slice(6)) });
  const { user, system } = process.cpuUsage();
  print({
    cpuUs: user + system,
    rss: process.memoryUsage().rss,
    ...volume.stats(),
  });
}
await server.close();
release();
await volumes.close();
await cluster.close();
await node?.close();
for (const device of opened) await device.close();
exit(0);
