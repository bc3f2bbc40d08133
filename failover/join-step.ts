/** The step of `pileus join` that waits until failover is armed. */
import { type Clock, Failure } from '#common';
import type { PendingItem } from './election/failover-mode.ts';

interface JoinStepParts {
  readonly clock: Clock;
  /** The joining member's own problems. */
  problems(): readonly string[];
  pending(): Promise<readonly PendingItem[]>;
}

/** `pileus join` fails when a problem lasts this long. */
const problemMsMax = 30_000;

/** The step returns what the join is waiting for, or undefined when it may finish. */
export function joinStep(parts: JoinStepParts): () => Promise<string | undefined> {
  let failingSinceMs: number | undefined;
  return async () => {
    const pending = await parts.pending();
    const problem =
      parts.problems()[0] ?? pending.find(({ cause }) => cause === 'migration-failed')?.text;
    const nowMs = parts.clock.monotonicMs();
    failingSinceMs = problem === undefined ? undefined : (failingSinceMs ?? nowMs);
    if (nowMs - (failingSinceMs ?? nowMs) > problemMsMax)
      throw new Failure(
        'conflict',
        'failover-not-armed',
        `This machine has joined, but failover is not ready; Pileus keeps trying. Cause: ${problem}`,
      );
    // A member that is down must not block the join of its replacement.
    return problem ?? pending.find(({ cause }) => cause !== 'replica-down')?.text;
  };
}
