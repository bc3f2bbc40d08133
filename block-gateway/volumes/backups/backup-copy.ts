/** A volume's backup, as the copy from which its lost segments are rebuilt. */
import { LRUCache } from 'lru-cache';
import { onceSuccessful } from '#common/work/once-successful';
import { sectorBytes } from '../../engine/units.ts';
import type { ReadRanges } from '../verify/rebuild-segment.ts';
import type { VolumeCopy } from '../verify/repair-segments.ts';
import type { BackupStore } from './backup-types.ts';
import { damagedObject } from './failures.ts';
import { BackupFolder, folderOf } from './stored/backup-folder.ts';
import { type Secrets, unwrapKey } from './stored/backup-key.ts';
import { manifestName, pointsOf, readManifest } from './stored/manifest.ts';
import { type Pack, type RegionIndex, regionSectors } from './stored/region-index.ts';

const cachedPacksMax = 4;

export async function backupCopy(
  { store, backup }: { readonly store: BackupStore; readonly backup: string },
  secrets: Pick<Secrets, 'keys' | 'passphrase'>,
): Promise<VolumeCopy> {
  const manifest = await readManifest({ store }, backup);
  if (manifest.version === 1) return () => undefined;
  const [folder, key] = [
    new BackupFolder(store, folderOf(backup)),
    await unwrapKey(manifest.key, secrets),
  ];
  const packs = new LRUCache<string, Buffer>({ max: cachedPacksMax });
  const packOf = async (region: number, pack: Pack) => {
    const data = packs.get(`${region}/${pack.name}`) ?? (await folder.readPack(region, pack, key));
    packs.set(`${region}/${pack.name}`, data);
    return data;
  };
  const readerOf = (tables: readonly string[]): ReadRanges => {
    const regions = onceSuccessful(() => folder.readRegions(tables));
    return async (ranges) => {
      const { spans, sectors } = spansOf(ranges);
      const data = Buffer.alloc(sectors * sectorBytes);
      let taken = 0;
      for (const [region, wanted] of Map.groupBy(spans, (span) => span.region)) {
        const index = await folder.readIndex(region, (await regions()).get(region));
        const ascending = wanted.toSorted((a, b) => a.start - b.start);
        for (const [pack, extents] of Map.groupBy(inside(index, ascending), (one) => one.pack)) {
          const bytes = await packOf(region, pack);
          for (const { to, at, sectors: count } of extents)
            taken += bytes.copy(
              data,
              to * sectorBytes,
              at * sectorBytes,
              (at + count) * sectorBytes,
            );
        }
      }
      // A backup has every sector that its snapshot maps.
      if (taken !== data.length) throw damagedObject(manifestName(backup));
      return data;
    };
  };
  return ({ id, createdUs }) => {
    const point = pointsOf(manifest).find(
      (one) => one.snapshot === id && one.pinnedUs === createdUs,
    );
    return point && readerOf(point.tables);
  };
}

/** Sectors of one region, which go to the sector `to` of the result. */
interface Wanted {
  readonly region: number;
  readonly start: number;
  readonly sectors: number;
  readonly to: number;
}

function spansOf(ranges: Parameters<ReadRanges>[0]) {
  const spans: Wanted[] = [];
  let to = 0;
  for (const [offset, length] of ranges)
    for (let at = offset / sectorBytes, end = at + length / sectorBytes; at < end;) {
      const start = at % regionSectors;
      const sectors = Math.min(end - at, regionSectors - start);
      spans.push({ region: Math.floor(at / regionSectors), start, sectors, to });
      [at, to] = [at + sectors, to + sectors];
    }
  return { spans, sectors: to };
}

/** The parts of the index within the ascending spans. */
function* inside(index: RegionIndex, spans: readonly Wanted[]) {
  let next = 0;
  for (const span of spans)
    for (let one = index[next]; one && one.start < span.start + span.sectors; one = index[++next]) {
      const start = Math.max(one.start, span.start);
      const end = Math.min(one.start + one.sectors, span.start + span.sectors);
      const [at, to] = [one.at + start - one.start, span.to + start - span.start];
      if (end > start) yield { pack: one.pack, at, to, sectors: end - start };
      if (one.start + one.sectors > end && end > start) break;
    }
}
