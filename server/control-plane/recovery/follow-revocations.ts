/** Stores identity's revocations on the devices, and replays them after a restore. */
import { Type } from 'typebox';
import { isFailure, type Logger, startJob, unlessLate } from '#common';
import type { Identity, RevocationLog } from '#core/identity';
import { repairEvent } from '#core/recovery/recovery';
import type { Rows } from '#quorum';
import { ControlRecords } from '#quorum/control-records';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';

const schema = Type.Object({
  sealed: Type.Optional(Type.String()),
  epoch: Type.Optional(Type.Number()),
});

const checkEveryMs = 5_000;
/** After this time the start proceeds, and the replay continues in the background. */
const startWaitMs = 10_000;

export const revocationLogOf = (identity: Identity, tables: Rows): RevocationLog =>
  identity.revocationLog(new ControlRecords(tables, 'revocation', schema));

/** For the start and the end, which do not need the storage. The job repeats the work. */
export const unlessStorageFails = (work: Promise<void>, log: Logger): Promise<void> =>
  work.catch((err: unknown) => {
    if (!isFailure(err) || err.kind === 'bug') throw err;
    log.warn({ err }, 'the revocations in the storage cannot be reached');
  });

export async function followRevocations(
  { identity, operations: { restore }, state, events }: ControlCore,
  revocations: RevocationLog,
  { clock, log, observers }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<void> {
  let replayedUs: number | undefined;
  const work = async (): Promise<void> => {
    // Until the check has run, it is unknown whether the database was restored.
    if (!restore.isChecked) return;
    const sinceUs = (await restore.recovery())?.sinceUs;
    if (sinceUs !== undefined && sinceUs !== replayedUs) await revocations.replay();
    replayedUs = sinceUs;
    await revocations.store();
    if (revocations.replayed.length === 0) return;
    await state.transaction(async (transaction) => {
      for (const { resource: type, id, result } of revocations.replayed)
        await events.emit(transaction, {
          type: repairEvent,
          resource: { type, id },
          payload: { result },
        });
    });
    revocations.replayed.length = 0;
  };
  const first = Promise.withResolvers<void>();
  const step = () =>
    work()
      .finally(first.resolve)
      .then(() => 'idle' as const);
  const job = startJob(
    { name: 'stored-revocations', step },
    { clock, log, observers, restRatio: 0, idleMs: checkEveryMs, isPoll: true },
  );
  const stop = identity.onRevoked(job.wake);
  opened.defer(async () => {
    stop();
    await job.stop();
    await unlessStorageFails(work(), log);
  });
  if (restore.isChecked) await unlessLate(clock, startWaitMs, first.promise);
}
