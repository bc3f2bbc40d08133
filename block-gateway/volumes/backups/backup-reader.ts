/** Reads the points of a backup, each as the changes since the previous point. */
import { Failure, type MemoryBudget, readAhead } from '#common';
import type { EngineContext } from '../../engine/context.ts';
import { sectorBytes } from '../../engine/units.ts';
import type { Volume } from '../../engine/volume.ts';
import type { Reading } from './backup-types.ts';
import { checkNotCancelled } from './failures.ts';
import { BackupFolder, folderOf, type Regions } from './stored/backup-folder.ts';
import { unwrapKey } from './stored/backup-key.ts';
import type { Manifest, SavedPoint } from './stored/manifest.ts';
import {
  byPack,
  changedSince,
  type Pack,
  type RegionIndex,
  regionBytes,
  type Span,
  sectorsOf,
  without,
} from './stored/region-index.ts';

export interface BackupSink extends Pick<Volume, 'write'>, Partial<Pick<Volume, 'zero'>> {
  /** Chooses the packs to read. By default all packs are read. */
  select?(region: number, packs: ReadonlyMap<Pack, RegionIndex>): Promise<readonly Pack[]>;
}

export type ReaderParts = Pick<EngineContext, 'keys' | 'memoryBudget'>;

interface ChangedRegion {
  readonly region: number;
  readonly index: RegionIndex;
  readonly earlier: RegionIndex;
}

interface UsedPack {
  readonly region: number;
  readonly pack: Pack;
  readonly extents: RegionIndex;
}

const regionsInFlightMax = 2;
const packsInFlightMax = 4;
/** A pack is held as it was received, decrypted and unpacked, and beside its original. */
const packCopies = 5;

export class BackupReader {
  readonly folder: BackupFolder;
  private readonly reading: Reading;
  private readonly key: Buffer | undefined;
  private readonly memoryBudget: MemoryBudget;
  private before: Pick<SavedPoint, 'tables'> & { readonly regions: Regions } = {
    tables: [],
    regions: new Map(),
  };
  private doneBytes = 0;

  static async open(
    reading: Reading,
    manifest: Manifest,
    { keys, memoryBudget }: ReaderParts,
  ): Promise<BackupReader> {
    const { passphrase } = reading;
    return new BackupReader(
      reading,
      await unwrapKey(manifest.key, { keys, passphrase }),
      memoryBudget,
    );
  }

  private constructor(reading: Reading, key: Buffer | undefined, memoryBudget: MemoryBudget) {
    this.memoryBudget = memoryBudget;
    this.folder = new BackupFolder(reading.store, folderOf(reading.record.prefix));
    this.reading = reading;
    this.key = key;
  }

  /** The packs of one point hold different sectors, so several are read and written at once. */
  async read(point: SavedPoint, sink: BackupSink): Promise<void> {
    const isSame = point.tables.join() === this.before.tables.join();
    const regions = isSame ? this.before.regions : await this.folder.readRegions(point.tables);
    const packs = this.packsOf(this.changedRegions(point, regions), sink);
    const limits = { inFlightMax: packsInFlightMax };
    for await (const bytes of readAhead(packs, limits, (one) => this.copy(one, sink))) {
      this.doneBytes += bytes;
      const { doneBytes } = this;
      this.reading.onProgress?.({ doneBytes, totalBytes: Math.max(doneBytes, point.dataBytes) });
    }
    this.before = { tables: point.tables, regions };
  }

  private changedRegions(point: SavedPoint, regions: Regions): AsyncIterable<ChangedRegion> {
    const { folder } = this;
    const before = this.before.regions;
    const changed = [...new Set([...regions.keys(), ...before.keys()])].filter(
      (region) => regions.get(region) !== before.get(region),
    );
    return readAhead(changed, { inFlightMax: regionsInFlightMax }, async (region) => {
      checkNotCancelled(this.reading.signal, 'restore');
      const index = await folder.readIndex(region, regions.get(region));
      const last = index.at(-1);
      if (last && offsetOf(region, last) + last.sectors * sectorBytes > point.sizeBytes) {
        const message = 'The backup has a range beyond the end of its volume. Use another backup';
        throw new Failure('corrupt', 'backup-range', message, { facts: { region } });
      }
      return { region, index, earlier: await folder.readIndex(region, before.get(region)) };
    });
  }

  private async *packsOf(regions: AsyncIterable<ChangedRegion>, sink: BackupSink) {
    for await (const { region, index, earlier } of regions) {
      for (const gone of without(earlier, index))
        await sink.zero?.(offsetOf(region, gone), gone.sectors * sectorBytes);
      const packs = byPack(changedSince(index, earlier));
      for (const pack of (await sink.select?.(region, packs)) ?? packs.keys())
        yield { region, pack, extents: packs.get(pack) ?? [] };
    }
  }

  /** Returns the bytes that it has written. */
  private async copy({ region, pack, extents }: UsedPack, sink: BackupSink): Promise<number> {
    checkNotCancelled(this.reading.signal, 'restore');
    const step = { job: 'volume restore', bytes: packCopies * pack.sectors * sectorBytes };
    await this.memoryBudget.step(step, async () => {
      const data = await this.folder.readPack(region, pack, this.key);
      for (const one of extents)
        await sink.write(
          offsetOf(region, one),
          data,
          one.at * sectorBytes,
          one.sectors * sectorBytes,
        );
    });
    return sectorsOf(extents) * sectorBytes;
  }
}

const offsetOf = (region: number, { start }: Span): number =>
  region * regionBytes + start * sectorBytes;
