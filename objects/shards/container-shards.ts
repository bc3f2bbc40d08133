/** The sharding interface for operators and background workers. */

import { type BackgroundWork, sumOf, type ThreadCalls } from '#common';
import type { Tables } from '#quorum';
import type { Container } from '../containers/container-service.ts';
import { decodeContainer, encodeContainer, isDeleting } from '../rows/container-row.ts';
import { containerRef } from '../rows/tables.ts';
import { fullDevices } from './running-moves.ts';
import { layoutOf, type ShardMap, type ShardRow } from './shard-map.ts';
import type { ShardMaps } from './shard-maps.ts';
import { type MoverParts, ShardMover } from './shard-mover.ts';
import { ShardPlanner, type ShardPlannerParts } from './shard-planner.ts';

export interface ShardState {
  readonly account: string;
  readonly container: string;
  readonly shards: number;
  /** Present while the container is being resharded. */
  readonly moving?: {
    readonly shards: number;
    /** `prepare` lasts until no process uses the earlier map. Then the rows move. */
    readonly step: 'prepare' | 'move';
    readonly rowsMoved: number;
    /** Known only for moves that this process runs. */
    readonly pausedBecause?: string;
  };
}

export interface ContainerShards {
  show(container: Container): Promise<ShardState>;
  /** Requests resharding, which `work` carries out in any process. */
  spread(container: Container, shards: number): Promise<ShardState>;
  /** Containers whose rows are being moved. */
  moving(): Promise<readonly ShardState[]>;
  /** Local counters; reads no rows. */
  progress(): { readonly containersMoving: number; readonly rowsMoved: number };
  /** Follows a step of `work`. Adapts its pace to the clients, and says whether to rest. */
  yieldsToClients(): Promise<boolean>;
  readonly work: BackgroundWork;
  /** For a worker that does not run `work`: requests resharding, but moves no rows. */
  readonly watch: BackgroundWork;
}

export interface ContainerShardsParts
  extends Omit<MoverParts, 'mark'>,
    Omit<ShardPlannerParts, 'mover' | 'workers'> {
  readonly maps: ShardMaps;
  readonly threads: ThreadCalls;
}

/** In a short step all clients may be waiting, so that none begins a request. */
const clientsGoneMs = 2_000;

export function createContainerShards(
  parts: ContainerShardsParts,
): ContainerShards & Pick<ShardPlanner, 'noteWrite' | 'noteRequest'> {
  const { tables, maps, threads } = parts;
  let requests = 0;
  let servedMs = Number.NEGATIVE_INFINITY;
  threads.offer('take requests', () => {
    const taken = requests;
    requests = 0;
    return taken;
  });
  const mover = new ShardMover({ ...parts, mark: (row) => markSpread(tables, row) });
  const planner = new ShardPlanner({ ...parts, mover, workers: threads });
  const stateOf = (row: ShardRow) => shardState(row, planner.moves.isPaused(row.id));
  return {
    show: async (container) => stateOf(await planner.find(container)),
    spread: async (container, shards) => {
      const slices = shards > 1 ? threads.count : 1;
      if (threads.slices < slices) await threads.call(0, 'prepare slices', [slices]);
      return stateOf(await planner.want(container, layoutOf(shards, slices)));
    },
    moving: async () => {
      const states: ShardState[] = [];
      for await (const row of planner.all()) {
        const state = stateOf(row);
        if (state.moving !== undefined) states.push(state);
      }
      return states;
    },
    progress: () => ({ containersMoving: planner.moves.count, rowsMoved: mover.rowsMoved }),
    yieldsToClients: async () => {
      const served = sumOf(await threads.callAll<number>('take requests', []));
      const nowMs = parts.clock.monotonicMs();
      if (served > 0) servedMs = nowMs;
      if (served > 0 || nowMs - servedMs > clientsGoneMs) mover.noteRequests(served);
      return served > 0 && !mover.isPreparing;
    },
    work: {
      name: 'container-shards',
      job: 'resharding',
      progress: () => planner.moves.progress(),
      step: (signal) => planner.step(signal, (id) => maps.containerOf(id)),
      get lastError() {
        return planner.lastError;
      },
    },
    watch: {
      name: 'container-load',
      step: async () => {
        await planner.watch((id) => maps.containerOf(id));
        return 'idle';
      },
    },
    noteRequest: (id, map) => {
      requests += 1;
      planner.noteRequest(id, map);
    },
    noteWrite: (id) => planner.noteWrite(id),
  };
}

function shardState({ account, name, map }: ShardRow, isPaused: boolean): ShardState {
  const move = movingOf(map);
  const moving = move && isPaused ? { ...move, pausedBecause: fullDevices } : move;
  const shards = map.now.count;
  return { account, container: name, shards, ...(moving === undefined ? {} : { moving }) };
}

function movingOf({ move, wanted }: ShardMap): ShardState['moving'] {
  if (move === undefined)
    return wanted === undefined ? undefined : { shards: wanted, step: 'prepare', rowsMoved: 0 };
  const step = move.step === 'carry' ? 'move' : 'prepare';
  return { shards: move.to.count, step, rowsMoved: move.rowsMoved };
}

/** Marks the container's row as sharded, so that all processes consult the shard map. */
async function markSpread(tables: Tables, { id, account, name }: ShardRow): Promise<boolean> {
  let isThere = false;
  await tables.update(containerRef(account, name), (present) => {
    isThere = false;
    if (present === undefined) return 'keep';
    const container = decodeContainer(account, present);
    if (container.id !== id) return 'keep';
    isThere = true;
    return container.shards === 0
      ? 'keep'
      : encodeContainer({ ...container, shards: 0 }, isDeleting(present));
  });
  return isThere;
}
