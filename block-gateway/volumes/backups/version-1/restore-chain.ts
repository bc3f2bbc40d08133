/** Restores a backup chain newest first, skipping ranges that are already restored. */

import { Failure } from '#common';
import { Ciphers, type KeyStore } from '../../../engine/ciphers.ts';
import { dataEntry, holdsData, zeroEntry } from '../../../engine/map/entries.ts';
import { type ExtentLookup, ExtentMap } from '../../../engine/map/extent-map.ts';
import { extentSectorsMax } from '../../../engine/map/extent-region.ts';
import { sectorBytes } from '../../../engine/units.ts';
import type { Volume } from '../../../engine/volume.ts';
import type { Reading } from '../backup-types.ts';
import { checkNotCancelled } from '../failures.ts';
import { readDecoded } from '../stored/backup-folder.ts';
import { readChainManifest } from '../stored/manifest.ts';
import { type BackupObject, decodeBackupObject, objectName } from './chain-format.ts';

type Target = Pick<Volume, 'sizeBytes' | 'write'>;

export async function restoreChain(
  volume: Target,
  request: Reading,
  keys: KeyStore,
): Promise<void> {
  const { record, signal, onProgress } = request;
  const restoring = new Restoring(volume);
  const prefixes = [...record.chain, record.prefix].reverse();
  const manifests = await Promise.all(prefixes.map((prefix) => readChainManifest(request, prefix)));
  const totalBytes = manifests.reduce((sum, manifest) => sum + manifest.dataBytes, 0);
  let doneBytes = 0;
  for (const [index, manifest] of manifests.entries()) {
    const ciphers = await Ciphers.open(keys, manifest.encryption);
    const cipher = ciphers.of(manifest.volume);
    restoring.nextBackup();
    for (let number = 1; number <= manifest.objects; number++) {
      checkNotCancelled(signal, 'restore');
      const name = objectName(prefixes[index] ?? '', number);
      const object = await readDecoded(request.store, name, (stored) =>
        decodeBackupObject(stored, { volume: manifest.volume, number }, cipher),
      );
      checkRanges(object, volume.sizeBytes / sectorBytes);
      await restoring.apply(object);
      doneBytes += object.data.length;
      onProgress?.({ doneBytes, totalBytes });
    }
  }
}

/** The backup store is untrusted, so entries are validated before use. */
function checkRanges({ entries, number }: BackupObject, sectorsMax: number): void {
  for (let at = 0; at < entries.count; at++) {
    const kind = entries.kind(at);
    const end = entries.start(at) + entries.sectors(at);
    if ((kind === dataEntry || kind === zeroEntry) && end <= sectorsMax) continue;
    const message = 'The backup has a range beyond the end of its volume. Use another backup';
    throw new Failure('corrupt', 'backup-range', message, { facts: { number, kind, end } });
  }
}

class Restoring {
  private readonly volume: Target;
  /** The ranges that newer backups have restored. Only the extents matter, not their targets. */
  private readonly covered = new ExtentMap(() => {});
  private fresh: [number, number][] = [];

  constructor(volume: Target) {
    this.volume = volume;
  }

  /** One backup's ranges do not overlap, so they are marked as covered only when it ends. */
  nextBackup(): void {
    for (const [start, sectors] of this.fresh) {
      for (let done = 0; done < sectors; done += extentSectorsMax) {
        const count = Math.min(extentSectorsMax, sectors - done);
        this.covered.put(start + done, count, 0, 0);
      }
    }
    this.fresh = [];
  }

  async apply(object: BackupObject): Promise<void> {
    const { entries, data } = object;
    let from = 0;
    for (let at = 0; at < entries.count; at++) {
      const start = entries.start(at);
      const sectors = entries.sectors(at);
      const holds = holdsData(entries.kind(at));
      if (holds) await this.write(start, sectors, data, from);
      if (holds) from += sectors * sectorBytes;
      this.fresh.push([start, sectors]);
    }
  }

  private async write(start: number, sectors: number, data: Buffer, from: number): Promise<void> {
    const extent: ExtentLookup = { slot: -1, offset: 0, sectors: 0 };
    for (let done = 0; done < sectors;) {
      this.covered.locate(start + done, extent);
      const count = Math.min(extent.sectors, sectors - done);
      if (extent.slot < 0) {
        const offset = (start + done) * sectorBytes;
        await this.volume.write(offset, data, from + done * sectorBytes, count * sectorBytes);
      }
      done += count;
    }
  }
}
