/** The objects that the backups in one folder share. Every read is checked against the digest. */
import { isFailure } from '#common';
import { corruptFormat } from '../../../engine/encoding.ts';
import { Fields, parseObject } from '../../../engine/fields.ts';
import { sectorBytes } from '../../../engine/units.ts';
import type { BackupStore } from '../backup-types.ts';
import { damagedObject, missingObject } from '../failures.ts';
import { checkedName, decodeObject, nameOf, runOf, sizeOf } from './data-object.ts';
import { decodeIndex, type Pack, type RegionIndex, tableRegionsMax } from './region-index.ts';

/** The folder of a region's indexes and packs, or that of the tables. */
export type Area = number | 'tables';
/** The name of the index of each region that has data. */
export type Regions = ReadonlyMap<number, string>;

const tableBytesMax = tableRegionsMax * 128;

export const folderOf = (prefix: string): string => prefix.slice(0, prefix.lastIndexOf('/') + 1);

export class BackupFolder {
  readonly store: BackupStore;
  /** Empty, or ends in a slash. */
  readonly path: string;

  constructor(store: BackupStore, path: string) {
    this.store = store;
    this.path = path;
  }

  pathOf(area: Area, name: string): string {
    return `${this.path}data/${area}/${name}`;
  }

  /** The sorted prefixes of the folder's backups, finished or not. */
  async prefixes(): Promise<string[]> {
    return (await this.store.list(this.path))
      .filter(({ name, bytes }) => bytes === undefined && name !== 'data')
      .map(({ name }) => this.path + name)
      .sort();
  }

  async areas(): Promise<Area[]> {
    return (await this.store.list(`${this.path}data/`)).flatMap(({ name }): Area[] =>
      name === 'tables' ? [name] : /^\d+$/.test(name) ? [Number(name)] : [],
    );
  }

  /** The names of the objects that have their whole length. */
  async present(area: Area): Promise<Set<string>> {
    const entries = await this.store.list(this.pathOf(area, ''));
    return new Set(entries.flatMap(({ name, bytes }) => (bytes === sizeOf(name) ? [name] : [])));
  }

  async readRegions(tables: readonly string[]): Promise<Regions> {
    const regions = new Map<number, string>();
    for (const table of tables)
      await this.read('tables', table, (stored) => {
        const content = decodeObject(stored, undefined, tableBytesMax);
        const fields = new Fields(parseObject(content.toString()));
        for (const region of fields.names()) {
          if (!/^\d{1,7}$/.test(region)) throw corruptFormat('backup-table');
          regions.set(Number(region), checkedName(fields.text(region)));
        }
      });
    return regions;
  }

  async readIndex(region: number, name: string | undefined): Promise<RegionIndex> {
    if (name === undefined) return [];
    return await this.read(region, name, (stored) => decodeIndex(decodeObject(stored)));
  }

  readPack(region: number, { name, sectors }: Pack, key: Buffer | undefined): Promise<Buffer> {
    return this.read(region, name, (stored) => {
      const data = decodeObject(stored, key);
      if (data.length !== sectors * sectorBytes) throw corruptFormat('backup-data-length');
      return data;
    });
  }

  async read<T>(area: Area, name: string, decode: (stored: Buffer) => T): Promise<T> {
    return await readDecoded(this.store, this.pathOf(area, name), (stored) => {
      if (nameOf(runOf(name), stored) !== name) throw corruptFormat('backup-digest');
      return decode(stored);
    });
  }
}

/** Fails with `backup-missing` or `backup-damaged`, and names the object. */
export async function readDecoded<T>(
  store: BackupStore,
  name: string,
  decode: (stored: Buffer) => T,
): Promise<T> {
  try {
    return decode(await store.get(name));
  } catch (error) {
    if (isFailure(error, 'missing')) throw missingObject(name, error);
    throw isFailure(error, 'corrupt') ? damagedObject(name, error) : error;
  }
}
