/**
 * Checks that nothing names a blob when it is deleted: no head of a ready volume with its history,
 * no confirmed pin, and no checkpoint of these. A clone's head names its parent's blobs, and
 * an open run names the journals of its segments until those are stored.
 *
 * It works from stored rows alone. It shares no decision with the engine, nor with
 * `volumes/references.ts`, which lists more than is needed.
 */
import { isFailure } from '#common';
import {
  type CheckpointRef,
  decodeHead,
  type Manifest,
  type Run,
  volumeTable,
} from '../engine/head/head.ts';
import { decodeCheckpointPart } from '../engine/map/checkpoint-format.ts';
import { ExtentMap } from '../engine/map/extent-map.ts';
import { decodePin } from '../engine/points/pin-rows.ts';
import { checkpointBlobId, segmentBlobId, segmentOfRun } from '../engine/segments/blob-names.ts';
import { CacheIds, SegmentTable } from '../engine/segments/segments.ts';
import { volumeBytesMax } from '../engine/units.ts';

export interface StoredState {
  readonly rows: Iterable<{ readonly table: string; readonly meta: Buffer }>;
  /** Only the content of checkpoints is read. */
  readonly contents: ReadonlyMap<string, Buffer>;
}

interface Holder {
  readonly name: string;
  readonly volume: string;
  readonly blobs: ReadonlySet<string>;
  readonly openRun: Run | undefined;
}

export const holderTables: readonly string[] = [volumeTable, 'volume-pin'];

/** By a row's metadata, and by a checkpoint's first part. Neither ever changes. */
const holders = new WeakMap<Buffer, Holder | undefined>();
const liveSegments = new WeakMap<Buffer, readonly string[]>();

/** Call it before the blob is removed. */
export function findWrongDeletion(id: string, { rows, contents }: StoredState): Error | undefined {
  for (const { table, meta } of rows) {
    if (!holderTables.includes(table)) continue;
    if (!holders.has(meta))
      holders.set(
        meta,
        unlessCorrupt(() => holderOf(table, meta, contents)),
      );
    const holder = holders.get(meta);
    if (holder !== undefined && (holder.blobs.has(id) || isInOpenRun(id, holder, contents)))
      return new Error(`Blob ${id} is deleted while ${holder.name} names it`);
  }
  return undefined;
}

type Contents = StoredState['contents'];

function holderOf(table: string, meta: Buffer, contents: Contents): Holder | undefined {
  const holder = (name: string, volume: string, manifests: readonly Manifest[]): Holder => ({
    name,
    volume,
    blobs: new Set(manifests.flatMap((manifest) => [...blobsOf(volume, manifest, contents)])),
    openRun: manifests[0]?.tail.find(({ end }) => end === undefined),
  });
  if (table === volumeTable) {
    const head = decodeHead(meta);
    if (head.state !== 'ready') return undefined;
    return holder(`volume ${head.id}`, head.id, [head, ...(head.history ?? [])]);
  }
  const pin = decodePin(meta);
  if (pin.isDraft === true || pin.state === 'ending') return undefined;
  return holder(`pin ${pin.id} of volume ${pin.volume}`, pin.volume, [pin]);
}

function* blobsOf(own: string, { checkpoint, tail }: Manifest, contents: Contents) {
  for (const run of tail)
    for (let number = run.first; number < (run.end ?? run.first); number++)
      yield segmentBlobId(segmentOfRun(run.volume ?? own, run, number));
  if (checkpoint === undefined) return;
  const volumeId = checkpoint.volume ?? own;
  const ids = Array.from({ length: checkpoint.parts }, (_, part) =>
    checkpointBlobId(volumeId, checkpoint, part),
  );
  yield* ids;
  const parts = ids.flatMap((id) => contents.get(id) ?? []);
  const [first] = parts;
  if (first === undefined || parts.length < ids.length) return;
  if (!liveSegments.has(first))
    liveSegments.set(first, unlessCorrupt(() => mappedBlobs(volumeId, checkpoint, parts)) ?? []);
  yield* liveSegments.get(first) ?? [];
}

/** A checkpoint also lists dead segments, so that they can be deleted. */
function mappedBlobs(volumeId: string, { epoch, serial }: CheckpointRef, parts: readonly Buffer[]) {
  const segments = new SegmentTable(new CacheIds());
  const into = { segments, map: new ExtentMap(() => {}), volumeId, sizeBytes: volumeBytesMax };
  for (const [part, source] of parts.entries())
    decodeCheckpointPart(source, { volumeId, epoch, serial }, part, into);
  return [...segments.all()].filter((one) => one.liveSectors > 0).map(({ blobId }) => blobId);
}

/** Segments after a gap were never acknowledged, and a recovery may delete them. */
function isInOpenRun(id: string, { volume, openRun }: Holder, contents: Contents): boolean {
  if (openRun === undefined) return false;
  for (let number = openRun.first; ; number++) {
    const segment = segmentBlobId(segmentOfRun(volume, openRun, number));
    const needed = contents.has(segment) ? [segment] : journalRecords(segment, contents);
    if (needed.length === 0) return false;
    if (needed.includes(id)) return true;
  }
}

export const journalRecordId = (journal: string, index: number) => `${journal}.${index}`;

export function journalRecords(journal: string, contents: Contents): string[] {
  const ids: string[] = [];
  while (contents.has(journalRecordId(journal, ids.length)))
    ids.push(journalRecordId(journal, ids.length));
  return ids;
}

/** Tests damage rows and checkpoints on purpose, and those name nothing. */
function unlessCorrupt<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (isFailure(error, 'corrupt')) return undefined;
    throw error;
  }
}
