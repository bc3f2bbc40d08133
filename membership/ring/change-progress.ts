/** What `ring status` shows of a ring change. Pure. */
import type { RingProgress } from '../call-types.ts';
import type { ClusterMap } from '../cluster-map.ts';
import { deviceName } from '../folder/device-name.ts';
import type { ChangeState } from './change-state.ts';
import { isActive } from './change-steps.ts';
import { noDrain } from './drained-devices.ts';
import { type Action, type Passes, refusingIn } from './next-action.ts';

interface Observed {
  readonly map: ClusterMap;
  readonly passes: Passes;
  readonly action: Action | undefined;
  /** The nodes that lack the map. */
  readonly waitsFor: readonly string[];
  readonly movedBytes: number;
  readonly lastError: string | undefined;
}

export function progressOf(state: ChangeState, observed: Observed): RingProgress {
  const { change, refusals } = state;
  const { map, passes, action, waitsFor } = observed;
  const isRunning = isActive(change) || map.next !== undefined;
  const { leaving, absent, full } = isRunning ? state.drain : noDrain;
  const stalled = isRunning && !map.next ? (refusals.stall?.devices ?? []) : [];
  const lackRoom = [...stalled, ...full.map(({ device }) => device)];
  const namesOf = (...ids: (readonly number[])[]) => [...new Set(ids.flat())].map(deviceName);
  const pass = awaitedPass(map, passes, action?.name === 'release' || leaving.length > 0);
  return {
    state: change?.paused === true ? 'paused' : (change?.state ?? 'none'),
    epoch: map.epoch,
    wave: change?.wavesDone ?? 0,
    waves: change?.waves ?? 0,
    ...passes.moves,
    moved_bytes: observed.movedBytes,
    planned_bytes: change?.plannedBytes ?? 0,
    started_at: change?.startedAt ?? null,
    ended_at: change?.endedAt ?? null,
    waits_for: [...waitsFor, ...namesOf(passes.movesWaitFor, leaving, absent, lackRoom)],
    full: namesOf(refusingIn(passes), lackRoom),
    ...(pass && { pass }),
    last_error: observed.lastError ?? null,
  };
}

/** In these passes no count of the change advances, so they must be named. */
function awaitedPass(
  { next }: ClusterMap,
  { moves, fragments }: Passes,
  isReleasing: boolean,
): RingProgress['pass'] {
  if (next === undefined) return isReleasing ? 'old-copies' : undefined;
  const isLast = moves.settled === moves.partitions && !fragments.settled;
  return isLast && fragments.codes.length > 0 ? 'fragments' : undefined;
}
