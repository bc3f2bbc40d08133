/** The faults with which release 0.4 could lose data. Each lies where two mechanisms meet. */
import type { Bug } from '../bug.ts';

export const productBugs: readonly Bug[] = [
  {
    name: 'garbage collection misses the rows of a bucket that is resharded',
    only: 'product',
    file: 'replicator/devices/reclaim/pass.ts',
    from: 'pass.fenceUs === undefined ? undefined : this.parts.movingRows;',
    to: 'undefined;',
  },
  {
    name: 'compactions and deletions share one reserve on a full disk',
    only: 'product',
    file: 'storage-node/space/space.ts',
    from: 'async claim(bytes: number): Promise<CompactionSpace | undefined> {',
    to: 'async claim(bytes: number): Promise<CompactionSpace | undefined> { bytes = 0;',
    also: [
      {
        file: 'storage-node/space/space.ts',
        from: 'const shared = this.claimableBytes;',
        to: 'const shared = Infinity;',
      },
      {
        file: 'storage-node/store/open-device.ts',
        from: 'reserveBytes, account, ballast });',
        to: 'reserveBytes, account });',
      },
    ],
  },
  {
    name: 'the fragment that a missing member kept of a deleted object counts as a loss',
    only: 'product',
    file: 'membership/status/lost-data.ts',
    from: "what === 'row' && ",
    to: '',
  },
  {
    name: 'an object with too few fragments does not count as a loss',
    only: 'product',
    file: 'replicator/verify/probe.ts',
    from: 'const needed = code?.k ?? 1;',
    to: 'const needed = code === undefined ? 1 : 0;',
  },
  {
    name: 'rows are handed off between the devices of one machine',
    only: 'product',
    file: 'quorum/rows/row-register.ts',
    from: 'skipSuspended(primaries, quorum);',
    to: '{ replicas: primaries, spare: ((others) => () => others.pop())(this.core.all.filter((one) => !primaries.includes(one))) };',
  },
  {
    name: 'the deletion queue ignores the downloads of other members',
    only: 'product',
    file: 'objects/blobs/deletion-queue.ts',
    from: '(await isLeased(this.options, first))',
    to: 'false',
  },
];
