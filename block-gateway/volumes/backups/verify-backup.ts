/** Reads a backup as a restore would, and compares it with the snapshots that still exist. */
import { Failure, type Random } from '#common';
import { sectorBytes } from '../../engine/units.ts';
import type { OpenPoint } from '../service.ts';
import { BackupReader, type BackupSink, type ReaderParts } from './backup-reader.ts';
import { type BackupSource, changesOf } from './backup-source.ts';
import type { Reading } from './backup-types.ts';
import { unlessDamaged } from './changed-ranges.ts';
import { inRegions } from './plan-region.ts';
import type { BackupFolder } from './stored/backup-folder.ts';
import { type AnyManifest, pointsOf, type SavedPoint } from './stored/manifest.ts';
import { packSectors, regionBytes, sectorsOf, without } from './stored/region-index.ts';
import { restoreChain } from './version-1/restore-chain.ts';

export interface Verifying extends Reading, ReaderParts {
  readonly manifest: AnyManifest;
  /** Roughly how much data to read. If absent, and for version 1, all is read. */
  readonly sampleBytes?: number | undefined;
  readonly source: BackupSource | undefined;
  readonly random: Random;
  readonly counts: { readBytes: number; comparedBytes: number };
}

type Select = NonNullable<BackupSink['select']>;

/** Throws the first damage that it finds. */
export async function verifyBackup(request: Verifying): Promise<void> {
  const { manifest, source, keys } = request;
  if (manifest.version === 1) {
    const volume = { sizeBytes: manifest.sizeBytes, write: comparing(request, undefined) };
    return await restoreChain(volume, request, keys);
  }
  const reader = await BackupReader.open(request, manifest, request);
  const select = sampling(request, reader.folder);
  for (const saved of pointsOf(manifest).reverse()) {
    // The backup of a damaged volume must still be verifiable. The backup is then not compared.
    const found = source && (await unlessDamaged(source.open(saved.snapshot)));
    try {
      const point = found?.pin.createdUs === saved.pinnedUs ? found : undefined;
      await reader.read(saved, { write: comparing(request, point), select });
      if (source && point) await checkCovered(reader.folder, { source, point, saved });
    } finally {
      await found?.release();
    }
  }
}

function comparing({ counts }: Verifying, point: OpenPoint | undefined): BackupSink['write'] {
  return async (offset, data, from, length) => {
    counts.readBytes += length;
    if (point === undefined) return;
    const original = Buffer.alloc(length);
    const reading = point.volume.read(offset, length, original, 0).then(() => true);
    if ((await unlessDamaged(reading)) !== true) return;
    if (!original.equals(data.subarray(from, from + length))) throw differs(offset);
    counts.comparedBytes += length;
  };
}

/** Takes evenly spaced packs from a random start, and every pack that the listing lacks. */
function sampling(
  { manifest, sampleBytes = Number.POSITIVE_INFINITY, random }: Verifying,
  folder: BackupFolder,
): Select {
  const { dataBytes } = manifest;
  if (sampleBytes >= dataBytes) return async (_region, packs) => [...packs.keys()];
  const strideBytes =
    dataBytes / Math.max(1, Math.round(sampleBytes / (packSectors * sectorBytes)));
  let aheadBytes = random.unit() * strideBytes;
  return async (region, packs) => {
    const present = await folder.present(region);
    return [...packs].flatMap(([pack, extents]) => {
      aheadBytes -= sectorsOf(extents) * sectorBytes;
      if (aheadBytes >= 0) return present.has(pack.name) ? [] : [pack];
      aheadBytes += strideBytes;
      return [pack];
    });
  };
}

/** Comparing the backup's data does not show what the backup lacks. */
async function checkCovered(
  folder: BackupFolder,
  { source, point, saved }: { source: BackupSource; point: OpenPoint; saved: SavedPoint },
): Promise<void> {
  const regions = await folder.readRegions(saved.tables);
  for await (const [region, allocated] of inRegions(changesOf(source, point, undefined))) {
    const index = await folder.readIndex(region, regions.get(region));
    if (sectorsOf(index) - sectorsOf(without(index, allocated)) !== sectorsOf(allocated))
      throw differs(region * regionBytes);
  }
}

function differs(offset: number): Failure {
  const message = `The backup differs from the volume's snapshot after byte ${offset}. Make a full backup`;
  return new Failure('corrupt', 'backup-differs', message);
}
