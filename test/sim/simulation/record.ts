/** Records a client's request and its outcome for the linearizability check. */
import { isFailure, type VirtualClock } from '#common';
import type { Operation, Value } from '../../storm/linearizability.ts';

export interface Recorded {
  readonly history: Operation[];
  /** Incremented whenever a request starts or ends. */
  changes: number;
  inFlight: number;
}

export interface RecordedSteps<T> {
  readonly run: () => Promise<T | 'died'>;
  /** The request's effect on the model, given its reply. */
  readonly apply: (answer: T) => Operation['apply'];
  /** Its possible effect if the outcome is unknown. */
  readonly maybe?: Operation['apply'];
  readonly say?: (answer: T) => string;
}

export async function record<T>(
  time: VirtualClock,
  register: Recorded,
  what: string,
  steps: RecordedSteps<T>,
  onDoubt: () => void,
): Promise<T | undefined> {
  const startMs = time.monotonicMs();
  register.inFlight += 1;
  register.changes += 1;
  const unknown = () => {
    if (steps.maybe === undefined) return undefined;
    const told = `${what}?`;
    const endMs = Number.POSITIVE_INFINITY;
    onDoubt();
    register.history.push({ startMs, endMs, mayVanish: true, told, apply: steps.maybe });
    return undefined;
  };
  try {
    const answer = await steps.run();
    if (answer === 'died') return unknown();
    const told = `${what} ${steps.say?.(answer) ?? ''}`;
    const apply = steps.apply(answer);
    register.history.push({ startMs, endMs: time.monotonicMs(), mayVanish: false, told, apply });
    return answer;
  } catch (error) {
    const isExpected = (['unreachable', 'conflict', 'busy', 'closed', 'denied'] as const).some(
      (kind) => isFailure(error, kind),
    );
    if (!isExpected) throw error;
    return unknown();
  } finally {
    register.inFlight -= 1;
    register.changes += 1;
  }
}

/** The state after a sequential history. Undefined if requests overlapped. */
export function outcomeOf({
  settled,
  history,
}: Recorded & { readonly settled: Value }): ReadonlySet<Value> | undefined {
  let state: Value = settled;
  let endMs = 0;
  const ordered = [...history].sort((a, b) => a.startMs - b.startMs);
  for (const one of ordered) {
    if (one.startMs < endMs) return undefined;
    const outcome = one.apply(state);
    if (outcome === 'impossible') return undefined;
    state = outcome.next;
    endMs = one.endMs;
  }
  return new Set([state]);
}
