/** Reads the points of a backup, each as the changes since the one read before it. */
import { Failure, jobStep, type Logger } from '#common';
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
  /** Chooses the packs to read. By default all are. */
  select?(region: number, packs: ReadonlyMap<Pack, RegionIndex>): Promise<readonly Pack[]>;
}

export type ReaderParts = Pick<EngineContext, 'keys' | 'log'>;

/** A pack is held as it was received, decrypted and unpacked, and beside its original. */
const packCopies = 5;

export class BackupReader {
  readonly folder: BackupFolder;
  private readonly reading: Reading;
  private readonly key: Buffer | undefined;
  private readonly log: Logger;
  private before: Regions = new Map();
  private doneBytes = 0;

  static async open(
    reading: Reading,
    manifest: Manifest,
    { keys, log }: ReaderParts,
  ): Promise<BackupReader> {
    const { passphrase } = reading;
    return new BackupReader(reading, await unwrapKey(manifest.key, { keys, passphrase }), log);
  }

  private constructor(reading: Reading, key: Buffer | undefined, log: Logger) {
    this.log = log;
    this.folder = new BackupFolder(reading.store, folderOf(reading.record.prefix));
    this.reading = reading;
    this.key = key;
  }

  async read(point: SavedPoint, sink: BackupSink): Promise<void> {
    const { folder, before } = this;
    const { signal, onProgress } = this.reading;
    const regions = await folder.readRegions(point.tables);
    for (const region of new Set([...regions.keys(), ...before.keys()])) {
      if (regions.get(region) === before.get(region)) continue;
      checkNotCancelled(signal, 'restore');
      const index = await folder.readIndex(region, regions.get(region));
      const earlier = await folder.readIndex(region, before.get(region));
      const offsetOf = ({ start }: Span) => region * regionBytes + start * sectorBytes;
      const last = index.at(-1);
      if (last !== undefined && offsetOf(last) + last.sectors * sectorBytes > point.sizeBytes) {
        const message = 'The backup has a range beyond the end of its volume. Use another backup';
        throw new Failure('corrupt', 'backup-range', message, { facts: { region } });
      }
      for (const gone of without(earlier, index))
        await sink.zero?.(offsetOf(gone), gone.sectors * sectorBytes);
      const packs = byPack(changedSince(index, earlier));
      for (const pack of (await sink.select?.(region, packs)) ?? packs.keys()) {
        checkNotCancelled(signal, 'restore');
        const extents = packs.get(pack) ?? [];
        const step = { job: 'volume restore', bytes: packCopies * pack.sectors * sectorBytes };
        await jobStep(this.log, step, async () => {
          const data = await folder.readPack(region, pack, this.key);
          for (const one of extents)
            await sink.write(offsetOf(one), data, one.at * sectorBytes, one.sectors * sectorBytes);
        });
        this.doneBytes += sectorsOf(extents) * sectorBytes;
        const { doneBytes } = this;
        onProgress?.({ doneBytes, totalBytes: Math.max(doneBytes, point.dataBytes) });
      }
    }
    this.before = regions;
  }
}
