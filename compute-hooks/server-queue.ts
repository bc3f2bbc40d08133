/**
 * The queue of requests for one server. Attaching and detaching have no task state that a client
 * could poll, so a request that meets such a change waits for it, as it does in Nova.
 */
import { isFailure, pollUntil } from '#common';
import type { ComputeCore } from './core.ts';
import { devicesState } from './operations.ts';
import { findServer } from './rows.ts';
import { taskState } from './status.ts';

/** Nobody waits for a device change that is older than this. The queue as a whole has no limit. */
const deviceChangeMsMax = 180_000;
/** A swap copies a whole volume, and so is unlikely to end while a client waits. */
const swapMsMax = 20_000;
const pollMs = 20;

/**
 * Runs `attempt` after the requests that came earlier, when no device change is running. The queue
 * only orders the requests of this process: the attempt's transaction must check the server itself.
 */
export function inTurn<T>(
  core: ComputeCore,
  serverId: string,
  attempt: () => Promise<T>,
): Promise<T> {
  const run = async () => {
    for (;;) {
      const isOverdue = await awaitDeviceChange(core, serverId);
      try {
        return await attempt();
      } catch (error) {
        // Another control plane may have started a device change first.
        if (isOverdue || !isDeviceChangeRunning(error)) throw error;
      }
    }
  };
  // The caller may be a step of a stack, whose slot the change ahead of it needs.
  return core.operations.parked(() => core.serverQueues.within(serverId, run));
}

const isDeviceChangeRunning = (error: unknown) =>
  isFailure(error) && error.code === 'wrong-state' && error.facts.state === devicesState;

/** Returns true if the change is overdue, and still running. */
async function awaitDeviceChange({ db, clock, operations }: ComputeCore, id: string) {
  const server = await findServer(db, id);
  if (server === undefined || server.operation_id === null || taskState(server) !== null)
    return false;
  const operation = await operations.find(server.operation_id);
  if (operation === undefined) return true;
  const ageMs = Math.max(0, (clock.latestUs() - operation.createdAtUs) / 1000);
  const msMax = server.operation_kind === 'server.swap-volume' ? swapMsMax : deviceChangeMsMax;
  const hasEnded = await pollUntil(
    { clock, everyMs: pollMs, limitMs: msMax - ageMs },
    async () => (await findServer(db, id))?.operation_id !== operation.id,
  );
  return hasEnded === undefined;
}
