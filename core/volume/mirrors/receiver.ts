/**
 * The receiving end of a mirror.
 *
 *  1. `begin` makes the volume a secondary whose content is its last complete pin. What the
 *     primary lacks of the present content is first kept as a snapshot.
 *  2. `write` applies the batches of the difference, in any order.
 *  3. `commit` pins the volumes of a group, and records their pins in one transaction.
 *
 * Invariant: a secondary's `pin` is a complete earlier state of the primary. While `next_pin` is
 * set, its content is not.
 */

import { Failure } from '#common';
import { unlessMissing } from '#core/operations';
import { deleteRows, findRow } from '#core/state';
import { ensureVolumeKey } from '../key-holders.ts';
import type { MirrorRow, VolumeRow } from '../tables.ts';
import { contentFor, typeSettingsOf } from '../workflows/create-volume.ts';
import { answerWindow } from './content-digests.ts';
import { findLostWrites, keepDivergence, keepLostWrites } from './divergence.ts';
import { deleteCopy, endMirror, isNeeded } from './end-mirror.ts';
import { covers, isStored, orderOf } from './lineage.ts';
import type {
  ChunkDigests,
  Commit,
  Lineage,
  MirrorPeer,
  MirrorResumePoint,
  OfferedVolume,
  RegionView,
  WindowDigest,
} from './mirror-link.ts';
import {
  findPeer,
  isPassive,
  isSending,
  newMirror,
  noTransfer,
  resetting,
} from './mirror-roles.ts';
import { storedPins } from './mirror-rules.ts';
import type { MirrorStore } from './mirror-store.ts';
import { saveOffered } from './mirror-volume.ts';

interface Offer {
  readonly pin: string;
  readonly offered: OfferedVolume;
  readonly view: RegionView;
}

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

  async begin(pin: string, offered: OfferedVolume): Promise<MirrorResumePoint> {
    const { store } = this;
    const { core } = store;
    const { id } = offered.row;
    const view = await store.link.view();
    return store.locked([id], async ([existing]) => {
      if (existing && findPeer(view, existing) && (await this.isAhead(existing, offered))) {
        store.heardMs.delete(id);
        return { since: undefined, fromOffset: 0, isAhead: true };
      }
      const mirror = await this.becomeSecondary(existing, { pin, offered, view });
      this.noteCall(id);
      if (mirror.pin === pin) return { since: pin, fromOffset: 0 };
      const since = offered.lineage.pins.find((one) => one === mirror.pin);
      const compareWith = since === undefined ? (mirror.pin ?? undefined) : undefined;
      const lostWrites = compareWith && (await findLostWrites(core, mirror));
      const start = { since, compareWith, lostWrites };
      if (mirror.next_pin === pin) return { ...start, fromOffset: mirror.next_offset };
      if ((since ?? compareWith) !== undefined) await store.rollBack(mirror);
      else await this.clear(mirror);
      if (offered.sizeBytes > (await core.engine.get(id)).sizeBytes)
        await core.engine.extend(id, offered.sizeBytes);
      await store.update([mirror], { next_pin: pin, next_offset: 0 });
      return { ...start, fromOffset: 0 };
    });
  }

  private async clear(mirror: MirrorRow): Promise<void> {
    const { core, link } = this.store;
    await this.store.update([mirror], { next_pin: resetting });
    const extents = [0, -(await core.engine.get(mirror.id)).sizeBytes];
    await link.engine.applyChanges(mirror.id, { extents, data: Buffer.alloc(0) });
  }

  write({ id, pin, doneOffset, extents, data }: Parameters<MirrorPeer['write']>[0]): Promise<void> {
    const { store } = this;
    return store.locked([id], async ([mirror]) => {
      if (!this.isOurs(mirror) || mirror.next_pin !== pin)
        throw refusal(id, 'no longer expects this transfer');
      this.noteCall(id);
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

  async compare(window: WindowDigest): Promise<ChunkDigests | undefined> {
    const { id, pin } = window;
    const [mirror] = await this.store.find([id]);
    if (!this.isOurs(mirror) || mirror.pin !== pin) throw refusal(id, 'no longer has this state');
    this.noteCall(id);
    return answerWindow(this.store.link, window);
  }

  async remove(id: string, term: number, lineage: Lineage | undefined): Promise<boolean> {
    const { store } = this;
    const view = await store.link.view();
    return store.locked([id], async ([mirror]) => {
      if (mirror === undefined || mirror.role === 'ended') return true;
      if (findPeer(view, mirror)?.name !== this.from) return true;
      if (!isPassive(mirror) && !(isSending(mirror) && mirror.term < term)) return false;
      await endMirror(store, mirror, lineage ?? 'deleted');
      return true;
    });
  }

  private noteCall(id: string): void {
    this.store.heardMs.set(id, this.store.core.clock.monotonicMs());
  }

  /** Whether the sender was rolled back to before this secondary's pin, and may not know it. */
  private async isAhead(mirror: MirrorRow, offered: OfferedVolume): Promise<boolean> {
    const { core } = this.store;
    const confirmed = offered.lineage.confirmed;
    if (!this.isOurs(mirror) || mirror.pin === null || offered.overwrites === true) return false;
    return (
      confirmed !== null &&
      orderOf(mirror.pin) > orderOf(confirmed) &&
      !covers(offered.lineage, mirror.pin) &&
      (await storedPins(core, mirror.id)).includes(mirror.pin) &&
      (await findLostWrites(core, mirror)) === undefined
    );
  }

  private isOurs(mirror: MirrorRow | undefined): mirror is MirrorRow {
    return mirror?.role === 'secondary' && mirror.peer === this.from;
  }

  private async becomeSecondary(existing: MirrorRow | undefined, offer: Offer): Promise<MirrorRow> {
    const { store, from } = this;
    const { core } = store;
    const { offered, view } = offer;
    const { id, project_id: project, type_id } = offered.row;
    const peer = view.peers.find(({ name }) => name === from);
    if (peer === undefined)
      throw new Failure('busy', 'region-unknown', `Region ${from} has only just joined. Retry`);
    const before = await findRow(core.db, 'volume', { id });
    const hasData = await isStored(core, id);
    // A volume that exists only in the engine, as after `unmanage`, must not be overwritten.
    if (before === undefined && hasData)
      throw refusal(id, 'is not managed by its volume service. Manage or delete it there');
    if (existing !== undefined && existing.role !== 'ended')
      this.refuseUnlessNewer(existing, offer);
    else if (hasData) refuseAfterEnd(existing ?? store.findTombstone(id), offered);
    const link = {
      peer: from,
      peer_id: peer.id,
      replaces: null,
      term: offered.term,
      fork_order: offered.lineage.forkOrder,
      is_origin: Number(!offered.isOrigin),
    };
    const empty: MirrorRow = {
      ...newMirror,
      ...link,
      id,
      type_id,
      role: 'secondary',
      next_pin: resetting,
    };
    const former: MirrorRow = existing ?? { ...empty, role: 'ended' };
    let mirror =
      before === undefined || !hasData
        ? empty
        : await this.keepOwnWrites(before, { ...former, peer: from, peer_id: peer.id }, offer);
    if (before !== undefined && isEncrypted(before) !== isEncrypted(offered.row)) {
      if (await isNeeded(core, id))
        throw refusal(
          id,
          'cannot change its encryption. Delete its snapshots and attachments there',
        );
      await deleteCopy(store, mirror);
      mirror = empty;
    }
    const volume = await store.change(async (transaction, save) => {
      const saved = await saveOffered(core, transaction, { from, offered });
      mirror = { ...mirror, ...link, role: 'secondary', type_id: saved.type_id };
      await save(mirror);
      return saved;
    }, project);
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
  private refuseUnlessNewer(mirror: MirrorRow, { offered, view }: Offer): void {
    const { id, role, term } = mirror;
    // A removed region that has joined again may offer its volumes, under any name.
    const peer = findPeer(view, mirror)?.name ?? this.from;
    if (peer !== this.from)
      throw refusal(id, `is mirrored with region ${peer}. Delete the outdated volume`);
    if (isPassive(mirror)) return;
    const isNewer = offered.term === term ? this.from < view.self : offered.term > term;
    if (role === 'promoting' || !isNewer) throw refusal(id, 'has become the primary');
  }

  /** Returns the row with the newest pin that can be built on. */
  private async keepOwnWrites(
    volume: VolumeRow,
    row: MirrorRow,
    { pin, offered }: Offer,
  ): Promise<MirrorRow> {
    const { store, from } = this;
    const { id } = volume;
    const wasSecondary = row.role === 'secondary';
    if (wasSecondary && row.pin === pin) return row;
    if (!wasSecondary) await this.stopWrites(row);
    const stored = await storedPins(store.core, id);
    const common = wasSecondary
      ? undefined
      : stored.findLast((one) => offered.lineage.pins.includes(one));
    const base = common ?? stored.find((one) => one === row.pin) ?? null;
    const isLost = base !== null && !covers(offered.lineage, base);
    const mirror = wasSecondary && isLost ? await keepLostWrites(store, row) : row;
    // If an operator has deleted the recorded pin, the content is unknown.
    const isReceiving = wasSecondary && mirror.next_pin !== null && base === mirror.pin;
    if (isReceiving) return mirror;
    const hasDiverged =
      base === null ||
      (isLost && !wasSecondary) ||
      (await store.link.engine.isChangedSince(id, base));
    if (hasDiverged) await keepDivergence(store.core, volume, { from, pin });
    return { ...mirror, pin: base, next_pin: hasDiverged ? resetting : null };
  }

  private async stopWrites(mirror: MirrorRow): Promise<void> {
    const { store } = this;
    const { id } = mirror;
    await store.change(async (transaction, save) => {
      if ((await findRow(transaction, 'volume', { id }))?.operation_id !== null)
        throw refusal(id, 'is busy with an operation. Wait for it, or cancel it there');
      await deleteRows(transaction, 'volume_transfer', { volume_id: id });
      await save({ ...mirror, role: 'yielding' });
    });
    await store.cutClients(id);
  }
}

/** A primary that was rolled back to before the end of a mirror must not take the volume over. */
function refuseAfterEnd(
  ended: Pick<MirrorRow, 'pin_at_us'> | undefined,
  { row, lineage }: OfferedVolume,
): void {
  const { confirmed } = lineage;
  if (ended === undefined || confirmed === null || orderOf(confirmed) > ended.pin_at_us) return;
  throw refusal(
    row.id,
    'is an ordinary volume, since its replication was ended. Delete it there, or give this one a type without replication',
  );
}
