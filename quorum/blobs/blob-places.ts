/** The two places of a replicated blob in a ring with classes of disks (`../DESIGN.md`). */
import { LRUCache } from 'lru-cache';
import { upToEntries } from '#common/memory/cache-limit';
import { bulkHashOf, type DiskClass } from '#ring';
import type { BlobKey } from '#wire';
import type { BlobClasses, BlobOptions } from '../blobs.ts';
import type { Core } from '../core.ts';
import { stemDigits } from '../erasure/code.ts';
import { blobKeyOf, newBlobId } from './blob-key.ts';

export type Places = readonly [BlobKey] | readonly [BlobKey, BlobKey];

/** Hex digits 20 to 23 of an ID. */
const bulkHint = 'b01c';
const hintAt = 20;
/** The share of an SSD that is kept for rows and journals. */
export const rowShare = 0.1;
const rememberedMax = 16_384;
/** This step visits all partitions, and consecutive hashes are far apart. */
const sampleStep = 0x9e3779b9;

export const hasHint = (id: string): boolean => id.startsWith(bulkHint, hintAt);

export const withHint = (id: string): string =>
  id.slice(0, hintAt) + bulkHint + id.slice(hintAt + bulkHint.length);

/** The likelier place first. `key` has the ordinary hash. */
export function placesOf(key: BlobKey, isInBulk = hasHint(key.id)): Places {
  const bulk = { id: key.id, hash: bulkHashOf(key.hash) };
  if (bulk.hash === key.hash) return [key];
  return isInBulk ? [bulk, key] : [key, bulk];
}

export class BlobPlaces implements BlobClasses {
  private readonly core: Core;
  /** By ID, the hash of the blobs that were not where their ID suggests. */
  private readonly found = new LRUCache<string, number>(upToEntries(rememberedMax));
  private sampledHash = 0;

  constructor(core: Core) {
    this.core = core;
  }

  /** Where the blob may be, the likelier place first. */
  of(id: string): Places {
    const key = blobKeyOf(this.core.hasher, id);
    if (!this.hasBulk) return [key];
    const hash = this.found.get(id);
    return hash === undefined ? placesOf(key) : placesOf(key, hash !== key.hash);
  }

  noteFound({ id, hash }: BlobKey): void {
    this.found.set(id, hash);
  }

  /**
   * The keys under which a write is tried, in that order. The SSDs need their protection already
   * while the rows move there, when the bulk partitions are still on a few devices.
   */
  forWrite(options: BlobOptions, bytes = options.lengthHint ?? 0): Places | Promise<Places> {
    if (this.hasBulk)
      return this.byRoom(this.isInUse ? options : { ...options, disks: 'ssd' }, bytes);
    return [blobKeyOf(this.core.hasher, options.id ?? newBlobId(this.core))];
  }

  classOf(id: string): DiskClass | undefined {
    if (!this.isInUse || id.length !== stemDigits) return undefined;
    return hasHint(id) ? 'hdd' : 'ssd';
  }

  /** Samples one partition after another, so that no request waits for a device's status. */
  admitsToRow(bytes: number): boolean {
    if (!this.hasBulk) return true;
    this.sampledHash = (this.sampledHash + sampleStep) >>> 0;
    const hash = this.sampledHash;
    void this.learnSpace(hash);
    const hasRoom = this.hasRoom(hash, 'ssd', bytes);
    if (hasRoom) this.noteWrite(hash, bytes);
    return hasRoom;
  }

  get isInUse(): boolean {
    return (this.core.placement.classes?.length ?? 0) > 0;
  }

  private get hasBulk(): boolean {
    return this.core.placement.classes !== undefined;
  }

  /** The last tenth of the SSDs takes a blob only if the hard disks refuse it. */
  private async byRoom({ id, disks = 'ssd' }: BlobOptions, bytes: number): Promise<Places> {
    const [ssd, hdd] = [this.keyOn('ssd', id), this.keyOn('hdd', id)];
    const fits = async ({ hash }: BlobKey, name: DiskClass) => {
      await this.learnSpace(hash);
      return this.hasRoom(hash, name, bytes);
    };
    // While no class is used, the bulk partitions may be on a few devices that hold rows too.
    const isBulkCrowded = async () => !this.isInUse && !(await fits(hdd, 'ssd'));
    const isOnSsds =
      (disks === 'ssd' || !(await fits(hdd, 'hdd'))) &&
      ((await fits(ssd, 'ssd')) || (await isBulkCrowded()));
    this.noteWrite((isOnSsds ? ssd : hdd).hash, bytes);
    return isOnSsds ? [ssd, hdd] : [hdd, ssd];
  }

  private keyOn(disks: DiskClass, preset: string | undefined): BlobKey {
    const key = blobKeyOf(this.core.hasher, preset ?? this.newId(disks));
    return disks === 'ssd' ? key : { id: key.id, hash: bulkHashOf(key.hash) };
  }

  private newId(disks: DiskClass): string {
    const id = newBlobId(this.core);
    if (disks === 'ssd') return hasHint(id) ? this.newId(disks) : id;
    return withHint(id);
  }

  private learnSpace(hash: number): Promise<unknown> {
    return Promise.all(this.core.ownersOf(hash).map((owner) => owner.learnSpace()));
  }

  private noteWrite(hash: number, bytes: number): void {
    for (const owner of this.core.ownersOf(hash)) owner.noteWrite(bytes);
  }

  private hasRoom(hash: number, disks: DiskClass, bytes: number): boolean {
    const share = disks === 'ssd' ? rowShare : 0;
    const owners = this.core.ownersOf(hash);
    return owners.every((owner) => !owner.isFull && owner.leavesFree(share, bytes));
  }
}
