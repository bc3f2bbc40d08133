/**
 * The backups of one volume in one place, which no database records. Each backup has its time as
 * its ID. The volume keeps a snapshot of the newest backup, its pin, from which the next backup
 * finds the changes.
 */
import { hash } from 'node:crypto';
import { Failure, isFailure } from '#common';
import { isVolumeId } from '../../engine/head/head.ts';
import { exportAttachments } from '../attachments.ts';
import { badVolume } from '../new-volume.ts';
import type { VolumesOfGateway } from '../volumes.ts';
import type { BackupRecord, BackupStore, Transfer } from './backup-types.ts';
import { collectGarbage, type Freed, forgetBackup } from './delete-backup.ts';
import { orDamage, unlessFailing } from './failures.ts';
import { listBackups } from './list-backups.ts';
import { BackupFolder, folderOf } from './stored/backup-folder.ts';
import { findReusableKey, needsPassphrase, passphraseOmitted } from './stored/backup-key.ts';
import { draftLifeUs, draftPaths, readDrafts } from './stored/draft.ts';
import { findManifest, type Manifest, manifestName } from './stored/manifest.ts';

export interface OpenPlace {
  readonly store: BackupStore;
  /** Any text that distinguishes this place from other places. */
  readonly id: string;
}

export interface CreateBackup extends Transfer {
  readonly volume: string;
  readonly name?: string | undefined;
  readonly volumeName?: string | undefined;
  readonly full?: boolean | undefined;
  /** Includes the volume's snapshots and attachments. */
  readonly whole?: boolean | undefined;
  /** Backs up the state that `pinTogether` kept under this time, if the volume still has it. */
  readonly pinnedMs?: number | undefined;
}

export type CreatedBackup = BackupRecord & {
  fullReason?: string;
  repairedBytes?: number;
  /** The backup has a later state than the state at `pinnedMs`. */
  isLate?: boolean;
};

/** The volume API knows these snapshots by the same prefix. */
const pinPrefix = 'backup-';
/** A pin that expires does not keep its volume from being deleted. */
const pinKeepS = 100 * 86_400;
/** Ends the name of a pin whose backup only a passphrase protects. That backup may vanish. */
const passphraseMark = ' (passphrase)';
const idLength = 24;

const idAt = (ms: number): string => new Date(ms).toISOString().replaceAll(/[:.]/g, '-');
/** The ID in the name of a prefix or a pin. */
const idOf = (name: string): string => name.slice(-idLength);
const msOf = (id: string): number =>
  Date.parse(id.replace(/T(\d\d)-(\d\d)-(\d\d)-(\d{3})Z$/, 'T$1:$2:$3.$4Z'));

const ownPinsOf = (placeId: string): string =>
  `${pinPrefix}${hash('sha256', placeId).slice(0, 12)}-`;

/** Keeps the state of several volumes at one instant for their next backups. Can be repeated. */
export async function pinTogether(
  volumes: VolumesOfGateway,
  place: OpenPlace,
  request: { readonly volumes: readonly string[]; readonly pinnedMs: number },
): Promise<void> {
  const id = idAt(request.pinnedMs);
  const pins = new Map(request.volumes.map((volume) => [volume, ownPinsOf(place.id) + id]));
  await volumes.snapshotTogether(pins, { name: `backup ${id}`, keepS: pinKeepS });
}

export class BackupSeries {
  private readonly volumes: VolumesOfGateway;
  private readonly volume: string;
  private readonly store: BackupStore;
  private readonly folder: BackupFolder;
  private readonly ownPins: string;

  constructor(volumes: VolumesOfGateway, { store, id }: OpenPlace, volume: string) {
    if (!isVolumeId(volume)) throw badVolume('A volume ID must be a UUID');
    this.volumes = volumes;
    this.volume = volume;
    this.store = store;
    this.folder = new BackupFolder(store, `${volume}/`);
    this.ownPins = ownPinsOf(id);
  }

  async create(request: CreateBackup): Promise<CreatedBackup> {
    const { volumes, volume, store } = this;
    const isPlain = (await volumes.get(volume)).encryption === undefined;
    const hasPassphrase = request.passphrase !== undefined;
    if (isPlain && !hasPassphrase && request.full !== true && (await this.hadPassphrase()))
      throw passphraseOmitted();
    const wanted = request.pinnedMs === undefined ? undefined : idAt(request.pinnedMs);
    const made = wanted && (await this.findMade(wanted, request));
    if (made) return made;
    const { id, parent, unfinished } = await this.survey(wanted);
    const snapshot = this.ownPins + id;
    await this.dropPins(
      (pin) => pin !== snapshot && unfinished.some((one) => pin === this.ownPins + idOf(one)),
    );
    const name = `backup ${id}${isPlain && hasPassphrase ? passphraseMark : ''}`;
    const notes: Pick<CreatedBackup, 'fullReason' | 'repairedBytes'> = {};
    let record: BackupRecord;
    try {
      if (id !== wanted) await volumes.snapshot(volume, { id: snapshot, name, keepS: pinKeepS });
      record = await volumes.backup({
        ...request,
        id,
        snapshot,
        store,
        prefix: this.folder.path + id,
        whole: request.whole === true ? await this.belongings() : undefined,
        parent: request.full === true ? undefined : parent,
        resumes: unfinished[0],
        onFull: (fullReason) => Object.assign(notes, { fullReason }),
        onRepaired: (repairedBytes) => Object.assign(notes, { repairedBytes }),
      });
    } catch (error) {
      if (id !== wanted) await this.tidy(() => this.dropPins((pin) => pin === snapshot));
      throw error;
    }
    await this.tidy(async () => {
      await this.dropPins(
        (pin) => pin === parent?.pin || (pin.startsWith(this.ownPins) && pin < snapshot),
      );
      for (const prefix of unfinished)
        for (const path of await draftPaths(store, prefix)) await store.delete(path);
      // An earlier release would take the backup that this object names for the newest.
      if (parent?.isOld === true) await store.delete(`${this.folder.path}latest`);
    });
    return { ...record, ...notes, ...(wanted && id !== wanted && { isLate: true }) };
  }

  async delete(backups: readonly string[], isLazy = false): Promise<Freed> {
    const { store, folder } = this;
    const listed = await listBackups(store, this.volume);
    for (const backup of backups) {
      if (folderOf(backup) !== folder.path || !this.isOwn(backup)) {
        const message = `${backup} was not made by pileus volume backup for volume ${this.volume}. Delete Cinder's backups with openstack volume backup delete`;
        throw new Failure('invalid', 'bad-backup', message);
      }
      const child = listed.find(
        (one) => one.needs?.includes(backup) && !backups.includes(one.backup),
      );
      if (child === undefined) continue;
      const message = `The backup ${child.backup} of an earlier release needs ${backup}. Delete that one first`;
      throw new Failure('conflict', 'backup-has-children', message);
    }
    let ownBytes = 0;
    // Newest first, so that an interruption breaks no chain of version 1.
    for (const backup of backups.toSorted().reverse()) {
      const { pin } = await this.pinOf(backup);
      await this.dropPins((one) => one === pin || one === this.ownPins + idOf(backup));
      ownBytes += await forgetBackup(store, backup);
    }
    const newestOld = listed.findLast(({ needs }) => needs !== undefined);
    if (newestOld && backups.includes(newestOld.backup)) await store.delete(`${folder.path}latest`);
    for (const prefix of await folder.prefixes()) await this.dropStaleDrafts(prefix);
    const freed = await collectGarbage(folder, isLazy);
    return { ...freed, freedBytes: freed.freedBytes + ownBytes };
  }

  release(): Promise<void> {
    return this.dropPins((pin) => pin.startsWith(this.ownPins));
  }

  /** Makes the next backup a full backup, if it could inherit objects of this backup. */
  async distrust({ base }: Manifest): Promise<void> {
    for (const pin of await this.pins()) {
      const { manifest } = await this.pinOf(this.folder.path + idOf(pin));
      if (manifest?.base === base) await this.dropPins((one) => one === manifest.snapshot);
    }
  }

  /** The backup that an interrupted caller has already made of this pin, with the same keys. */
  private async findMade(
    id: string,
    { passphrase }: CreateBackup,
  ): Promise<BackupRecord | undefined> {
    const prefix = this.folder.path + id;
    const { manifest } = await this.pinOf(prefix);
    const pin = await this.volumes.findSnapshot(this.volume, this.ownPins + id);
    if (manifest === undefined || manifest.pinnedUs !== pin?.createdUs) return undefined;
    const { keys } = this.volumes.routerParts.context;
    const keyId = (await this.volumes.get(this.volume)).encryption?.keyId;
    if (!(await findReusableKey(manifest.key, { keys, keyId, passphrase }))) return undefined;
    const { volume, snapshot, sizeBytes, createdUs } = manifest;
    const sent = { objects: 0, changedBytes: 0, shippedBytes: 0 };
    return { id, volume, snapshot, sizeBytes, createdUs, prefix, chain: [], ...sent };
  }

  /**
   * The parent is the newest backup that has its pin. `unfinished` begins with the newest. The ID
   * is `wanted` if that ID has a pin, and follows all backups.
   */
  private async survey(wanted: string | undefined) {
    const prefixes = (await this.folder.prefixes()).filter((prefix) => this.isOwn(prefix));
    const all = await this.pins();
    const taken = [...prefixes, ...all.filter((pin) => pin.startsWith(this.ownPins))].map(idOf);
    const nowMs = this.volumes.options.clock.earliestUs() / 1000;
    const unfinished: string[] = [];
    for (const prefix of prefixes.toReversed()) {
      if (await this.store.has(manifestName(prefix))) break;
      unfinished.push(prefix);
    }
    const finished = prefixes.slice(0, prefixes.length - unfinished.length);
    const isUsable =
      wanted !== undefined &&
      all.includes(this.ownPins + wanted) &&
      !finished.includes(this.folder.path + wanted) &&
      taken.every((one) => one <= wanted);
    const id = isUsable
      ? wanted
      : idAt(taken.reduce((ms, one) => Math.max(ms, msOf(one) + 1), nowMs));
    const pins = all.filter((pin) => pin !== this.ownPins + id);
    const pinned = pins.map((pin) => this.folder.path + idOf(pin));
    // With a backup that has vanished as its parent, the new backup reports why it is full.
    const own = pinned.filter((one) => pins.includes(this.ownPins + idOf(one)));
    const prefix =
      finished.findLast((one) => pinned.includes(one)) ??
      own.findLast((one) => !prefixes.includes(one)) ??
      finished.at(-1) ??
      (await this.findWithoutDraft(own));
    if (prefix === undefined) return { id, unfinished };
    const { pin, manifest } = await this.pinOf(prefix);
    const chain = finished.filter((one) => one >= (manifest?.base ?? prefix) && one < prefix);
    return { id, unfinished, parent: { prefix, chain, pin, isOld: manifest === undefined } };
  }

  /** An interrupted backup has a draft; a backup that lost its manifest has no draft. */
  private async findWithoutDraft(prefixes: readonly string[]): Promise<string | undefined> {
    for (const prefix of prefixes)
      if ((await draftPaths(this.store, prefix)).length === 0) return prefix;
    return undefined;
  }

  /** Decided by the pin, or else by the newest manifest or draft that can be read. */
  private async hadPassphrase(): Promise<boolean> {
    const snapshots = await this.volumes.listSnapshots(this.volume);
    if (
      snapshots.some(({ id, name }) => id.startsWith(this.ownPins) && name.endsWith(passphraseMark))
    )
      return true;
    for (const prefix of (await this.folder.prefixes())
      .filter((one) => this.isOwn(one))
      .reverse()) {
      const manifest = await orDamage(findManifest(this.store, prefix));
      if (manifest !== undefined && !isFailure(manifest))
        return manifest.version === 2 && needsPassphrase(manifest.key);
      const drafts = await orDamage(readDrafts(this.store, prefix));
      if (!isFailure(drafts) && drafts.some(({ key }) => needsPassphrase(key))) return true;
    }
    return false;
  }

  private isOwn(prefix: string): boolean {
    const ms = msOf(idOf(prefix));
    return !Number.isNaN(ms) && prefix === this.folder.path + idAt(ms);
  }

  /**
   * Without a manifest of version 2, the pin is the pin that an earlier release would have made.
   */
  private async pinOf(prefix: string): Promise<{ pin: string; manifest?: Manifest }> {
    const manifest = await orDamage(findManifest(this.store, prefix));
    if (isFailure(manifest) || manifest?.version !== 2) return { pin: pinPrefix + idOf(prefix) };
    return { pin: manifest.snapshot, manifest };
  }

  private async belongings() {
    const { volumes, volume } = this;
    const snapshots = await volumes.listSnapshots(volume);
    return {
      snapshots: snapshots.filter(({ id }) => !id.startsWith(pinPrefix)),
      attachments: await exportAttachments(volumes.options.tables, volume),
    };
  }

  private async pins(): Promise<string[]> {
    const snapshots = await this.volumes.listSnapshots(this.volume);
    return snapshots.map(({ id }) => id).filter((id) => id.startsWith(pinPrefix));
  }

  private async dropPins(isUnwanted: (pin: string) => boolean): Promise<void> {
    for (const pin of (await this.pins()).filter(isUnwanted))
      await unlessFailing(this.volumes.deleteSnapshot(this.volume, pin), 'snapshot-missing');
  }

  private async dropStaleDrafts(prefix: string): Promise<void> {
    const drafts = await orDamage(readDrafts(this.store, prefix));
    const staleUs = this.volumes.options.clock.earliestUs() - draftLifeUs;
    if (isFailure(drafts) || drafts.some(({ renewedUs }) => renewedUs > staleUs)) return;
    for (const { path } of drafts) await this.store.delete(path);
  }

  /** The next backup or deletion repeats this work, so a failure does not change the outcome. */
  private async tidy(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
      const facts = { err: error, volumeId: this.volume };
      this.volumes.options.log.warn(facts, 'could not clean up after a volume backup');
    }
  }
}
