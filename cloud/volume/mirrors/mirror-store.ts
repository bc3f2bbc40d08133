/** The mirrors' rows and pins. Changing a role or deleting pins requires the mirror's lock. */
import { unlessMissing } from '#cloud/operations';
import { deleteRows, findRows, updateRows } from '#cloud/state';
import { KeyedLocks } from '#common';
import { disconnect } from '../attachments.ts';
import type { Tx, VolumeCore } from '../core.ts';
import type { MirrorRow } from '../tables.ts';
import { ignoreMissingResource } from '../workflows/missing.ts';
import type { MirrorLink } from './mirror-link.ts';
import { storedPins } from './mirror-rules.ts';

export const noTransfer = { next_pin: null, next_at_us: 0, next_offset: 0 } as const;

const waitingMax = 10_000;

export const isSending = ({ role }: Pick<MirrorRow, 'role'>): boolean =>
  role === 'primary' || role === 'demoting';

export const isUsable = ({ role }: MirrorRow): boolean => role === 'primary' || role === 'ended';

/** Cinder's `replication_status`. */
function statusOf({ role, pin, is_origin }: MirrorRow): string {
  if (role === 'ended') return 'disabled';
  if (role !== 'primary' && role !== 'secondary') return 'failing-over';
  if (pin === null) return 'enabling';
  return (role === 'primary') === (is_origin === 1) ? 'enabled' : 'failed-over';
}

export class MirrorStore {
  readonly core: VolumeCore;
  readonly link: MirrorLink;
  private readonly locks = new KeyedLocks(waitingMax);

  constructor(core: VolumeCore, link: MirrorLink) {
    this.core = core;
    this.link = link;
  }

  /** Passes the current rows to `work`. Invariant: no lock is held while calling another region. */
  locked<T>(ids: readonly string[], work: (rows: MirrorRow[]) => Promise<T>): Promise<T> {
    const lock = async ([id, ...rest]: readonly string[]): Promise<T> => {
      if (id === undefined) return work(await this.find(ids));
      // The await keeps the stack flat.
      return this.locks.within(id, async () => lock(await Promise.resolve(rest)));
    };
    return lock([...new Set(ids)].sort());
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
    await this.core.change(async (transaction) => {
      for (const row of changed) await this.save(transaction, row);
    });
    return changed;
  }

  /** Also updates the two derived columns of the volume's row. */
  async save(transaction: Tx, row: MirrorRow): Promise<void> {
    await transaction
      .insertInto('volume_mirror')
      .values(row)
      .onConflict((conflict) => conflict.column('id').doUpdateSet(row))
      .execute();
    const columns = {
      replication_status: statusOf(row),
      mirror_of: isUsable(row) ? null : row.peer,
    };
    await updateRows(transaction, 'volume', { id: row.id }, columns);
  }

  async forget(id: string): Promise<void> {
    await this.dropPins(id, []);
    await this.setAccess(id, 'read-write');
    await this.core.change(async (transaction) => {
      await deleteRows(transaction, 'volume_mirror', { id });
      await updateRows(
        transaction,
        'volume',
        { id },
        { replication_status: 'disabled', mirror_of: null },
      );
    });
  }

  async dropPins(id: string, retained: readonly (string | null)[]): Promise<void> {
    for (const pin of await storedPins(this.core, id))
      if (!retained.includes(pin))
        await ignoreMissingResource(() => this.core.engine.deleteSnapshot(id, pin));
  }

  /** The gateway enforces it for all new connections, even those without an attachment here. */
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
    for (const attachment of await findRows(core.db, 'volume_attachment', { volume_id: id }))
      if (attachment.server_id === null) await disconnect(core, attachment);
  }

  /** Reverts an incomplete transfer. */
  async rollBack({ id, pin, next_pin }: MirrorRow): Promise<void> {
    if (next_pin !== null && pin !== null)
      await this.core.engine.revert(id, { snapshot: pin }, this.core.newId());
  }

  /**
   * Makes the last complete state the primary. The first step refuses further batches; the worker
   * repeats the others after a crash.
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
