/** Cascading deletes and duplicate names. */

import { type Failure, isFailure } from '#common';
import { deleteRows, updateRows } from '#core/state';
import type { Tx } from '../core.ts';
import { identityFailure } from '../failures.ts';
import type { ActorType } from '../tables.ts';

export async function onDuplicate<T>(
  what: string,
  name: string,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (isFailure(error) && error.code === 'unique-violation')
      throw identityFailure('duplicate', { what, name }, error);
    throw error;
  }
}

/** Assignments name actors and targets of several kinds, so no foreign key removes them. */
export async function removeActor(transaction: Tx, type: ActorType, id: string): Promise<void> {
  await deleteRows(transaction, 'identity_assignment', { actor_type: type, actor_id: id });
}

export async function removeTarget(
  transaction: Tx,
  type: 'project' | 'domain',
  id: string,
): Promise<void> {
  await deleteRows(transaction, 'identity_assignment', { target_type: type, target_id: id });
  await deleteRows(transaction, 'identity_credential', { project_id: id });
  await deleteRows(transaction, 'identity_trust', { project_id: id });
  await deleteRows(transaction, 'identity_application_credential', { project_id: id });
  await updateRows(
    transaction,
    'identity_user',
    { default_project_id: id },
    { default_project_id: null },
  );
}

export async function onForeignKey<T>(failure: () => Failure, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (isFailure(error) && error.code === 'foreign-key-violation') throw failure();
    throw error;
  }
}
