/** What a look at a stack has decided; `record.ts` writes it. */

import type { ResourceRecord } from '../stack-resources/state.ts';
import type { StackRow } from '../tables.ts';

export interface Decision {
  /** New ones, and others with what has changed of them. */
  readonly things: readonly ResourceRecord[];
  /** Removed without anything being done to what they stand for. */
  readonly dropped: readonly ResourceRecord[];
  /** Nested stacks that are to delete their leftovers now. */
  readonly cleanups: readonly StackRow[];
  /** The revision can no longer be rolled back. */
  readonly commits: boolean;
  /** Everything is as the revision wants it. */
  readonly settled: boolean;
  /** Of a settled revision: whether a later cleanup has work left. Undefined if the revision does not change that. */
  readonly hasLeftovers?: boolean;
  readonly failure: string | undefined;
}

export const nothing: Decision = {
  things: [],
  dropped: [],
  cleanups: [],
  commits: false,
  settled: false,
  failure: undefined,
};
