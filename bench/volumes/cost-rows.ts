/** The workloads of `pileus bench volume-costs`, in running order, with their limits. */

export interface CostRow {
  readonly name: string;
  /** A TCP client gets write-through, and qemu-nbd then syncs each write too. */
  readonly transport: 'unix' | 'tcp';
  readonly pattern: 'read' | 'write' | 'randread' | 'randwrite';
  readonly blockBytes: number;
  readonly depth: number;
  /** What a round transfers, as a share of the volume. */
  readonly share: number;
  readonly flushes?: true;
  /** Each round follows random writes of 4 KiB to an eighth of the volume. */
  readonly isOverwritten?: true;
  /** The most processor time, as a multiple of qemu-nbd's. */
  readonly limit: number;
  /** The most bytes on each replica's disk for each of the client's. */
  readonly diskLimit?: number;
}

const long = { blockBytes: 2 ** 20, depth: 4, transport: 'unix' } as const;
const page = { blockBytes: 4096, depth: 32, transport: 'unix' } as const;
const longWrite = { ...long, pattern: 'write', share: 1 / 2, diskLimit: 1.1 } as const;
const pageWrite = { ...page, pattern: 'randwrite', share: 1 / 16 } as const;

export const costRows: readonly CostRow[] = [
  { ...longWrite, name: 'write 1 MiB, write-back', limit: 0.9 },
  { ...longWrite, name: 'write 1 MiB, over TCP', transport: 'tcp', limit: 1.3 },
  { ...long, name: 'read 1 MiB, new', pattern: 'read', share: 1, limit: 0.6 },
  { ...page, name: 'read 4 KiB, depth 32', pattern: 'randread', share: 1 / 8, limit: 0.5 },
  {
    ...page,
    name: 'read 4 KiB, depth 1',
    pattern: 'randread',
    depth: 1,
    share: 1 / 16,
    limit: 0.5,
  },
  {
    ...pageWrite,
    name: 'write 4 KiB with a flush',
    depth: 1,
    share: 1 / 128,
    flushes: true,
    limit: 1.3,
  },
  { ...pageWrite, name: 'write 4 KiB, depth 32, write-back', limit: 0.5 },
  { ...pageWrite, name: 'write 4 KiB, depth 32, over TCP', transport: 'tcp', limit: 1 },
  {
    ...long,
    name: 'read 1 MiB, overwritten',
    pattern: 'read',
    share: 1,
    isOverwritten: true,
    limit: 2,
  },
];

export const fillRow: CostRow = { ...longWrite, name: 'fill', share: 1, limit: 1 };
export const scatterRow: CostRow = { ...pageWrite, name: 'scatter', share: 1 / 8, limit: 1 };

export const isWrite = ({ pattern }: CostRow): boolean => pattern.endsWith('write');
