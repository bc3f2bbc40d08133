/**
 * The database's restore state: its generation, and whether a recovery is open.
 *
 * A restored database may list work that has since been done or cancelled. A recovery therefore
 * holds unfinished operations, and background deletions check `holdsDeletions` first.
 */
import type { Kysely } from 'kysely';
import { type Clock, Failure } from '#common';
import { type Hold, holds, type OperationTables, type RestoreRow } from './record.ts';
import type { OperationStore } from './store.ts';
import type { Workflow } from './workflow.ts';

/** `command`: `backup restore` left a marker. `generation`: the storage's generation is higher. */
export type RestoreCause = 'command' | 'generation';

export interface OpenRecovery {
  readonly sinceUs: number;
  readonly cause: RestoreCause;
}

export interface RestoreStateParts {
  readonly store: OperationStore;
  readonly workflows: ReadonlyMap<string, Workflow>;
  readonly clock: Clock;
  /** Whether the database must be checked against the storage before any work starts. */
  readonly needsCheck: boolean;
  wake(): void;
}

export class RestoreState {
  /** Set while data comes back from a backup. The function throws to refuse a new operation. */
  checkResource: ((resource: { readonly type: string; readonly id: string }) => void) | undefined;
  /** The volumes that have not yet come back from that backup. */
  awaitedIds: ReadonlySet<string> | undefined;
  private readonly parts: RestoreStateParts;
  private checked: boolean;

  constructor(parts: RestoreStateParts) {
    this.parts = parts;
    this.checked = !parts.needsCheck;
  }

  /** False until this process has compared the generations; no operation runs here before that. */
  get isChecked(): boolean {
    return this.checked;
  }

  markChecked(): void {
    if (this.checked) return;
    this.checked = true;
    this.parts.wake();
  }

  /** Whether background work must not delete data that looks unknown or expired. */
  async holdsDeletions(): Promise<boolean> {
    return !this.checked || (await this.recovery()) !== undefined;
  }

  async recovery(): Promise<OpenRecovery | undefined> {
    const { restored_at_us: sinceUs, cause } = await rowIn(this.parts.store.db);
    return sinceUs === null || cause === null ? undefined : { sinceUs, cause };
  }

  async generation(): Promise<number> {
    return (await rowIn(this.parts.store.db)).generation;
  }

  async advance(): Promise<number> {
    const { generation } = await this.parts.store.db
      .updateTable('operation_restore')
      .set((row) => ({ generation: row('generation', '+', 1) }))
      .returning('generation')
      .executeTakeFirstOrThrow();
    return generation;
  }

  /** Holds unfinished operations and adopts the storage's generation, in one transaction. */
  async begin(cause: RestoreCause, storedGeneration: number): Promise<void> {
    const { store, workflows, clock } = this.parts;
    const harmless = [...workflows.values()].filter((one) => !one.destroys).map((one) => one.name);
    await store.transaction(async (tx) => {
      const generation = Math.max((await rowIn(tx)).generation, storedGeneration);
      await tx
        .updateTable('operation_restore')
        .set({ generation, cause, restored_at_us: clock.nowUs() })
        .execute();
      await tx
        .updateTable('operation')
        .set({ held: holds.held })
        .where('ended_at_us', 'is', null)
        .$if(harmless.length > 0, (query) => query.where('workflow', 'not in', harmless))
        .execute();
    });
  }

  /** Refused while an operation is held. */
  async finish(): Promise<void> {
    await this.parts.store.transaction(async (tx) => {
      await this.checkNoneHeld(tx);
      await tx
        .updateTable('operation_restore')
        .set({ cause: null, restored_at_us: null })
        .execute();
    });
  }

  async checkNoneHeld(db: Kysely<OperationTables> = this.parts.store.db): Promise<void> {
    const held = await countIn(db, holds.held);
    if (held > 0)
      throw new Failure(
        'conflict',
        'operations-held',
        `${held} operations are still held: release or cancel them first`,
      );
  }

  countHeld(): Promise<number> {
    return countIn(this.parts.store.db, holds.held);
  }

  /** The IDs that unfinished operations refer to, whose data may be temporary copies. */
  async idsInUse(): Promise<ReadonlySet<string>> {
    const rows = await this.parts.store.db
      .selectFrom('operation')
      .select(['id', 'input', 'memory'])
      .where('ended_at_us', 'is', null)
      .execute();
    return new Set(rows.flatMap((row) => Object.values(row).join(' ').match(uuids) ?? []));
  }
}

const uuids = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;

const rowIn = (db: Kysely<OperationTables>): Promise<RestoreRow> =>
  db.selectFrom('operation_restore').selectAll().executeTakeFirstOrThrow();

async function countIn(db: Kysely<OperationTables>, hold: Hold): Promise<number> {
  const { count } = await db
    .selectFrom('operation')
    .select((select) => select.fn.countAll<number>().as('count'))
    .where('ended_at_us', 'is', null)
    .where('held', '=', hold)
    .executeTakeFirstOrThrow();
  return Number(count);
}
