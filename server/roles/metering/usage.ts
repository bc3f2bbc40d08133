/** The hourly totals of the object store, as usage. */

import type { Identity } from '#cloud/identity';
import type { State } from '#cloud/state';
import { endUsage, listUsage, setUsage } from '#cloud/usage';
import { type Clock, type Logger, startWorker, type Undo } from '#common';
import { accountOf } from '#proxy/authenticator';
import type { ObjectStore } from '../../planes/storage-calls.ts';

export interface StoredBytesParts {
  readonly state: State;
  readonly identity: Pick<Identity, 'projectIds'>;
  readonly objects: { readonly accounts: Pick<ObjectStore['accounts'], 'usage'> };
  readonly clock: Clock;
  readonly log: Logger;
}

const hourUs = 3_600_000_000;
/** A cloud that has just started, or whose storage is away, has other things to do. */
const restUs = 300_000_000;
const lookEveryMs = 10_000;
const kind = 'object-storage';

/** At each full hour, what each project has in the object store. Several controllers may do so: the same totals change nothing. */
export function followStoredBytes(parts: StoredBytesParts, opened: Undo): void {
  let dueUs = parts.clock.nowUs() + restUs;
  const worker = startWorker(
    {
      name: 'stored-bytes',
      step: async (signal) => {
        const nowUs = parts.clock.nowUs();
        // More than an hour ahead: the clock was set back.
        if (nowUs < dueUs && dueUs - nowUs <= hourUs) return 'idle';
        dueUs = nowUs + restUs;
        await writeStoredBytes(parts, signal);
        dueUs = (Math.floor(nowUs / hourUs) + 1) * hourUs;
        return 'idle';
      },
    },
    { clock: parts.clock, log: parts.log, restRatio: 1, idleMs: lookEveryMs },
  );
  opened.add(() => worker.stop());
}

export async function writeStoredBytes(
  { state, identity, objects, clock }: Omit<StoredBytesParts, 'log'>,
  signal?: AbortSignal,
): Promise<void> {
  const nowUs = clock.nowUs();
  const query = { kind, fromUs: nowUs, toUs: Number.MAX_SAFE_INTEGER, limit: 100_000 } as const;
  const before = (await listUsage(state.db, query)).map(({ projectId }) => projectId);
  for (const projectId of new Set([...(await identity.projectIds()), ...before])) {
    if (signal?.aborted) return;
    const {
      containers,
      objects: count,
      bytes,
    } = await objects.accounts.usage(accountOf(projectId));
    if (containers === 0 && !before.includes(projectId)) continue;
    const resource = { kind, id: projectId, projectId } as const;
    await state.transaction((tx) =>
      containers === 0
        ? endUsage(tx, resource, clock.nowUs())
        : setUsage(tx, resource, { containers, objects: count, bytes }, clock.nowUs()),
    );
  }
}
