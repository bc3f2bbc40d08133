/**
 * Copies of volume keys in the storage, so that encrypted data stays readable when the database is
 * restored from an older backup.
 *
 *  1. A key is copied before anything is encrypted with it (`hold` in `for-volumes.ts`).
 *  2. The transaction that deletes or transfers a secret also writes a row of `secret_stale_copy`.
 *     While that row exists the copy is not read.
 *  3. The request then updates the copy and removes the row. After a crash or a storage outage,
 *     `staleCopyWork` does both.
 */

import { type BackgroundWork, Failure, isFailure } from '#common';
import { findRow, findRows, insertRows } from '#core/state';
import type { KeyCopy, SecretCore, Tx } from './core.ts';
import type { SecretRow } from './tables.ts';

export const keyBits = 256;
const batchMax = 100;

export async function markCopyStale(core: SecretCore, tx: Tx, secretId: string): Promise<void> {
  await insertRows(tx, 'secret_stale_copy', { id: core.newId(), secret_id: secretId });
}

/** Returns the copy of a key that the database lacks, unless the key was deleted. */
export async function findLostKey(core: SecretCore, id: string): Promise<KeyCopy | undefined> {
  // The order matters: a deletion replaces the secret by a mark, which outlives the copy.
  if ((await rowOf(core, id)) !== undefined || (await marksOf(core, id)).length > 0)
    return undefined;
  return await core.keyCopies.find(id);
}

export async function openKey(core: SecretCore, row: SecretRow): Promise<Buffer | undefined> {
  const { id, payload, sealed_key } = row;
  if (!payload || !sealed_key) return undefined;
  const key = await core.cipher.open(id, { payload, sealed_key });
  if (key.length * 8 === keyBits) return key;
  throw new Failure(
    'invalid',
    'bad-volume-key',
    'The secret is not a valid volume key. Use a 256-bit key',
    {
      facts: { id, bits: key.length * 8 },
    },
  );
}

export async function copyKey(core: SecretCore, row: SecretRow): Promise<void> {
  const { id, payload, sealed_key, project_id: projectId } = row;
  if (!payload || !sealed_key) return;
  const key = await core.cipher.open(id, { payload, sealed_key });
  // Any user can register the volume service as the consumer of an arbitrary secret.
  if (key.length * 8 !== keyBits) return;
  const present = await core.keyCopies.find(id);
  if (present?.projectId === projectId && present.key.equals(key)) return;
  await core.keyCopies.put(id, { key, projectId });
  // A deletion that ran meanwhile may have looked for the copy too early.
  if ((await rowOf(core, id)) === undefined) await core.keyCopies.delete(id);
}

/** Runs after the commit, so an unavailable store must not fail the request. */
export async function tryUpdateCopy(core: SecretCore, id: string): Promise<void> {
  try {
    await updateCopy(core, id);
  } catch (error) {
    if (!isFailure(error)) throw error;
    core.log.warn(
      { err: error, secret: id },
      'failed to update the stored copy of a key; will retry',
    );
  }
}

export function staleCopyWork(core: SecretCore): BackgroundWork {
  let afterId = '';
  return {
    name: 'key-copies',
    step: async () => {
      if (!core.operations.restore.isChecked) return 'idle';
      const marks = await core.db
        .selectFrom('secret_stale_copy')
        .selectAll()
        .where('id', '>', afterId)
        .orderBy('id')
        .limit(batchMax)
        .execute();
      for (const mark of marks) {
        // Advanced first, so that one key that keeps failing does not block the others.
        afterId = mark.id;
        await updateCopy(core, mark.secret_id);
      }
      if (marks.length === batchMax) return 'busy';
      afterId = '';
      return 'idle';
    },
  };
}

async function updateCopy(core: SecretCore, id: string): Promise<void> {
  const marks = await marksOf(core, id);
  if (marks.length === 0) return;
  const row = await rowOf(core, id);
  if (row === undefined) await core.keyCopies.delete(id);
  else await copyKey(core, row);
  await core.db.deleteFrom('secret_stale_copy').where('id', 'in', marks).execute();
}

/** Includes expired secrets. */
const rowOf = (core: SecretCore, id: string): Promise<SecretRow | undefined> =>
  findRow(core.db, 'secret', { id });

async function marksOf(core: SecretCore, id: string): Promise<string[]> {
  const marks = await findRows(core.db, 'secret_stale_copy', { secret_id: id }, ['id']);
  return marks.map((mark) => mark.id);
}
