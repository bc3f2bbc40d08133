/** A command waits for the operation that it has started. */
import { Failure, pollUntil } from '#common';
import { hasEnded } from '#core/operations';
import { findRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { failureMessage } from '../status/operation-failure.ts';
import type { Requester } from '../status/operations.ts';
import type { VolumeRow } from '../tables.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import { operatorUser } from './parts.ts';

const waiting = { everyMs: 20, limitMs: 10 * 60_000 };

export const newRequester = (core: VolumeCore): Requester => ({
  caller: { userId: operatorUser },
  requestId: `req-${core.newId()}`,
});

/** `begin` checks the volume and starts an operation in one transaction, and returns its ID. */
export async function run(
  core: VolumeCore,
  volumeId: string,
  begin: (transaction: Tx, volume: VolumeRow, by: Requester) => Promise<string>,
): Promise<void> {
  const by = newRequester(core);
  const { project_id: projectId } = await requireVolumeRow(core, volumeId);
  const id = await core.changeOf(projectId, async (transaction) =>
    begin(transaction, await requireVolumeRow({ db: transaction }, volumeId), by),
  );
  await untilEnded(core, volumeId, id);
}

/** Fails as the operation does. */
export async function untilEnded(core: VolumeCore, volumeId: string, id: string): Promise<void> {
  const ended = await pollUntil({ ...waiting, clock: core.clock }, async () => {
    const operation = await core.operations.find(id);
    if (operation === undefined || hasEnded(operation)) return operation ?? false;
    if (operation.error !== undefined) await failIfStuck(core, id);
    return false;
  });
  if (ended === undefined) {
    const message = `The change of volume ${volumeId} is still running. Follow it with pileus operation show ${id}`;
    throw new Failure('busy', 'operation-running', message);
  }
  if (ended.state === 'succeeded') return;
  const { kind = 'conflict', code = 'operation-cancelled' } = ended.error ?? {};
  throw new Failure(kind, code, failureMessage(ended));
}

async function failIfStuck({ db }: VolumeCore, id: string): Promise<void> {
  const [stuck] = await findRows(db, 'volume_message', { id });
  if (stuck === undefined) return;
  const message = `${stuck.text}. Follow it with pileus operation show ${id}`;
  throw new Failure('busy', 'operation-running', message);
}
