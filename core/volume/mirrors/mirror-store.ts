/** The mirrors' rows and pins. Changing a row or deleting pins requires the mirror's lock. */

import { KeyedLocks, messageOf } from '#common';
import { unlessMissing } from '#core/operations';
import { deleteRows, findRows, updateRows } from '#core/state';
import { disconnect } from '../attachments.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import type { MirrorRow } from '../tables.ts';
import { ignoreMissingResource } from '../workflows/missing.ts';
import { MirrorFaults } from './mirror-faults.ts';
import type { MirrorLink } from './mirror-link.ts';
import { isSameRecord, type MirrorRecord, stateOf } from './mirror-record.ts';
import { isUsable, noTransfer, resetting } from './mirror-roles.ts';
import { storedPins } from './mirror-rules.ts';
import { recordedVolume } from './mirror-volume.ts';
import type { SaveMirror } from './reconcile.ts';
import { reconcile } from './reconcile.ts';

const waitingMax = 10_000;
const reconciledAtOnce = 16;

export class MirrorStore {
  readonly core: VolumeCore;
  readonly link: MirrorLink;
  readonly faults: MirrorFaults;
  /** When each secondary was last called by its primary, in monotonic time. */
  readonly heardMs = new Map<string, number>();
  private readonly locks = new KeyedLocks(waitingMax);
  /** The records of the mirrors that were reconciled. */
  private readonly records = new Map<string, MirrorRecord | undefined>();
  private readonly reconciled = new Set<string>();

  constructor(core: VolumeCore, link: MirrorLink) {
    this.core = core;
    this.link = link;
    this.faults = new MirrorFaults(core);
  }

  /** Passes the current rows to `work`. Invariant: no lock is held while calling another region. */
  locked<T>(ids: readonly string[], work: (rows: MirrorRow[]) => Promise<T>): Promise<T> {
    const lock = async ([id, ...rest]: readonly string[]): Promise<T> => {
      if (id === undefined) return work(await this.find(ids));
      return this.locks.within(id, async () => {
        // The await also keeps the stack flat.
        await this.ensureReconciled(id);
        return lock(rest);
      });
    };
    return lock([...new Set(ids)].sort());
  }

  isReconciled(id: string): boolean {
    return this.reconciled.has(id);
  }

  /**
   * Returns whether any mirror had to be reconciled. A failure becomes that mirror's fault, and
   * stops no other mirror.
   */
  async reconcileAll(ids: readonly string[]): Promise<boolean> {
    const pending = ids.filter((id) => !this.reconciled.has(id));
    const attempt = (id: string) =>
      this.locked([id], async () => {}).catch((error: unknown) =>
        this.faults.set(id, 'updates', `The mirror's role cannot be read: ${messageOf(error)}`),
      );
    for (let at = 0; at < pending.length; at += reconciledAtOnce)
      await Promise.all(pending.slice(at, at + reconciledAtOnce).map(attempt));
    return pending.length > 0;
  }

  private async ensureReconciled(id: string): Promise<void> {
    if (this.reconciled.has(id)) return;
    const record = await this.link.records.find(id);
    this.records.set(id, record);
    await reconcile(this, id, record);
    this.reconciled.add(id);
  }

  /** Requires the lock. */
  findTombstone(id: string): MirrorRecord | undefined {
    const record = this.records.get(id);
    return record?.is_removed === true ? record : undefined;
  }

  async find(ids: readonly string[]): Promise<MirrorRow[]> {
    if (ids.length === 0) return [];
    return this.core.db.selectFrom('volume_mirror').selectAll().where('id', 'in', ids).execute();
  }

  /** Changes all rows in one transaction, and returns them. */
  async update(rows: readonly MirrorRow[], change: Partial<MirrorRow>): Promise<MirrorRow[]> {
    const changed = rows.map((row) => ({ ...row, ...change }));
    if (change.role !== undefined)
      for (const { id } of changed.filter(isUsable)) await this.setAccess(id, 'read-write');
    await this.change(async (_transaction, save) => {
      for (const row of changed) await save(row);
    });
    return changed;
  }

  /** A transaction that may affect the project's quotas, followed by the saved rows' records. */
  async change<T>(
    work: (transaction: Tx, save: SaveMirror) => Promise<T>,
    projectId?: string,
  ): Promise<T> {
    const records = new Map<string, MirrorRecord>();
    const run = (transaction: Tx) => {
      records.clear();
      return work(transaction, async (row, options) => {
        records.set(row.id, await this.save(transaction, row, options?.keepsStatus === true));
      });
    };
    try {
      const { core } = this;
      const result = await (projectId ? core.changeOf(projectId, run) : core.change(run));
      for (const [id, record] of records) await this.writeRecord(id, record);
      return result;
    } catch (error) {
      for (const id of records.keys()) this.reconciled.delete(id);
      throw error;
    }
  }

  private async save(transaction: Tx, row: MirrorRow, keepsStatus: boolean): Promise<MirrorRecord> {
    const { id } = row;
    const volume_json = await recordedVolume(transaction, id);
    const record = this.nextRecord(id, { ...stateOf(row), is_removed: false, volume_json });
    const saved = { ...row, revision: record.revision };
    await transaction
      .insertInto('volume_mirror')
      .values(saved)
      .onConflict((conflict) => conflict.column('id').doUpdateSet(saved))
      .execute();
    if (this.records.get(id)?.role !== row.role)
      this.faults.drop(id, ['updates', 'link', 'base', 'content']);
    const columns = {
      replication_status: this.faults.statusOf(row),
      mirror_of: isUsable(row) ? null : row.peer,
    };
    if (!keepsStatus) await updateRows(transaction, 'volume', { id }, columns);
    return record;
  }

  /**
   * Revisions start at the current time, so that the revisions of an erased record are not used
   * again.
   */
  private nextRecord(id: string, fields: Omit<MirrorRecord, 'revision'>): MirrorRecord {
    const last = this.records.get(id);
    const next = {
      ...fields,
      revision: (last?.revision ?? Math.floor(this.core.clock.nowUs())) + 1,
    };
    return last !== undefined && isSameRecord(last, next) ? last : next;
  }

  private async writeRecord(id: string, record: MirrorRecord): Promise<void> {
    if (this.records.get(id) === record) return;
    // The condition stops a late write of a former controller.
    await this.link.records.update(id, (present) =>
      (present?.revision ?? 0) > record.revision ? undefined : record,
    );
    this.records.set(id, record);
  }

  /** Ends replication for a volume that stays here, or that its user has deleted. */
  async forget(row: MirrorRow): Promise<void> {
    const { id } = row;
    await this.dropPins(id, []);
    await this.setAccess(id, 'read-write');
    const state = { ...stateOf(row), pin_at_us: this.core.clock.nowUs() };
    const tombstone = this.nextRecord(id, { ...state, is_removed: true, volume_json: null });
    try {
      // The tombstone comes first: a record without a row means that the database was restored.
      await this.writeRecord(id, tombstone);
      await this.core.change(async (transaction) => {
        await deleteRows(transaction, 'volume_mirror', { id });
        const columns = { replication_status: 'disabled', mirror_of: null };
        await updateRows(transaction, 'volume', { id }, columns);
      });
    } finally {
      this.evict(id);
    }
  }

  /** For a deleted copy of a volume that may exist elsewhere: a tombstone would deny that. */
  async eraseRecord(id: string): Promise<void> {
    this.evict(id);
    await this.link.records.delete(id);
  }

  private evict(id: string): void {
    for (const byId of [this.records, this.reconciled, this.heardMs]) byId.delete(id);
    this.faults.drop(id);
  }

  async dropPins(id: string, retained: readonly (string | null)[]): Promise<void> {
    for (const pin of await storedPins(this.core, id))
      if (!retained.includes(pin))
        await ignoreMissingResource(() => this.core.engine.deleteSnapshot(id, pin));
  }

  /**
   * The gateway enforces the access mode for all new connections, even those without an attachment
   * here.
   */
  async setAccess(id: string, access: 'read-only' | 'read-write'): Promise<void> {
    const { engine } = this.core;
    const mirror = access === 'read-only';
    const stored = await unlessMissing(engine.get(id));
    if (stored?.state === 'ready' && (stored.mirror ?? false) !== mirror)
      await engine.change(id, { mirror });
  }

  /** Closes and revokes all connections. Servers keep their attachments for the failback. */
  async cutClients(id: string): Promise<void> {
    const { core, link } = this;
    await this.setAccess(id, 'read-only');
    await link.engine.reconnect(id);
    for (const attachment of await link.engine.listAttachments(id))
      await ignoreMissingResource(() => core.engine.detach(id, attachment.id));
    await core.engine.releaseWriters(id);
    for (const attachment of await findRows(core.db, 'volume_attachment', { volume_id: id }))
      if (attachment.server_id === null) await disconnect(core, attachment);
  }

  /** Reverts an incomplete transfer, which can then no longer resume. Returns the row. */
  async rollBack(row: MirrorRow): Promise<MirrorRow> {
    const { id, pin, next_pin } = row;
    if (next_pin === null || pin === null) return row;
    if (next_pin !== resetting) await this.update([row], { next_pin: resetting });
    await this.core.engine.revert(id, { snapshot: pin }, this.core.newId());
    // Recorded before the volume can be written, so that no retry reverts the volume again.
    await this.update([row], noTransfer);
    return { ...row, ...noTransfer };
  }

  /**
   * Makes the last complete state the primary. The first step refuses further batches; the job
   * repeats the other steps after a crash.
   */
  async promote(rows: readonly MirrorRow[]): Promise<void> {
    for (const row of await this.update(rows, { role: 'promoting' })) await this.rollBack(row);
    // Only what is written from now on can be missing in the other region.
    const start = { ...noTransfer, role: 'primary', pin_at_us: this.core.clock.nowUs() } as const;
    await this.update(
      rows.map((row) => ({ ...row, term: row.term + 1 })),
      start,
    );
  }
}
