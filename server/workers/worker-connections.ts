/** The main thread accepts every connection, and passes it to a serving worker. */

import type { Address, ThreadCalls } from '#common';
import { ConnectionBalance, chooseWorker } from '#common/threads/connection-balance';
import type { WorkerShare } from '../process/context.ts';
import type { ConnectionKind, SharedCounters, Threads } from '../process/machine.ts';
import { type ThreadLoad, watchUtilization } from './event-loop.ts';
import { callsOf, type WorkerCalls } from './worker-calls.ts';

const busyShare = 0.2;

/** To be called in the worker's own thread. */
export function workerShare(
  threads: ThreadCalls,
  counters: SharedCounters,
  load: ThreadLoad,
): WorkerShare {
  const balanceOf = (kind: ConnectionKind) =>
    new ConnectionBalance({
      counts: counters[kind],
      weights: counters.weights,
      self: threads.self,
      clock: load.clock,
      wasBusy: watchEventLoop(load),
    });
  return {
    threads,
    counters,
    balances: { http: balanceOf('http'), devices: balanceOf('devices') },
  };
}

export function spreadConnections(
  { threads, counters, balances, divert }: WorkerShare & Pick<Threads, 'divert'>,
  address: Address,
  kind: ConnectionKind,
): () => void {
  let turn = 0;
  return divert(address, (detach) => {
    if (counters.weights[1] === 0) return false;
    const worker = chooseWorker(counters[kind], counters.weights, turn++);
    if (worker === 0) {
      balances[kind].look();
      return false;
    }
    const fd = detach();
    if (fd === undefined) Atomics.sub(counters[kind].active, worker, 1);
    else void callsOf<WorkerCalls>(threads, worker).accept(address, kind, fd);
    return fd !== undefined;
  });
}

function watchEventLoop(load: ThreadLoad): () => boolean {
  const utilization = watchUtilization(load);
  return () => utilization() > busyShare;
}
