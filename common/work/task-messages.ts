/** Messages between the pool and its threads. */
import type { MessagePort } from 'node:worker_threads';
import { type Facts, Failure, type FailureKind, isFailure } from '../failure.ts';
import type { BudgetLimits, Usage } from './budget.ts';

export interface Assignment {
  readonly module: string;
  readonly name: string;
  readonly input: unknown;
  readonly limits: BudgetLimits;
  readonly used: Usage;
  readonly hostNames: readonly string[];
  readonly port: MessagePort;
}

/** Structured cloning keeps an error's message and stack, but not a `Failure`'s fields. */
export type Outcome =
  | { readonly value: unknown }
  | { readonly error: unknown }
  | {
      readonly failure: {
        kind: FailureKind;
        code: string;
        sentence: string;
        facts: Facts;
        worded: boolean;
      };
    };

export interface Report {
  readonly outcome: Outcome;
  /** The resources that this task alone has used. */
  readonly used: Usage;
  readonly heldBytes: number;
}

/** Either the task's module has loaded, at this CPU time, or the task calls its host. */
export type ThreadMessage =
  | { readonly startedMs: number }
  | { readonly id: number; readonly name: string; readonly values: unknown[] };

export interface HostReply {
  readonly id: number;
  readonly outcome: Outcome;
}

export async function outcomeOf(work: () => unknown): Promise<Outcome> {
  try {
    return { value: await work() };
  } catch (error) {
    if (!isFailure(error)) return { error };
    const { kind, code, sentence, facts, message } = error;
    return { failure: { kind, code, sentence, facts, worded: message === sentence } };
  }
}

export function unwrap(outcome: Outcome): unknown {
  if ('value' in outcome) return outcome.value;
  if ('error' in outcome) throw outcome.error;
  const { kind, code, sentence, facts, worded } = outcome.failure;
  throw new Failure(kind, code, sentence, { facts, worded });
}

/** The heap, garbage included, and the buffers outside it. */
export const heldBytesOf = (heap: { used_heap_size: number; external_memory: number }): number =>
  heap.used_heap_size + heap.external_memory;
