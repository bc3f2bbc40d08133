/** Tasks for the tests of the pools: well-behaved ones, and ones that ignore their budget. */
import { getPriority } from 'node:os';
import { threadId } from 'node:worker_threads';
import type { TaskContext } from '../work/task.ts';

export interface Source {
  read(key: string): Promise<number>;
}

export async function sum(keys: readonly string[], { budget, host }: TaskContext<Source>) {
  budget.charge(keys.length, 8 * keys.length);
  const values = await Promise.all(keys.map((key) => host.read(key)));
  return values.reduce((all, one) => all + one, 0);
}

export const threadDetails = () => ({ threadId, priority: getPriority() });

export function spin(): never {
  for (;;) /^(a+)+$/.test(`${'a'.repeat(64)}b`);
}

export function hoard(kind: 'heap' | 'buffers'): never {
  const held: unknown[] = [];
  for (;;) held.push(kind === 'heap' ? new Array(10_000).fill(0.5) : Buffer.alloc(80_000, 1));
}
