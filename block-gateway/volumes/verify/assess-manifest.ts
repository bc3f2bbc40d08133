/** Finds the ranges of one state of a volume whose blobs are damaged, without opening it. */

import { inParallel } from '#common';
import { type BlobCondition, type Blobs, worseState } from '#quorum';
import { Ciphers } from '../../engine/ciphers.ts';
import { uploadWindow } from '../../engine/context.ts';
import type { Manifest, Run } from '../../engine/head/head.ts';
import { strayWindow } from '../../engine/log/recovery.ts';
import { repairPart } from '../../engine/map/checkpoint-parts.ts';
import type { ExtentLookup } from '../../engine/map/extent-map.ts';
import { ManifestLoader, sequence } from '../../engine/map/manifest-loader.ts';
import type { VolumeState } from '../../engine/reading/reader.ts';
import {
  checkpointBlobId,
  segmentBlobId,
  segmentOfRun,
  spareBlobIds,
} from '../../engine/segments/blob-names.ts';
import { CacheIds } from '../../engine/segments/segments.ts';
import { sectorBytes } from '../../engine/units.ts';
import { unlessDamaged } from '../backups/changed-ranges.ts';

export type ProbeBlob = (id: string) => Promise<BlobCondition>;

export interface Content {
  /** The volume that wrote the blobs, unless the manifest names another. */
  readonly volumeId: string;
  readonly sizeBytes: number;
  readonly manifest: Manifest;
  /** A point in time may need the data that later writes have replaced. */
  readonly isRetained?: boolean;
}

export interface Assessment {
  /** The blobs that the content needs, and that are not intact. */
  readonly damaged: ReadonlyMap<string, BlobCondition['state']>;
  /** Undefined if a damaged blob keeps the map from loading, and the volume from opening. */
  readonly state: VolumeState | undefined;
}

const probesAtOnce = 8;

export async function assessManifest(
  blobs: Blobs,
  { volumeId, sizeBytes, manifest, isRetained }: Content,
  probe: ProbeBlob,
): Promise<Assessment> {
  const damaged = new Map<string, BlobCondition['state']>();
  const probeAll = (ids: readonly string[]) =>
    inParallel(ids, probesAtOnce, async (id) => {
      const { state } = await probe(id);
      if (state !== 'intact') damaged.set(id, state);
    });
  const stored = await withStoredTail(volumeId, manifest, probe);
  await probeAll(mapBlobsOf(volumeId, stored));
  for (const id of partsOf(volumeId, manifest))
    if (await repairIfPartlyLost(blobs, id, probe)) damaged.delete(id);
  const states = new Set(damaged.values());
  if (states.has('unavailable')) return { damaged, state: undefined };
  // The header of a lost segment may still be readable, and opening needs no more of it.
  const loading = loadState(blobs, { volumeId, sizeBytes, manifest: stored });
  const state = await (states.has('lost') ? unlessDamaged(loading) : loading);
  if (state === undefined) return { damaged, state };
  const live: string[] = [];
  for (const { blobId, liveSectors } of state.segments.all())
    if (liveSectors > 0) live.push(blobId);
    else if (damaged.get(blobId) === 'lost' && isRetained !== true) damaged.delete(blobId);
  await probeAll(live);
  return { damaged, state };
}

/** Maps and segment headers are not encrypted, so only a reader of data needs `ciphers`. */
export function loadState(
  blobs: Blobs,
  { volumeId, sizeBytes, manifest }: Content,
  ciphers = new Ciphers(),
): Promise<VolumeState> {
  const context = { blobs, cacheIds: new CacheIds(), cache: { drop: () => undefined } };
  return new ManifestLoader({ context, volumeId, sizeBytes, ciphers }).load(manifest);
}

/** Closes the run of an open volume. */
export async function withStoredTail(
  volumeId: string,
  manifest: Manifest,
  probe: ProbeBlob,
): Promise<Manifest> {
  const tail: Run[] = [];
  for (const run of manifest.tail)
    tail.push({ ...run, end: run.end ?? (await storedEnd(volumeId, run, probe)) });
  return { ...manifest, tail };
}

/** The ranges that are in these blobs, merged, as offsets and lengths in bytes. */
export function* rangesIn(
  { map, segments }: VolumeState,
  { sizeBytes, blobIds }: { readonly sizeBytes: number; readonly blobIds: ReadonlySet<string> },
): Generator<readonly [offset: number, length: number], void> {
  const extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
  let first: number | undefined;
  for (let at = 0; at * sectorBytes < sizeBytes; at += extent.sectors) {
    map.locate(at, extent);
    if (extent.slot >= 0 && blobIds.has(segments.get(extent.slot).blobId)) first ??= at;
    else if (first !== undefined) {
      yield [first * sectorBytes, (at - first) * sectorBytes];
      first = undefined;
    }
  }
  if (first !== undefined) yield [first * sectorBytes, sizeBytes - first * sectorBytes];
}

export const worstOf = (damaged: Assessment['damaged']): BlobCondition['state'] =>
  [...damaged.values()].reduce(worseState, 'intact');

/** The blobs that opening reads. */
function mapBlobsOf(own: string, manifest: Manifest): string[] {
  const segments = manifest.tail.flatMap((run) =>
    sequence(run.first, run.end ?? run.first).map((number) => blobOf(own, run, number)),
  );
  return [...partsOf(own, manifest), ...segments];
}

const partsOf = (own: string, { checkpoint }: Manifest): string[] =>
  sequence(0, checkpoint?.parts ?? 0).flatMap((part) =>
    checkpoint === undefined ? [] : checkpointBlobId(checkpoint.volume ?? own, checkpoint, part),
  );

async function repairIfPartlyLost(blobs: Blobs, id: string, probe: ProbeBlob): Promise<boolean> {
  if (blobs.isSingleCopy !== true) return false;
  const copies = await Promise.all([id, ...spareBlobIds(id)].map(probe));
  // A spare copy may be absent: earlier releases wrote none, and a deletion removes it first.
  const isDamaged = copies.some(
    ({ state, isFound }, at) => state === 'lost' && (isFound || at === 0),
  );
  if (!isDamaged || !copies.some(({ state }) => state === 'intact')) return false;
  await repairPart(blobs, id);
  return true;
}

/**
 * The end of the open run's segments that were certainly stored. An upload starts only when all but
 * the last `uploadWindow` segments are stored, so a gap before those segments is a loss. A later
 * segment may be in flight.
 */
async function storedEnd(own: string, run: Run, probe: ProbeBlob): Promise<number> {
  let last = run.first - 1;
  for (let number = run.first; number <= last + strayWindow; number++)
    if ((await probe(blobOf(own, run, number))).isFound) last = number;
  let end = Math.max(run.first, last - uploadWindow + 1);
  for (; end <= last; end++) {
    const { isFound, state } = await probe(blobOf(own, run, end));
    if (!isFound || state === 'degraded') break;
  }
  return end;
}

const blobOf = (own: string, run: Run, number: number): string =>
  segmentBlobId(segmentOfRun(run.volume ?? own, run, number));
