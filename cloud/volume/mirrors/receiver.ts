/**
 * The receiving end of a mirror.
 *
 *  1. `begin` makes the volume a secondary whose content is the last common pin. Other content is
 *     first kept as a snapshot.
 *  2. `write` applies the batches of the difference, in any order.
 *  3. `commit` pins the volumes of a group, and records their pins in one transaction.
 *
 * Invariant: a secondary's `pin` is a complete earlier state of the primary. While `next_pin` is
 * set, its content is not.
 */
import { unlessMissing } from '#cloud/operations';
import { deleteRows, findRow } from '#cloud/state';
import { Failure } from '#common';
import { ensureVolumeKey } from '../key-holders.ts';
import type { MirrorRow, VolumeRow } from '../tables.ts';
import { contentFor, typeSettingsOf } from '../workflows/create-volume.ts';
import { removeData, removeRows } from '../workflows/delete-volume.ts';
import { keepDivergence } from './divergence.ts';
import type { Commit, MirrorPeer, MirrorResumePoint, OfferedVolume } from './mirror-link.ts';
import { pinPrefix, storedPins } from './mirror-rules.ts';
import { isSending, type MirrorStore, noTransfer } from './mirror-store.ts';
import { saveOffered } from './mirror-volume.ts';

/** As `next_pin`: the content must be reset before any batch is applied. */
const resetting = `${pinPrefix}resetting`;
/** An interrupted transfer repeats about this much of the volume. */
const progressBytes = 16 * 1024 * 1024;

const refusal = (id: string, why: string): Failure =>
  new Failure('conflict', 'mirror-refused', `The other region's copy of volume ${id} ${why}`);

const isEncrypted = (volume: VolumeRow): boolean => volume.encryption_key_id !== null;

export class Receiver {
  private readonly store: MirrorStore;
  private readonly from: string;

  constructor(store: MirrorStore, from: string) {
    this.store = store;
    this.from = from;
  }

  begin(pin: string, offered: OfferedVolume): Promise<MirrorResumePoint> {
    const { store } = this;
    const { id } = offered.row;
    return store.locked([id], async ([existing]) => {
      const mirror = await this.becomeSecondary(existing, pin, offered);
      if (mirror.pin === pin) return { since: pin, fromOffset: 0 };
      const since = mirror.pin === offered.base ? offered.base : undefined;
      if (mirror.next_pin === pin) return { since, fromOffset: mirror.next_offset };
      await store.update([mirror], { next_pin: resetting });
      const { sizeBytes } = await store.core.engine.get(id);
      if (since !== undefined) await store.rollBack(mirror);
      else
        await store.link.engine.applyChanges(id, {
          extents: [0, -sizeBytes],
          data: Buffer.alloc(0),
        });
      if (offered.sizeBytes > sizeBytes) await store.core.engine.extend(id, offered.sizeBytes);
      await store.update([mirror], { next_pin: pin, next_offset: 0 });
      return { since, fromOffset: 0 };
    });
  }

  write({ id, pin, doneOffset, extents, data }: Parameters<MirrorPeer['write']>[0]): Promise<void> {
    const { store } = this;
    return store.locked([id], async ([mirror]) => {
      if (!this.isOurs(mirror) || mirror.next_pin !== pin)
        throw refusal(id, 'no longer expects this transfer');
      await store.link.engine.applyChanges(id, { extents, data });
      if (doneOffset >= mirror.next_offset + progressBytes)
        await store.update([mirror], { next_offset: doneOffset });
    });
  }

  commit({ ids, pin, atUs, isFinal }: Commit): Promise<void> {
    const { store } = this;
    return store.locked(ids, async (rows) => {
      for (const id of ids) {
        const mirror = rows.find((row) => row.id === id);
        if (!this.isOurs(mirror) || ![mirror.pin, mirror.next_pin].includes(pin))
          throw refusal(id, 'no longer expects this transfer');
      }
      const filled = rows.filter((row) => row.next_pin === pin);
      for (const { id } of filled) await store.core.engine.snapshot(id, { id: pin });
      const pinned = rows.map((row) => (filled.includes(row) ? { ...row, ...noTransfer } : row));
      const committed = await store.update(pinned, { pin, pin_at_us: atUs });
      if (isFinal) await store.promote(committed);
      for (const { id } of filled) await store.dropPins(id, [pin]);
    });
  }

  /** A copy with snapshots, servers or possibly unsent writes is kept, without replication. */
  remove(id: string, term: number): Promise<boolean> {
    const { store } = this;
    return store.locked([id], async ([mirror]) => {
      if (mirror?.peer !== this.from || mirror.role === 'ended') return true;
      const isPassive = mirror.role === 'secondary' || mirror.role === 'yielding';
      if (!isPassive && !(isSending(mirror) && mirror.term < term)) return false;
      if (mirror.role === 'secondary' && !(await this.isNeeded(id))) await this.delete(mirror);
      else {
        if (mirror.role === 'secondary') await store.rollBack(mirror);
        await store.update([mirror], { ...noTransfer, role: 'ended', pin: null });
        await store.dropPins(id, []);
      }
      return true;
    });
  }

  private isOurs(mirror: MirrorRow | undefined): mirror is MirrorRow {
    return mirror?.role === 'secondary' && mirror.peer === this.from;
  }

  private async becomeSecondary(
    existing: MirrorRow | undefined,
    pin: string,
    offered: OfferedVolume,
  ): Promise<MirrorRow> {
    const { store, from } = this;
    const { core } = store;
    const { id, project_id: project, type_id } = offered.row;
    const before = await findRow(core.db, 'volume', { id });
    if (existing !== undefined) await this.refuseUnlessNewer(existing, offered);
    const link = { peer: from, term: offered.term, is_origin: Number(!offered.isOrigin) };
    const empty: MirrorRow = {
      ...noTransfer,
      ...link,
      id,
      type_id,
      role: 'secondary',
      pin: null,
      pin_at_us: 0,
      next_pin: resetting,
    };
    const isStored = (await unlessMissing(core.engine.get(id))) !== undefined;
    let mirror =
      before === undefined || !isStored
        ? empty
        : await this.keepOwnWrites(before, existing ?? { ...empty, role: 'ended' }, {
            pin,
            offered,
          });
    if (before !== undefined && isEncrypted(before) !== isEncrypted(offered.row)) {
      if (await this.isNeeded(id))
        throw refusal(
          id,
          'cannot change its encryption. Delete its snapshots and attachments there',
        );
      await this.delete(mirror);
      mirror = empty;
    }
    // A volume that exists only in the engine, as after `unmanage`, must not be overwritten.
    if (before === undefined && isStored)
      throw refusal(id, 'is not managed by its volume service. Manage or delete it there');
    const volume = await core.changeOf(project, async (transaction) => {
      const saved = await saveOffered(core, transaction, { from, offered });
      mirror = { ...mirror, ...link, role: 'secondary', type_id: saved.type_id };
      await store.save(transaction, mirror);
      return saved;
    });
    if (mirror.pin === null) {
      await ensureVolumeKey(core, volume);
      if ((await unlessMissing(core.engine.get(id)))?.state !== 'ready')
        await core.engine.create({
          ...contentFor(volume),
          ...(await typeSettingsOf(core, volume.type_id)),
          sizeBytes: offered.sizeBytes,
        });
    }
    if (
      before !== undefined &&
      (before.type_id !== volume.type_id || before.project_id !== project)
    )
      await core.engine.change(id, { ...(await typeSettingsOf(core, volume.type_id)), project });
    await store.setAccess(id, 'read-only');
    return mirror;
  }

  /** Of two primaries, the one with the higher term wins. The regions' names break a tie. */
  private async refuseUnlessNewer(
    { id, role, peer, term }: MirrorRow,
    offered: OfferedVolume,
  ): Promise<void> {
    if (role === 'ended') return;
    if (peer !== this.from)
      throw refusal(id, `is mirrored with region ${peer}. Delete the outdated volume`);
    if (role === 'secondary' || role === 'yielding') return;
    const isNewer =
      offered.term === term ? this.from < (await this.store.link.view()).self : offered.term > term;
    if (role === 'promoting' || !isNewer) throw refusal(id, 'has become the primary');
  }

  /** Returns the row with the newest pin that can be built on. */
  private async keepOwnWrites(
    volume: VolumeRow,
    mirror: MirrorRow,
    { pin, offered }: { readonly pin: string; readonly offered: OfferedVolume },
  ): Promise<MirrorRow> {
    const { store, from } = this;
    const { id } = volume;
    const wasSecondary = mirror.role === 'secondary';
    if (wasSecondary && mirror.pin === pin) return mirror;
    if (!wasSecondary) await this.stopWrites(mirror);
    const candidate = wasSecondary ? mirror.pin : offered.base;
    const common = (await storedPins(store.core, id)).find((stored) => stored === candidate);
    // After a database restore the recorded pin may be missing. The content is then unknown.
    const isReceiving = wasSecondary && mirror.next_pin !== null && (common ?? null) === mirror.pin;
    if (isReceiving) return mirror;
    const hasDiverged =
      common === undefined || (await store.link.engine.isChangedSince(id, common));
    if (hasDiverged) await keepDivergence(store.core, volume, { from, pin });
    return { ...mirror, pin: common ?? null, next_pin: hasDiverged ? resetting : null };
  }

  private async stopWrites(mirror: MirrorRow): Promise<void> {
    const { store, from } = this;
    const { id } = mirror;
    await store.core.change(async (transaction) => {
      if ((await findRow(transaction, 'volume', { id }))?.operation_id !== null)
        throw refusal(id, 'is busy with an operation. Wait for it, or cancel it there');
      await deleteRows(transaction, 'volume_transfer', { volume_id: id });
      await store.save(transaction, { ...mirror, peer: from, role: 'yielding' });
    });
    await store.cutClients(id);
  }

  private async isNeeded(volume_id: string): Promise<boolean> {
    const { db } = this.store.core;
    const user =
      (await findRow(db, 'volume_snapshot', { volume_id })) ??
      (await findRow(db, 'volume_attachment', { volume_id }));
    return user !== undefined;
  }

  private async delete(mirror: MirrorRow): Promise<void> {
    const { core } = this.store;
    const { id } = mirror;
    const group_id = (await findRow(core.db, 'volume', { id }))?.group_id ?? '';
    await this.store.update([mirror], { role: 'secondary', pin: null, next_pin: resetting });
    await removeData(core, { volumeId: id, cascade: true, force: true });
    await core.change(async (transaction) => {
      await removeRows(core, transaction, id);
      await deleteRows(transaction, 'volume_mirror', { id });
      const group = await findRow(transaction, 'volume_group', {
        id: group_id,
        replication: 'enabled',
      });
      const user =
        (await findRow(transaction, 'volume', { group_id })) ??
        (await findRow(transaction, 'volume_group_snapshot', { group_id }));
      if (group === undefined || user !== undefined) return;
      await deleteRows(transaction, 'volume_group', { id: group_id });
      await core.quotas.release(transaction, group_id);
    });
  }
}
