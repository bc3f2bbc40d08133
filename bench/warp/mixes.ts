/** The workloads of MinIO's benchmark `warp`, with its default sizes and with 4 KiB. */
import { none } from '../presets.ts';
import type { ObjectWorkload } from '../workload.ts';

export interface MixOptions {
  readonly clients: number;
  readonly duration: number;
  readonly warmUp: number;
  readonly threads: number;
  readonly objects: number;
  readonly largeObjects: number;
}

const shares = {
  get: { ...none, read: 1 },
  mixed: { ...none, read: 45, stat: 30, write: 15, delete: 10 },
  put: { ...none, write: 1 },
};

/** warp lists 10,000 objects where it reads 2,500. */
const listedPerObject = 4;

/** Small objects come first, so that the disk is not still writing large ones. */
export function warpMixes(options: MixOptions): ObjectWorkload[] {
  const common = {
    concurrency: options.clients,
    durationS: options.duration,
    warmUpS: options.warmUp,
    workers: options.threads,
    verifyEvery: 100,
    likeWarp: true,
  };
  const ofSize = (size: string, sizeBytes: number, population: number) =>
    Object.entries(shares).map(([name, mix]) => ({
      ...common,
      name: `${name} ${size}`,
      mix,
      sizes: [{ sizeBytes, weight: 1 }],
      population,
      listRows: 0,
      listed: { objects: 0, sizeBytes },
    }));
  const listRows = Math.ceil((listedPerObject * options.objects) / options.clients);
  const list = {
    ...common,
    name: 'list',
    mix: { ...none, list: 1 },
    sizes: [],
    population: 0,
    listRows,
    listed: { objects: listRows * options.clients, sizeBytes: 1000 },
  };
  return [
    ...ofSize('4 KiB', 4096, options.objects),
    list,
    ...ofSize('10 MiB', 10 * 1024 ** 2, options.largeObjects),
  ];
}
