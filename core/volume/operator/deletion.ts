/** `pileus volume delete` and `undelete`. */
import { Failure, isFailure } from '#common';
import { deleteRows } from '#core/state';
import { requestDelete } from '../changes/delete.ts';
import type { VolumeCore } from '../core.ts';
import { restoreVolume } from '../resources/discarded.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import { refuseClients, whyConnected } from '../writers.ts';
import { listAttachments } from './lookups.ts';
import { isRecorded, type Operator } from './parts.ts';
import { newRequester, untilEnded } from './run.ts';

export interface CommandDeletion {
  readonly cascade: boolean;
  /**
   * Frees the space before the command returns. Otherwise the volume stays restorable for a while.
   */
  readonly now: boolean;
}

const inUse = (message: string) => new Failure('conflict', 'volume-in-use', message);

const attached = (id: string, name: unknown) =>
  inUse(
    `Volume ${id} is in use by attachment ${name}, even if no client is connected now. Remove that first with: pileus volume detach ${id} ${name}`,
  );

export async function deleteVolume(operator: Operator, id: string, how: CommandDeletion) {
  const { core } = operator;
  if (!(await isRecorded(core, id))) return await deleteUnmanaged(operator, id, how);
  const { operationId, isDeferred } = await requestDelete(
    core,
    newRequester(core),
    (db) => requireVolumeRow({ db }, id),
    { cascade: how.cascade, force: false, isRestorable: !how.now },
  ).catch((error: unknown) => {
    throw withCommandRemedy(id, error);
  });
  if (isDeferred) return;
  await untilEnded(core, id, operationId);
  // The workflow keeps a volume to which a client has connected meanwhile.
  if (await isRecorded(core, id)) throw inUse(whyConnected(id, 'deleted'));
}

export const undeleteVolume = async (core: VolumeCore, id: string): Promise<void> =>
  await restoreVolume(core, await requireVolumeRow(core, id));

/** Cinder's messages name no command as the remedy. */
function withCommandRemedy(id: string, error: unknown): unknown {
  if (!isFailure(error)) return error;
  const { attachment, snapshots, why } = error.facts;
  if (attachment !== undefined) return attached(id, attachment);
  if (snapshots !== undefined) {
    const message = `Volume ${id} has snapshots. Delete them first, or add --cascade`;
    return new Failure('conflict', 'snapshot-in-use', message);
  }
  return error.code === 'invalid-volume' ? inUse(String(why)) : error;
}

/** There is no row that could keep the deleted volume restorable. */
async function deleteUnmanaged(operator: Operator, id: string, how: CommandDeletion) {
  const { core } = operator;
  await refuseClients(core, id, 'deleted');
  const [attachment] = await listAttachments(operator, id);
  if (attachment !== undefined) throw attached(id, attachment.id);
  if (!how.now) {
    const message = `Volume ${id} is unmanaged, so its deletion cannot be undone. To delete it for good, add --now`;
    throw new Failure('conflict', 'deletion-is-final', message);
  }
  await core.engine.delete(id, { cascade: how.cascade });
  await deleteRows(core.db, 'volume_unmanaged', { id });
}
