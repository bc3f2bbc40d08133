/** The gateway's calls for volume mirrors: reading and applying changes in batches. */
import { nextSegmentOf } from '../../engine/head/head.ts';
import type { ReadOnlyVolume } from '../../engine/reading/read-only-volume.ts';
import { findCurrentHead } from '../contents/content-row.ts';
import { requireHead } from '../points.ts';
import type { VolumesOfGateway } from '../volumes.ts';
import { type BackupSource, changesOf, isChangedSince } from './backup-source.ts';
import type { ChangedRange } from './changed-ranges.ts';
import { type ChunkDigests, digestChunks, rangesOfChunks } from './chunk-digests.ts';

export interface ChangeBatch {
  /** Pairs of offset and length in bytes, ascending. A negative length is a range of zeros. */
  readonly extents: readonly number[];
  /** The data of the other extents, in order. */
  readonly data: Buffer;
}

export interface ReadBatch extends ChangeBatch {
  /** The offset at which the next batch begins. */
  readonly end: number;
  /** Data bytes in the batches that follow. */
  readonly remainingBytes: number;
}

export interface ChangesRequest {
  readonly snapshot: string;
  /** If undefined, all data counts as changed. */
  readonly since: string | undefined;
  readonly fromOffset: number;
}

export interface MirrorCalls {
  changes(volume: string, request: ChangesRequest): AsyncIterable<ReadBatch>;
  /** The digests of the snapshot's data from `offset`, up to `end` or the size of a window. */
  digests(
    volume: string,
    request: { readonly snapshot: string; readonly offset: number; readonly end: number },
  ): Promise<ChunkDigests>;
  /** Reads the chunks at these offsets of `digests`, which ascend. */
  chunks(volume: string, snapshot: string, offsets: readonly number[]): AsyncIterable<ReadBatch>;
  /** Resolves when the batch is flushed. */
  applyChanges(volume: string, batch: ChangeBatch): Promise<void>;
  isChangedSince(volume: string, snapshot: string): Promise<boolean>;
  /** Equal tags mean equal content. Reads only the head. An open volume has no tag. */
  findContentTag(volume: string): Promise<string | undefined>;
}

const batchBytesMax = 2 * 1024 * 1024;
const batchExtentsMax = 4096;
const readsInFlightMax = 16;
const zeroBytesMax = 2 ** 30;

export function mirrorCalls(volumes: VolumesOfGateway): MirrorCalls {
  const sourceOf = async (id: string): Promise<BackupSource> => {
    const { context } = volumes.routerParts;
    return {
      context,
      head: requireHead(await findCurrentHead(context.tables, id), id),
      open: (snapshot) =>
        volumes.openReadOnly(id, snapshot === undefined ? undefined : { snapshot }),
    };
  };
  return {
    async *changes(id, request) {
      yield* readChanges(await sourceOf(id), request);
    },
    async digests(id, { snapshot, ...range }) {
      const { volume, release } = await volumes.openReadOnly(id, { snapshot });
      return digestChunks(volume, range).finally(release);
    },
    async *chunks(id, snapshot, offsets) {
      const { volume, release } = await volumes.openReadOnly(id, { snapshot });
      try {
        yield* readBatches(volume, () => inBatches(rangesOfChunks(volume, offsets), 0));
      } finally {
        await release();
      }
    },
    applyChanges: (id, batch) => applyChanges(volumes, id, batch),
    isChangedSince: async (id, snapshot) => isChangedSince(await sourceOf(id), snapshot),
    findContentTag: async (id) => {
      const { head } = await sourceOf(id);
      return head.gateway === ''
        ? [head.id, nextSegmentOf(head), head.revertedBy, head.sizeBytes].join()
        : undefined;
    },
  };
}

async function* readChanges(
  source: BackupSource,
  { snapshot, since, fromOffset }: ChangesRequest,
): AsyncIterable<ReadBatch> {
  const now = await source.open(snapshot);
  try {
    const before = since === undefined ? undefined : await source.open(since);
    try {
      yield* readBatches(now.volume, () => inBatches(changesOf(source, now, before), fromOffset));
    } finally {
      await before?.release();
    }
  } finally {
    await now.release();
  }
}

/** `batches` is called twice: first to count the bytes. */
async function* readBatches(
  point: ReadOnlyVolume,
  batches: () => AsyncIterable<ChangedRange[]>,
): AsyncIterable<ReadBatch> {
  let remainingBytes = 0;
  for await (const ranges of batches()) remainingBytes += dataBytesOf(ranges);
  for await (const ranges of batches()) {
    const data = await read(point, ranges);
    remainingBytes -= data.length;
    const extents = ranges.flatMap(({ offset, length, hole }) => [offset, hole ? -length : length]);
    const end = Math.max(...ranges.map(({ offset, length }) => offset + length));
    yield { extents, data, end, remainingBytes };
  }
}

const dataBytesOf = (ranges: readonly ChangedRange[]): number =>
  ranges.reduce((sum, { length, hole }) => sum + (hole ? 0 : length), 0);

async function* inBatches(
  ranges: AsyncIterable<ChangedRange>,
  fromOffset: number,
): AsyncIterable<ChangedRange[]> {
  let batch: ChangedRange[] = [];
  let freeBytes = batchBytesMax;
  for await (const { hole, ...range } of ranges) {
    const end = range.offset + range.length;
    for (let offset = Math.max(range.offset, fromOffset); offset < end;) {
      const length = hole ? end - offset : Math.min(end - offset, freeBytes);
      batch.push({ offset, length, hole });
      offset += length;
      if (!hole) freeBytes -= length;
      if (freeBytes > 0 && batch.length < batchExtentsMax) continue;
      yield batch;
      [batch, freeBytes] = [[], batchBytesMax];
    }
  }
  if (batch.length > 0) yield batch;
}

async function read(point: ReadOnlyVolume, ranges: readonly ChangedRange[]): Promise<Buffer> {
  const data = Buffer.alloc(dataBytesOf(ranges));
  const reads: Promise<void>[] = [];
  let at = 0;
  for (const { offset, length } of ranges.filter(({ hole }) => !hole)) {
    reads.push(point.read(offset, length, data, at));
    at += length;
    if (reads.length === readsInFlightMax) await Promise.all(reads.splice(0));
  }
  await Promise.all(reads);
  return data;
}

async function applyChanges(
  volumes: VolumesOfGateway,
  id: string,
  { extents, data }: ChangeBatch,
): Promise<void> {
  const { volume, release } = await volumes.open(id);
  try {
    for (let index = 0, at = 0; index < extents.length; index += 2) {
      const [offset = 0, length = 0] = extents.slice(index, index + 2);
      // The last chunk of a volume may reach beyond its end.
      const zeroBytes = Math.min(-length, volume.sizeBytes - offset);
      for (let done = 0; done < zeroBytes; done += zeroBytesMax)
        await volume.zero(offset + done, Math.min(zeroBytesMax, zeroBytes - done));
      if (length <= 0) continue;
      await volume.write(offset, data, at, length);
      at += length;
    }
    await volume.flush();
  } finally {
    release();
  }
}
