/** Planted bugs in the division of a device and of an API node among workers. */
import type { Bug } from './bug.ts';

export const workerBugs: readonly Bug[] = [
  {
    name: 'workers: a slice is written without being recorded',
    file: 'storage-node/slices/sliced-device.ts',
    from: 'record(slice).finally(',
    to: 'Promise.resolve().finally(',
  },
  {
    name: 'workers: a fence is raised in the first store only',
    workers: 4,
    file: 'storage-node/slices/sliced-device.ts',
    from: 'await Promise.all(fenced.map((one) => one.raiseFence(fence)));',
    to: '[await now.layout.first.raiseFence(fence)];',
    only: 'objects',
  },
  {
    name: "workers: a device's digests are those of its first store",
    workers: 4,
    file: 'storage-node/slices/scan-stores.ts',
    from: '(await all()).reduce(addDigests)',
    to: '(await all()).reduce((first) => first)',
  },
];
