/** Polling across a change of the controller, or a restart of this member. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Failure, isFailure, messageOf, systemCodeOf } from '#common/failure';
import { type DataFolder, findRunning } from '#membership/folder/data-folder';

const silenceMsMax = 600_000;
const transientCodes = ['not-running', 'not-the-controller', 'stale-term', 'not-a-cluster'];

const isTransient = (error: unknown): boolean =>
  isFailure(error)
    ? ['busy', 'unreachable', 'closed'].includes(error.kind) || transientCodes.includes(error.code)
    : systemCodeOf(error) === 'ECONNRESET';

export async function pollController<T>(folder: DataFolder, ask: () => Promise<T>): Promise<T> {
  const endMs = performance.now() + silenceMsMax;
  for (; ; await sleep(1_000)) {
    try {
      return await ask();
    } catch (error) {
      if (!isTransient(error)) throw error;
      if (findRunning(folder) !== undefined && performance.now() < endMs) continue;
      const message = `${messageOf(error)}. See ${folder.path('log')} for the cause, then repeat the command to continue`;
      throw new Failure('unreachable', 'cloud-went-away', message);
    }
  }
}
