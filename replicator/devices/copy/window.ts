/** Runs tasks concurrently: `run` waits for a free slot, not for the task. */
import type { Gate } from '#common';

export interface TaskWindow {
  run(work: () => Promise<void>, weight?: number): Promise<void>;
}

/** Waits for `feed` and all its tasks, then throws the first failure. Windows may share a gate. */
export async function inWindow(
  slots: Gate,
  feed: (window: TaskWindow) => Promise<void>,
): Promise<void> {
  const running = new Set<Promise<void>>();
  let failure: { readonly error: unknown } | undefined;
  const fail = (error: unknown) => {
    failure ??= { error };
  };
  const run: TaskWindow['run'] = async (work, weight = 1) => {
    await slots.enter(weight);
    const done: Promise<void> = work()
      .catch(fail)
      .finally(() => {
        slots.leave(weight);
        running.delete(done);
      });
    running.add(done);
  };
  await feed({ run }).catch(fail);
  await Promise.all(running);
  if (failure !== undefined) throw failure.error;
}
