/** Synthetic large volumes for benchmarks: a real, replicated checkpoint without segment data. */
import {
  createLogger,
  createMetrics,
  defaultsOf,
  joinPath,
  noObservers,
  systemClock,
  systemDisk,
  systemRandom,
  unlimitedMemory,
} from '#common';
import { clusterSettings, createCluster, fixedPlacement } from '#quorum';
import { type DeviceStore, openDevice, storageNodeSettings } from '#storage-node';
import { changeHead } from '../engine/head/head-row.ts';
import { encodeCheckpoint } from '../engine/map/checkpoint-format.ts';
import { ExtentMap } from '../engine/map/extent-map.ts';
import { checkpointBlobId, segmentBlobId } from '../engine/segments/blob-names.ts';
import { bytesOf } from '../engine/units.ts';
import { blockGatewaySettings } from '../settings.ts';
import { createVolumes } from '../volumes/volumes.ts';

const segmentBytes = 8 * 2 ** 20;

export async function openStore(folder: string) {
  const shared = {
    disk: systemDisk,
    clock: systemClock,
    random: systemRandom,
    log: createLogger({ level: 'error' }),
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const devices = new Map<number, DeviceStore>();
  for (let number = 0; number < 4; number++) {
    const at = joinPath(folder, `device-${number}`);
    const settings = defaultsOf(storageNodeSettings);
    const metrics = createMetrics();
    devices.set(number, await openDevice({ ...shared, folder: at, settings, metrics }));
  }
  const cluster = createCluster({
    ...shared,
    ring: fixedPlacement([0, 1, 2], [3]),
    devices,
    salt: Buffer.alloc(16, 7),
    coordinator: 7,
    settings: defaultsOf(clusterSettings),
    metrics: createMetrics(),
  });
  const volumes = await createVolumes({
    ...shared,
    tables: cluster.tables,
    blobs: cluster.blobs,
    folder: joinPath(folder, 'log'),
    settings: defaultsOf(blockGatewaySettings),
    metrics: createMetrics(),
    gateway: 'bench',
  });
  const close = async () => {
    await volumes.close();
    await cluster.close();
    for (const device of devices.values()) await device.close();
  };
  return { volumes, cluster, close };
}

/** A full volume, whose extents of `pieceBytes` are scattered over its segments. Returns its ID. */
export async function makeUpVolume(
  { volumes, cluster }: Awaited<ReturnType<typeof openStore>>,
  { sizeBytes, pieceBytes }: { readonly sizeBytes: number; readonly pieceBytes: number },
): Promise<string> {
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes, retentionS: 3600 });
  const slots = sizeBytes / segmentBytes;
  const segments = Array.from({ length: slots }, (_, slot) => {
    const number = slot + 1;
    const blobId = segmentBlobId({ volume: id, number, epoch: 1 });
    const lengths = { headerBytes: 4096, dataBytes: segmentBytes, death: 0 };
    return { slot, number, epoch: 1, blobId, ...lengths };
  });
  // The map that random writes leave, built in address order, which is ten times faster.
  const map = new ExtentMap(() => {});
  const pieces = Math.min(sizeBytes / pieceBytes, slots * Math.floor(segmentBytes / pieceBytes));
  const sectors = pieceBytes / 512;
  for (let at = 0; at < pieces; at++)
    map.put(at * sectors, sectors, at % slots, Math.floor(at / slots) * sectors);
  const identity = { volumeId: id, epoch: 1, serial: 1 };
  let parts = 0;
  let bytes = 0;
  for (const chunks of encodeCheckpoint(identity, { segments, map: map.snapshot() })) {
    await cluster.blobs.put(chunks, { id: checkpointBlobId(id, identity, parts++) });
    bytes += bytesOf(chunks);
  }
  const checkpoint = { epoch: 1, serial: 1, parts, bytes, next: segments.length + 1 };
  await changeHead(cluster.tables, id, (head) => ({ ...head, epoch: 1, checkpoint }));
  return id;
}
