/** Sends snapshots region by region: the packs with the changed data, and a complete index. */
import { inParallel, isFailure, jobStep } from '#common';
import type { ReadOnlyVolume } from '../../engine/reading/read-only-volume.ts';
import { sectorBytes } from '../../engine/units.ts';
import type { OpenPoint } from '../service.ts';
import { type BackupSource, changesOf } from './backup-source.ts';
import type { Transfer } from './backup-types.ts';
import { checkNotCancelled, orDamage, unlessDenied } from './failures.ts';
import { allocationIn, type Change, inPacks, inRegions, planRepacking } from './plan-region.ts';
import type { Area, BackupFolder } from './stored/backup-folder.ts';
import { encodeObject, nameOf, runLength } from './stored/data-object.ts';
import type { OwnDraft } from './stored/draft.ts';
import type { SavedPoint } from './stored/manifest.ts';
import {
  byPack,
  byStart,
  type Extent,
  encodeIndex,
  type Pack,
  type RegionIndex,
  regionBytes,
  regionSectors,
  type Span,
  sectorsOf,
  tableRegionsMax,
  without,
} from './stored/region-index.ts';

/** A snapshot that is in the backup store already. */
export interface Base {
  readonly point: OpenPoint;
  readonly saved: SavedPoint;
}

interface ShipmentParts {
  readonly source: BackupSource;
  readonly request: Transfer;
  readonly folder: BackupFolder;
  readonly draft: OwnDraft;
  readonly key: Buffer | undefined;
  readonly generation: number;
}

interface Region {
  readonly volume: ReadOnlyVolume;
  readonly number: number;
  readonly present: ReadonlySet<string> | undefined;
}

/** Every inherited pack is read once in this many backups. */
const rereadGenerations = 32;
const packsInFlightMax = 2;
/** A pack is held as it was read, compressed, encrypted and framed. */
const packCopies = 6;
const readsInFlightMax = 8;

export class Shipment {
  objects = 0;
  changedBytes = 0;
  shippedBytes = 0;
  repairedBytes = 0;
  private doneBytes = 0;
  private readonly parts: ShipmentParts;
  /** Whether each pack that was read is sound. Snapshots share most of theirs. */
  private readonly verdicts = new Map<string, boolean>();

  constructor(parts: ShipmentParts) {
    this.parts = parts;
  }

  async ship(point: OpenPoint, base: Base | undefined): Promise<SavedPoint> {
    const { source, request, folder } = this.parts;
    const { volume, pin } = point;
    const before = await folder.readRegions(base?.saved.tables ?? []);
    const after = new Map<number, string | undefined>();
    const ranges =
      base?.point === point ? [] : changesOf(source, point, base?.point, request.signal);
    const send = async (number: number, changes: readonly Change[]) => {
      await this.proceed();
      const region = { volume, number, present: await unlessDenied(folder.present(number)) };
      after.set(number, await this.shipRegion(region, before.get(number), changes));
    };
    for await (const [number, changes] of inRegions(ranges)) await send(number, changes);
    for (const number of before.keys()) if (!after.has(number)) await send(number, []);
    const isSame = [...after].every(([number, index]) => before.get(number) === index);
    const tables = isSame ? (base?.saved.tables ?? []) : await this.putTables(after);
    const { id: snapshot, name, sizeBytes, createdUs: pinnedUs, expiresUs } = pin;
    return { snapshot, name, sizeBytes, dataBytes: volume.liveBytes, pinnedUs, expiresUs, tables };
  }

  /** Returns the name of the region's index, or undefined if the region has no data. */
  private async shipRegion(
    region: Region,
    earlier: string | undefined,
    changes: readonly Change[],
  ) {
    const { volume, number } = region;
    const written = changes.filter(({ hole }) => !hole);
    this.changedBytes += sectorsOf(written) * sectorBytes;
    const inherited = await orDamage(this.parts.folder.readIndex(number, earlier));
    if (isFailure(inherited)) {
      this.parts.request.onDamage?.();
      const all = allocationIn(volume, number);
      this.repairedBytes += (sectorsOf(all) - sectorsOf(written)) * sectorBytes;
      return await this.putRegion(region, [], all);
    }
    // The base may be a later and larger state.
    const end = Math.max(0, volume.sizeBytes / sectorBytes - number * regionSectors);
    const kept = without(inherited, [...changes, { start: end, sectors: regionSectors }]);
    const packs = byPack(kept);
    const dropped = planRepacking(packs, sectorsOf(written));
    for (const [pack, extents] of packs) {
      if (await this.isSound(region, pack)) continue;
      this.parts.request.onDamage?.();
      dropped.add(pack);
      this.repairedBytes += sectorsOf(extents) * sectorBytes;
    }
    const staying = kept.filter(({ pack }) => !dropped.has(pack));
    if (written.length === 0 && sectorsOf(staying) === sectorsOf(inherited)) return earlier;
    const again = kept.filter(({ pack }) => dropped.has(pack));
    return await this.putRegion(region, staying, [...written, ...again].sort(byStart));
  }

  private async isSound({ number, present }: Region, { name }: Pack): Promise<boolean> {
    const { folder, generation } = this.parts;
    const path = folder.pathOf(number, name);
    if (!(present?.has(name) ?? (await folder.store.has(path)))) return false;
    const turn = Number.parseInt(name.slice(runLength + 1, runLength + 3), 16);
    if ((turn + generation) % rereadGenerations !== 0) return true;
    if (!this.verdicts.has(path))
      this.verdicts.set(path, !isFailure(await orDamage(folder.read(number, name, () => {}))));
    return this.verdicts.get(path) === true;
  }

  private async putRegion(region: Region, kept: RegionIndex, spans: readonly Span[]) {
    const { volume, number, present } = region;
    const index: Extent[] = [...kept];
    const putPack = async (pieces: readonly Omit<Extent, 'pack'>[]) => {
      await this.proceed();
      const data = Buffer.alloc(sectorsOf(pieces) * sectorBytes);
      await inParallel(pieces, readsInFlightMax, ({ start, sectors, at }) => {
        const offset = number * regionBytes + start * sectorBytes;
        return volume.read(offset, sectors * sectorBytes, data, at * sectorBytes);
      });
      const name = await this.put(number, data, { present, key: this.parts.key });
      const pack = { name, sectors: sectorsOf(pieces) };
      for (const piece of pieces) index.push({ ...piece, pack });
      this.doneBytes += data.length;
      const { doneBytes } = this;
      this.parts.request.onProgress?.({
        doneBytes,
        totalBytes: Math.max(doneBytes, volume.liveBytes),
      });
    };
    await inParallel(inPacks(spans), packsInFlightMax, (pieces) => {
      const step = { job: 'volume backup', bytes: packCopies * sectorsOf(pieces) * sectorBytes };
      return jobStep(this.parts.source.context.log, step, () => putPack(pieces));
    });
    return index.length === 0
      ? undefined
      : await this.put(number, encodeIndex(index.sort(byStart)));
  }

  private async putTables(regions: ReadonlyMap<number, string | undefined>): Promise<string[]> {
    const entries = [...regions].filter(([, index]) => index !== undefined);
    const tables: string[] = [];
    for (let at = 0; at < entries.length; at += tableRegionsMax) {
      const table = Object.fromEntries(entries.slice(at, at + tableRegionsMax));
      tables.push(await this.put('tables', Buffer.from(JSON.stringify(table))));
    }
    return tables;
  }

  private async put(
    area: Area,
    content: Buffer,
    pack?: Pick<Region, 'present'> & Pick<ShipmentParts, 'key'>,
  ): Promise<string> {
    const { source, folder, draft } = this.parts;
    const stored = await encodeObject(content, source.context.compress, pack?.key);
    const name = nameOf(draft.run, stored);
    const path = folder.pathOf(area, name);
    this.objects++;
    if (pack?.present?.has(name) === true && this.verdicts.get(path) !== false) return name;
    await folder.store.put(path, [stored]);
    this.shippedBytes += stored.length;
    return name;
  }

  private async proceed(): Promise<void> {
    checkNotCancelled(this.parts.request.signal);
    await this.parts.draft.renew();
  }
}
