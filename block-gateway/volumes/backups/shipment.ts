/** Sends snapshots region by region: the packs with the changed data, and a complete index. */
import { Gate, inParallel, isFailure, readAhead } from '#common';
import type { ReadOnlyVolume } from '../../engine/reading/read-only-volume.ts';
import { sectorBytes } from '../../engine/units.ts';
import type { OpenPoint } from '../service.ts';
import { type BackupSource, changesOf } from './backup-source.ts';
import type { Transfer } from './backup-types.ts';
import { checkNotCancelled, orDamage, unlessDenied } from './failures.ts';
import { allocationIn, type Change, inPacks, inRegions, planRepacking } from './plan-region.ts';
import type { Area, BackupFolder, Regions } from './stored/backup-folder.ts';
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
const regionsInFlightMax = 4;
/** The memory for the index of a region that was written in scattered blocks. */
const indexBytes = 4 * 2 ** 20;
/** The limit for all regions together. */
const packsInFlightMax = 4;
/** A pack is held as it was read, compressed, encrypted and framed. */
const packCopies = 6;
const readsInFlightMax = 8;

export function savedPointOf({ volume, pin }: OpenPoint, tables: readonly string[]): SavedPoint {
  const { id: snapshot, name, sizeBytes, createdUs: pinnedUs, expiresUs } = pin;
  return { snapshot, name, sizeBytes, dataBytes: volume.liveBytes, pinnedUs, expiresUs, tables };
}

/** The changed regions, and then the other regions of `all`. */
async function* withUnchanged(changed: AsyncIterable<[number, Change[]]>, all: Iterable<number>) {
  const others = new Set(all);
  for await (const region of changed) {
    others.delete(region[0]);
    yield region;
  }
  for (const number of others) yield [number, []] as [number, Change[]];
}

export class Shipment {
  objects = 0;
  changedBytes = 0;
  shippedBytes = 0;
  repairedBytes = 0;
  private doneBytes = 0;
  private readonly parts: ShipmentParts;
  private readonly packs = new Gate({
    name: 'volume backup',
    inFlightMax: packsInFlightMax,
    waitingMax: regionsInFlightMax * packsInFlightMax,
  });
  /** Whether each pack that was read is sound. Snapshots share most of their packs. */
  private readonly verdicts = new Map<string, boolean>();
  /** By region, the volume's size and the index that was last checked or written. */
  private readonly settled = new Map<number, string>();
  /** The tables of the last snapshot, from which the next snapshot usually starts. */
  private last: { readonly tables: string; readonly regions: Regions } | undefined;

  constructor(parts: ShipmentParts) {
    this.parts = parts;
  }

  async ship(point: OpenPoint, base: Base | undefined): Promise<SavedPoint> {
    const { source, request, folder } = this.parts;
    const { volume } = point;
    const tables = base?.saved.tables ?? [];
    const before =
      this.last?.tables === tables.join() ? this.last.regions : await folder.readRegions(tables);
    const ranges =
      base?.point === point ? [] : changesOf(source, point, base?.point, request.signal);
    const limits = { inFlightMax: regionsInFlightMax, memory: source.context.memoryBudget };
    const shipped = readAhead(
      withUnchanged(inRegions(ranges), before.keys()),
      { ...limits, bytesOf: () => indexBytes },
      async ([number, changes]) => {
        await this.proceed();
        const earlier = before.get(number);
        const idOf = (index: string | undefined) => `${volume.sizeBytes} ${index}`;
        if (changes.length === 0 && this.settled.get(number) === idOf(earlier))
          return [number, earlier] as const;
        const region = { volume, number, present: await this.presentIn(number) };
        const index = await this.shipRegion(region, earlier, changes);
        this.settled.set(number, idOf(index));
        return [number, index] as const;
      },
    );
    const after = new Map<number, string | undefined>();
    for await (const [number, index] of shipped) after.set(number, index);
    const isSame = [...after].every(([number, index]) => before.get(number) === index);
    const present = isSame && request.mayBeDamaged ? await this.presentIn('tables') : undefined;
    const isKept = isSame && tables.every((name) => present?.has(name) ?? true);
    const saved = savedPointOf(point, isKept ? tables : await this.putTables(after));
    const regions = [...after].flatMap(([number, index]) =>
      index ? [[number, index] as const] : [],
    );
    this.last = { tables: saved.tables.join(), regions: new Map(regions) };
    return saved;
  }

  private presentIn(area: Area): Promise<ReadonlySet<string> | undefined> {
    return unlessDenied(this.parts.folder.present(area));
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
      dropped.add(pack);
      this.repairedBytes += sectorsOf(extents) * sectorBytes;
    }
    const staying = kept.filter(({ pack }) => !dropped.has(pack));
    const isListed = earlier === undefined || region.present?.has(earlier) !== false;
    if (written.length === 0 && sectorsOf(staying) === sectorsOf(inherited) && isListed)
      return earlier;
    const again = kept.filter(({ pack }) => dropped.has(pack));
    return await this.putRegion(region, staying, [...written, ...again].sort(byStart));
  }

  private async isSound({ number, present }: Region, { name }: Pack): Promise<boolean> {
    const { folder, generation } = this.parts;
    const path = folder.pathOf(number, name);
    if (!(present?.has(name) ?? (await folder.store.has(path)))) return false;
    const offset = Number.parseInt(name.slice(runLength + 1, runLength + 3), 16);
    if ((offset + generation) % rereadGenerations !== 0) return true;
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
      const { memoryBudget } = this.parts.source.context;
      return this.packs.within(() => memoryBudget.step(step, () => putPack(pieces)));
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
