/** The result of one convergence pass, which `record.ts` writes. */

import type { ResourceRecord } from '../resource-runtime/resource-record.ts';
import type { StackView } from '../stack-model/view.ts';
import type { ResourceRow, StackRow } from '../tables.ts';

export interface Decision {
  readonly records: readonly ResourceRecord[];
  /** Rows to delete without touching their physical resources. */
  readonly dropped: readonly ResourceRecord[];
  /** Nested stacks that are to delete their leftovers now. */
  readonly cleanups: readonly StackRow[];
  /** The revision can no longer be rolled back. */
  readonly commits: boolean;
  readonly settled: boolean;
  /** For a settled revision: whether a later cleanup has work. Undefined means unchanged. */
  readonly hasLeftovers?: boolean;
  readonly failure: string | undefined;
}

export const emptyDecision: Decision = {
  records: [],
  dropped: [],
  cleanups: [],
  commits: false,
  settled: false,
  failure: undefined,
};

/** The columns of a resource whose action starts now. */
export const actionStart = ({ stack, core }: StackView, action: string): Partial<ResourceRow> => ({
  action,
  status: 'IN_PROGRESS',
  reason: 'state changed',
  revision: stack.wanted,
  begun_at_us: core.nowUs(),
});
