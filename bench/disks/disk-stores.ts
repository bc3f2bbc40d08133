/** Pileus and MinIO with their default settings on given disks. Both can be restarted. */
import { join } from 'node:path';
import { BenchCloud, launcherOf } from '../scale/stores/bench-cloud.ts';
import type { PlaceOptions } from '../side-by-side.ts';
import type { S3Access } from '../transfers/clients.ts';
import { findProgram, startMinio } from '../transfers/stores.ts';

export interface DiskStore {
  /** Absent for MinIO. */
  readonly cloud?: BenchCloud;
  start(): Promise<S3Access>;
  stop(): Promise<void>;
  kill(): Promise<void>;
}

export function pileusOn(disks: readonly string[], place: PlaceOptions): DiskStore {
  const { folder, portBase, checkout } = place;
  const launcher = launcherOf(checkout);
  const cloud = new BenchCloud({ data: join(folder, 'data'), portBase, launcher });
  cloud.configure({ cloud: { replicas: 3 } });
  const newDisks = [...disks];
  const start = async () => {
    const { endpoints, s3 } = await cloud.up(newDisks.splice(0));
    return { endpoint: endpoints.s3, accessKey: s3.access_key, secretKey: s3.secret_key };
  };
  return { cloud, start, stop: () => cloud.down(), kill: () => cloud.kill() };
}

export function minioOn(drives: readonly string[], place: PlaceOptions): DiskStore {
  const program = findProgram('minio', place.programs, 'disks');
  let running = new AsyncDisposableStack();
  const start = async () => {
    running = new AsyncDisposableStack();
    const options = { ...place, layout: 'erasure', tls: undefined, running } as const;
    return (await startMinio(program, options, drives)).access;
  };
  const kill = () => running.disposeAsync();
  return { start, stop: kill, kill };
}
