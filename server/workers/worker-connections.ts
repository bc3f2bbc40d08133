/** Every serving worker accepts connections, and passes on those beyond its share. */

import { type Address, renderAddress, type ThreadCalls } from '#common';
import { ConnectionBalance } from '#common/threads/connection-balance';
import type {
  DivertedListener,
  HandoverNet,
  SharedListener,
  TakeConnection,
} from '#common/threads/socket-handover';
import type { WorkerShare } from '../process/context.ts';
import type { ConnectionKind, SharedCounters, Threads } from '../process/machine.ts';

import { type ThreadLoad, watchUtilization } from './event-loop.ts';
import { callsOf, offerCalls, type WorkerCalls } from './worker-calls.ts';
import type { WorkerPool } from './worker-pool.ts';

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

/** The main thread's side. */
export class SharedListeners {
  private readonly share: WorkerShare;
  private readonly pool: Pick<WorkerPool, 'addRole' | 'each'>;
  private readonly group: Pick<Threads, 'divert'>;
  private readonly listeners = new Map<string, DivertedListener>();
  private following: Promise<unknown> | undefined;

  constructor(share: WorkerShare, pool: SharedListeners['pool'], group: SharedListeners['group']) {
    this.share = share;
    this.pool = pool;
    this.group = group;
    offerCalls<Pick<WorkerCalls, 'accept'>>(share.threads, {
      accept: async (address, kind, fd) => {
        share.balances[kind].look();
        this.listeners.get(renderAddress(address))?.accept(fd);
      },
    });
  }

  async spread(address: Address, kind: ConnectionKind): Promise<() => Promise<void>> {
    const listener = this.group.divert(address, passOn(this.share, address, kind));
    // It stays in the map after its end, to close the connections that are still on their way.
    this.listeners.set(renderAddress(address), listener);
    const leave = await this.pool.addRole<WorkerCalls>({
      join: async (worker) => {
        // Without a copy, the worker still serves the connections that the others pass to it.
        const fd = listener.copy();
        if (fd !== undefined) await worker.shareListener(address, kind, fd);
      },
      // Until then, another worker may still pass it a connection.
      mayLeave: async () => this.following === undefined,
      leave: (worker) => worker.closeSharedListener(address),
    });
    return () => {
      listener.close();
      return leave();
    };
  }

  followWeights(): void {
    const following = this.pool
      .each((worker: WorkerCalls) => worker.followWeights())
      .finally(() => {
        if (this.following === following) this.following = undefined;
      });
    this.following = following;
  }
}

/** The side of each other worker. */
export function connectionCalls(
  share: WorkerShare,
  net: Pick<HandoverNet, 'accept' | 'share'>,
): Pick<WorkerCalls, 'accept' | 'shareListener' | 'closeSharedListener' | 'followWeights'> {
  const listeners = new Map<string, SharedListener>();
  const followWeights = async () => {
    for (const one of listeners.values()) one.setAccepting(!share.balances.http.isDraining);
  };
  return {
    accept: async (address, kind, fd) => {
      share.balances[kind].look();
      net.accept(address, fd);
    },
    shareListener: (address, kind, fd) => {
      listeners.set(renderAddress(address), net.share(address, fd, passOn(share, address, kind)));
      return followWeights();
    },
    closeSharedListener: async (address) => {
      listeners.get(renderAddress(address))?.close();
      listeners.delete(renderAddress(address));
    },
    followWeights,
  };
}

function passOn(
  { threads, counters, balances }: WorkerShare,
  address: Address,
  kind: ConnectionKind,
): TakeConnection {
  return (detach) => {
    if (threads.self === 0 && counters.weights[1] === 0) return false;
    const worker = balances[kind].choose();
    if (worker === threads.self) return false;
    const fd = detach();
    if (fd === undefined) Atomics.sub(counters[kind].active, worker, 1);
    else void callsOf<WorkerCalls>(threads, worker).accept(address, kind, fd);
    return fd !== undefined;
  };
}

function watchEventLoop(load: ThreadLoad): () => boolean {
  const utilization = watchUtilization(load);
  return () => utilization() > busyShare;
}
