/**
 * A crash test for workflows: the process dies at each crash point, and the next one must finish
 * the operation. Crashes are simulated for speed; `kill-nine.test.ts` checks real ones.
 */
import { Failure } from '#common';
import type { Operation, Operations } from '../index.ts';

export interface CrashTestSubject {
  readonly operations: Operations;
  close(): Promise<void>;
}

export interface CrashTestFixture {
  /** Must always use the same owner, and pass `reached` to the operations. */
  open(reached: (point: string) => void): Promise<CrashTestSubject>;
  start(operations: Operations): Promise<string>;
  /** Asserts the final state, wherever the crash happened. */
  check(operation: Operation, diedAt: string): Promise<void>;
  remove(): Promise<void>;
}

export interface CrashTestResult {
  readonly points: readonly string[];
}

/** Runs once without a crash to collect the points, then once for each of them. */
export async function crashTestWorkflow(
  world: () => Promise<CrashTestFixture>,
): Promise<CrashTestResult> {
  const points = await inWorld(world, async (fresh) => {
    const seen = new Set<string>();
    const subject = await fresh.open((point) => seen.add(point));
    const id = await fresh.start(subject.operations);
    const ended = await subject.operations.outcome(id);
    await subject.close();
    await fresh.check(ended, 'nowhere');
    return [...seen];
  });
  for (const point of points) await inWorld(world, (fresh) => dieAt(fresh, point));
  return { points };
}

async function dieAt(world: CrashTestFixture, point: string): Promise<void> {
  let died: () => void = () => {};
  const dead = new Promise<void>((resolve) => {
    died = resolve;
  });
  let alive = true;
  const doomed = await world.open((here) => {
    if (alive && here !== point) return;
    alive = false;
    died();
    // As after a lost lease, no runner of this process writes anything more.
    throw new Failure('closed', 'lease-lost', 'The process has died, as the exam wants it');
  });
  const id = await world.start(doomed.operations);
  await dead;
  await doomed.close();
  const next = await world.open(() => {});
  const ended = await next.operations.outcome(id);
  await next.close();
  await world.check(ended, point);
}

async function inWorld<T>(
  world: () => Promise<CrashTestFixture>,
  work: (fresh: CrashTestFixture) => Promise<T>,
): Promise<T> {
  const fresh = await world();
  try {
    return await work(fresh);
  } finally {
    await fresh.remove();
  }
}
