/**
 * Queries enough primaries to see every acknowledged fenced write. Such writes never go to
 * handoffs, so an unresponsive minority neither hides such a write nor delays the result.
 *
 * With a fence, a device's reply counts only after it has stored that fence. Otherwise it could
 * accept an older writer's delayed request after replying, and complete a quorum that the caller
 * has not seen.
 */
import type { DeviceService, Fence } from '#wire';
import type { Core } from '../core.ts';
import { shortestLimitMs } from '../gather.ts';
import { quorumFailure, type ReplicaFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import type { Deadline } from '../timer-wheel.ts';
import { absenceQuorum } from './blob-reader.ts';

export interface Lookup<T> {
  readonly hash: number;
  readonly fence: Fence | undefined;
  readonly ask: (device: DeviceService) => Promise<T>;
}

export function lookUpFenced<T>(core: Core, { hash, fence, ask }: Lookup<T>): Promise<T[]> {
  const primaries = core.primariesOf(hash);
  const needed = absenceQuorum(primaries);
  const answers: T[] = [];
  const failures: ReplicaFailure[] = [];
  const waiting = new Set(primaries);
  const queryFenced = async (device: DeviceService) => {
    if (fence !== undefined) await device.raiseFence(fence);
    return await ask(device);
  };
  return new Promise((resolve, reject) => {
    let grace: Deadline | undefined;
    const finish = () => {
      grace?.cancel();
      for (const replica of waiting) replica.overtaken();
      waiting.clear();
      resolve([...answers]);
    };
    const decide = (replica: Replica) => {
      if (!waiting.delete(replica)) return;
      if (answers.length + waiting.size < needed) reject(quorumFailure('blob', failures));
      if (answers.length < needed) return;
      if ([...waiting].every(({ suspect }) => suspect)) finish();
      // The remaining replies matter only if a disk has lost a write, which merits a short wait.
      else grace ??= core.wheel.add(shortestLimitMs(primaries, 'blob'), finish);
    };
    for (const replica of primaries)
      void replica
        .call('blob', 0, queryFenced)
        .then(
          (answer) => answers.push(answer),
          (error: unknown) => failures.push({ device: replica.device, error }),
        )
        .then(() => decide(replica));
  });
}
