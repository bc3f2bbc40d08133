/** A model of the devices and the replicator: which device has a copy of which partition. */
import { Failure } from '#common';
import type { ClusterMap } from '#membership/cluster-map';
import type { Replicator, ReplicatorStatus } from '#replicator';
import type { Ring } from '#ring';
import type { NodeClient } from '#wire';

const partitionBytes = 64 * 1024 ** 2;

export const ownersOf = (ring: Ring): number[][] =>
  Array.from({ length: ring.partitionCount }, (_, at) => ring.primaries(at).map(({ id }) => id));

export class Copies {
  /** The IDs of the devices that have each partition. */
  private holders: number[][];

  constructor(ring: Ring) {
    this.holders = ownersOf(ring);
  }

  isComplete(ring: Ring): boolean {
    return this.ownersIn(ring).every((ids, at) =>
      ids.every((id) => this.holders[at]?.includes(id)),
    );
  }

  /** Deletes the copies on devices that are no longer owners. */
  prune({ ring, next = ring }: ClusterMap): void {
    const [now, then] = [this.ownersIn(ring), this.ownersIn(next)];
    this.holders = this.holders.map((ids, at) =>
      ids.filter((id) => now[at]?.includes(id) || then[at]?.includes(id)),
    );
  }

  /** Each request for its status copies what can be copied, and reports the state before that. */
  replicator(mapOf: () => ClusterMap, isReachable: (device: number) => boolean): SimReplicator {
    return {
      status: () => {
        const partitions = this.copy(mapOf(), isReachable);
        const status: ModelledStatus = {
          moves: { settled: 0, partitions },
          movesWaitFor: [],
          full: [],
          movedBytes: 0,
          catchingUp: [],
          fragments: { settled: true, codes: [] },
        };
        return status as ReplicatorStatus;
      },
      measure: async ({ partitions }) => new Map(partitions.map((one) => [one, partitionBytes])),
      holds: async (device) => this.holders.some((ids) => ids.includes(device)),
      follow: async () => {},
      learnCodes: async () => undefined,
      bringFences: async () => {},
      primariesOfHeld: async () => [],
      releaseMoved: async () => {},
    };
  }

  /** By the partitions of the largest ring so far. The halves of a partition have its copies. */
  private ownersIn(ring: Ring): number[][] {
    const halves = (all: number[][]) => all.flatMap((ids) => [[...ids], [...ids]]);
    let owners = ownersOf(ring);
    while (this.holders.length < owners.length) this.holders = halves(this.holders);
    while (owners.length < this.holders.length) owners = halves(owners);
    return owners;
  }

  /** Returns the number of copies that were missing. */
  private copy({ next }: ClusterMap, isReachable: (device: number) => boolean): number {
    let missing = 0;
    for (const [at, owners] of (next === undefined ? [] : this.ownersIn(next)).entries()) {
      const holders = this.holders[at] ?? [];
      const added = owners.filter((id) => !holders.includes(id));
      missing += added.length;
      if (holders.some(isReachable)) holders.push(...added.filter(isReachable));
    }
    return missing;
  }
}

type SimReplicator = Pick<
  Replicator,
  | 'status'
  | 'measure'
  | 'holds'
  | 'follow'
  | 'bringFences'
  | 'learnCodes'
  | 'primariesOfHeld'
  | 'releaseMoved'
>;

/** The fields that membership reads. */
type ModelledStatus = Pick<
  ReplicatorStatus,
  'moves' | 'movesWaitFor' | 'movedBytes' | 'catchingUp' | 'full'
> & {
  readonly fragments: Pick<ReplicatorStatus['fragments'], 'settled' | 'codes'>;
};

/** A storage node whose devices only report their status. */
export function nodeClient(isReachable: () => boolean): NodeClient {
  const status = async () => {
    if (isReachable()) return { state: 'ok', usedBytes: partitionBytes, freeBytes: 2 ** 40 };
    throw new Failure('unreachable', 'node-unreachable', 'no answer');
  };
  const client = {
    get connected() {
      return isReachable();
    },
    device: () => ({ status }),
    announce: async () => {},
    close: async () => {},
  };
  return client as unknown as NodeClient;
}
