/** Nova's migration records. Each has its operation's ID, and is written in its transactions. */

import { findRow, insertRows, updateRows } from '#core/state';
import type { ComputeCore, Tx } from './core.ts';
import type { MigrationRow } from './tables.ts';

export type MigrationKind = 'resize' | 'migration' | 'live-migration' | 'evacuation';

/** Nova's statuses while the migration runs, and after it has succeeded. */
const statuses: Readonly<Record<MigrationKind, readonly [during: string, done: string]>> = {
  resize: ['migrating', 'finished'],
  migration: ['migrating', 'finished'],
  'live-migration': ['running', 'completed'],
  evacuation: ['pre-migrating', 'done'],
};

/** Serializable transactions and a unique index prevent duplicate migration numbers. */
export async function recordMigration(
  core: ComputeCore,
  transaction: Tx,
  move: Omit<MigrationRow, 'number' | 'status' | 'kind' | 'created_at_us' | 'updated_at_us'> & {
    readonly kind: MigrationKind;
  },
): Promise<void> {
  const last = await transaction
    .selectFrom('compute_migration')
    .select(({ fn }) => fn.max<number | null>('number').as('number'))
    .executeTakeFirst();
  const now = core.clock.nowUs();
  await insertRows(transaction, 'compute_migration', {
    ...move,
    number: Number(last?.number ?? 0) + 1,
    status: statuses[move.kind][0],
    created_at_us: now,
    updated_at_us: now,
  });
}

export async function endMigration(
  core: ComputeCore,
  transaction: Tx,
  operation: { readonly id: string; readonly state: string },
): Promise<void> {
  const move = await findRow(transaction, 'compute_migration', { id: operation.id }, ['kind']);
  if (move === undefined) return;
  const { state } = operation;
  const [, done] = statuses[move.kind as MigrationKind];
  const status = state === 'succeeded' ? done : state === 'cancelled' ? 'cancelled' : 'error';
  await setMove(core, transaction, operation.id, status);
}

export async function settleMigration(
  core: ComputeCore,
  transaction: Tx,
  serverId: string,
  status: 'confirmed' | 'reverted',
): Promise<void> {
  const move = await transaction
    .selectFrom('compute_migration')
    .select('id')
    .where('server_id', '=', serverId)
    .where('status', '=', 'finished')
    .orderBy('number', 'desc')
    .executeTakeFirst();
  if (move !== undefined) await setMove(core, transaction, move.id, status);
}

async function setMove(core: ComputeCore, transaction: Tx, id: string, status: string) {
  const changes = { status, updated_at_us: core.clock.nowUs() };
  await updateRows(transaction, 'compute_migration', { id }, changes);
}
