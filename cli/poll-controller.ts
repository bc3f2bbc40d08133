/** Polling across a change of the controller, or a restart of this member. */
import { systemClock } from '#common/clock';
import { Failure, isFailure, messageOf, systemCodeOf } from '#common/failure';
import { retry } from '#common/time/retry';
import type { CallName, CallResult, CommandArguments } from '#core/control/calls/call-table';
import { type DataFolder, findRunningPid } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';

const silenceMsMax = 600_000;
const everySecond = { clock: systemClock, firstMs: 1_000, maxMs: 1_000, attemptsMax: Infinity };
const transientCodes = [
  'not-running',
  'starting',
  'not-the-controller',
  'stale-term',
  'not-a-cluster',
];

const isTransient = (error: unknown): boolean =>
  isFailure(error)
    ? ['busy', 'unreachable', 'closed'].includes(error.kind) || transientCodes.includes(error.code)
    : systemCodeOf(error) === 'ECONNRESET';

/** Like `call`, for a call that can be repeated. */
export async function pollController<Name extends CallName>(
  folder: DataFolder,
  name: Name,
  args: CommandArguments<Name> = {},
): Promise<CallResult<Name>> {
  const endMs = performance.now() + silenceMsMax;
  const isRetryable = (error: unknown) =>
    isTransient(error) && findRunningPid(folder) !== undefined && performance.now() < endMs;
  try {
    return await retry({ ...everySecond, isRetryable }, () => call(folder, name, args));
  } catch (error) {
    if (!isTransient(error)) throw error;
    const message = `${messageOf(error)}. See ${folder.path('log')} for the cause, then repeat the command to continue`;
    throw new Failure('unreachable', 'cloud-went-away', message);
  }
}
