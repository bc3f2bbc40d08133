/**
 * The state of a ring change, its phase, and how the operator's commands alter that state. Pure.
 */
import { Failure } from '#common';
import { alignedWith, countWaves, type Ring } from '#ring';
import type { ClusterMap } from '../cluster-map.ts';
import type { ChangeFile } from '../folder/change-file.ts';
import { base64, isActive, ringIn, withIdleDevices } from './change-steps.ts';
import { type Drain, noDrain } from './drained-devices.ts';
import type { ApprovedRing } from './failure-domains.ts';
import { noRefusals, type Refusals } from './refusals.ts';

/**
 * Only `change` is stored. After a restart, the actions that found the other fields are repeated.
 */
export interface ChangeState {
  readonly change: ChangeFile | undefined;
  /** The epoch of the last wave that all API nodes were seen to have adopted. */
  readonly confirmedEpoch: number;
  /** The epoch under which the old copies were last deleted. */
  readonly releasedEpoch: number;
  readonly refusals: Refusals;
  readonly drain: Drain;
  /** A wave has just left the map. `refusedBy` is empty if the wave was completed. */
  readonly lastWave: { readonly refusedBy: readonly number[] } | undefined;
}

/** Follows from what is stored, so every controller finds the same phase. */
export type Phase =
  | { readonly name: 'idle' }
  /** An undo has begun, and must first drop the change's last wave. */
  | { readonly name: 'abandoning' }
  /** A pause lets the wave finish. So does the end of a change that was cancelled. */
  | { readonly name: 'wave'; readonly next: Ring }
  | { readonly name: 'paused' }
  | { readonly name: 'between-waves'; readonly change: ChangeFile };

export interface PlannedChange {
  readonly target: ApprovedRing;
  readonly plannedBytes: number;
  readonly partitionsMax?: number;
  readonly followedDisks?: boolean;
}

export interface ChangeContext {
  readonly map: ClusterMap;
  /** Per wave, unless the change has its own number. */
  readonly partitionsMax: number;
  /** ISO 8601. */
  readonly now: string;
}

export const noObstacles = { refusals: noRefusals, drain: noDrain, lastWave: undefined };

export const firstState = (change: ChangeFile | undefined): ChangeState => ({
  change,
  confirmedEpoch: 0,
  releasedEpoch: 0,
  ...noObstacles,
});

export function phaseOf(change: ChangeFile | undefined, { next }: ClusterMap): Phase {
  if (change?.abandonsWave === true) return { name: 'abandoning' };
  if (next !== undefined) return { name: 'wave', next };
  if (!isActive(change)) return { name: 'idle' };
  return change.paused ? { name: 'paused' } : { name: 'between-waves', change };
}

/** The ring that the waves lead to: the target, or during an undo the initial ring. */
export const goalOf = (change: ChangeFile): Ring =>
  ringIn(change.state === 'running' ? change.target : change.from);

export function countWavesLeft(change: ChangeFile, context: ChangeContext): number {
  const { partitionsMax = context.partitionsMax } = change;
  const goal = goalOf(change);
  const ring = alignedWith(context.map.ring, goal);
  return countWaves(ring, alignedWith(goal, ring), { partitionsMax });
}

export function activeChange({ change }: ChangeState): ChangeFile {
  if (isActive(change)) return change;
  const message = 'No ring change is in progress. Start one with `pileus ring apply`';
  throw new Failure('missing', 'no-ring-change', message);
}

/** A new change, which takes the place of a running change. */
export function begun(
  state: ChangeState,
  { target, ...planned }: PlannedChange,
  context: ChangeContext,
): ChangeState {
  const { ring, next } = context.map;
  const from = alignedWith(next ?? ring, target);
  const { partitionsMax = context.partitionsMax } = planned;
  const waves = countWaves(from, alignedWith(target, from), { partitionsMax });
  const change: ChangeFile = {
    version: 1,
    state: 'running',
    paused: false,
    wavesDone: 0,
    movedBytes: 0,
    ...planned,
    from: base64(withIdleDevices(from, target)),
    target: base64(target),
    startedAt: context.now,
    waves: waves + (next === undefined ? 0 : 1),
  };
  return { ...state, ...noObstacles, change };
}

export const withPause = (state: ChangeState, paused: boolean): ChangeState => ({
  ...state,
  change: { ...activeChange(state), paused },
});

export function undoing(state: ChangeState, context: ChangeContext): ChangeState {
  const before = activeChange(state);
  const abandonsWave = before.state === 'running' || before.abandonsWave === true;
  const change = { ...before, state: 'undoing', paused: false, abandonsWave } as const;
  const waves = countWavesLeft(change, context);
  return { ...state, ...noObstacles, change: { ...change, waves, wavesDone: 0 } };
}

/** The change ends at the ring that it has reached. */
export function cancelled(state: ChangeState, { map, now }: ChangeContext): ChangeState {
  const { change } = state;
  if (change === undefined || (!isActive(change) && map.next === undefined)) return state;
  return { ...state, change: { ...change, state: 'undone', paused: false, endedAt: now } };
}
