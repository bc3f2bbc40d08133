/**
 * The state machine of a ring change: which action is due, and which state follows it. Pure.
 *
 *  1. The ring gets the partitions and fragment tables of the target, which moves nothing.
 *  2. A wave begins: the map has both rings, and moving partitions have the owners of both.
 *  3. The replicator fills the new owners. When all partitions and fragments of the wave have
 *     settled, the replicator copies the fences. If an owner has no room, see `refusals.ts`.
 *  4. The wave ends: only the next ring is in force. Old copies are removed in the background, or
 *     before the next wave if a disk is nearly full.
 *  5. The target replaces the ring once old copies are released and drained devices are empty.
 *     Their disks can then be pulled, and the next plan finds no data already in place.
 *
 * A pause lets the running wave finish. An undo abandons the wave, and returns to the initial ring
 * in waves. Each step is stored before it is taken, so the change continues after a crash.
 */
import type { Replicator } from '#replicator';
import { alignedWith, nextWave, Ring } from '#ring';
import type { ChangeFile } from '../folder/change-file.ts';
import { removedDevices } from '../removed-devices.ts';
import {
  activeChange,
  type ChangeContext,
  type ChangeState,
  countWavesLeft,
  goalOf,
  noObstacles,
  phaseOf,
} from './change-state.ts';
import { base64, isActive } from './change-steps.ts';
import { type Drain, noDrain } from './drained-devices.ts';
import type { DeviceDisks } from './hardware.ts';
import { isStalled, withRefusal } from './refusals.ts';
import { type ChangeRings, divert, isTight, roomOf } from './space.ts';

export type Passes = Pick<
  ReturnType<Replicator['status']>,
  'moves' | 'fragments' | 'movesWaitFor' | 'full'
>;

/** What the devices have answered, under the present change and ring. */
export interface Survey {
  readonly disks: DeviceDisks;
  /** The devices that leave the ring and are down. */
  readonly dead: readonly number[];
  readonly drain?: Drain;
}

export interface Situation extends ChangeContext {
  readonly passes: Passes;
  readonly survey: Survey | undefined;
  /** On the monotonic clock. */
  readonly nowMs: number;
}

/** Questions only read, so the state machine asks each where it needs the answer. */
export type Question =
  | { readonly name: 'survey-disks'; readonly goal?: Ring }
  | { readonly name: 'survey-drain'; readonly survey: Survey };

export type Action =
  | { readonly name: 'wait' }
  | { readonly name: 'note'; readonly findings: Partial<ChangeState> }
  | { readonly name: 'await-drain'; readonly drain: Drain }
  | { readonly name: 'align'; readonly goal: Ring }
  | { readonly name: 'begin-wave'; readonly next: Ring }
  | { readonly name: 'confirm-wave'; readonly epoch: number }
  | { readonly name: 'end-wave'; readonly next: Ring }
  /** The wave is abandoned for an undo if no device has refused the wave. */
  | { readonly name: 'abandon-wave'; readonly refusedBy: readonly number[] }
  | { readonly name: 'release'; readonly epoch: number }
  | { readonly name: 'finish'; readonly ring: Ring };

const wait = { name: 'wait' } as const;
const note = (findings: Partial<ChangeState>) => ({ name: 'note', findings }) as const;

export function nextAction(state: ChangeState, situation: Situation): Action | Question {
  const phase = phaseOf(state.change, situation.map);
  if (phase.name === 'wave') return duringWave(state, phase.next, situation);
  if (phase.name === 'abandoning')
    return situation.map.next === undefined
      ? note({ change: { ...(state.change as ChangeFile), abandonsWave: false } })
      : { name: 'abandon-wave', refusedBy: [] };
  if (phase.name === 'idle') return wait;
  if (state.lastWave !== undefined) return afterWave(state, state.lastWave.refusedBy, situation);
  return phase.name === 'paused' ? wait : betweenWaves(state, phase.change, situation);
}

/** The devices that have no room for the running wave. */
export const refusingIn = ({ movesWaitFor, full }: Passes): number[] =>
  movesWaitFor.filter((id) => full.includes(id));

function duringWave(state: ChangeState, next: Ring, { map, passes }: Situation): Action {
  const { epoch, nodes } = map;
  // Earlier comparisons do not count: an API node may have used the old ring after them.
  if (nodes.length > 0 && state.confirmedEpoch !== epoch) return { name: 'confirm-wave', epoch };
  const { moves, fragments } = passes;
  if (moves.settled >= moves.partitions && fragments.settled) return { name: 'end-wave', next };
  const refusedBy = refusingIn(passes);
  if (refusedBy.length === 0 || !isActive(state.change)) return wait;
  return { name: 'abandon-wave', refusedBy };
}

function afterWave(
  state: ChangeState,
  refusedBy: readonly number[],
  { map, survey, nowMs }: Situation,
): Action | Question {
  if (survey === undefined) return { name: 'survey-disks' };
  const [{ disks }, { ring: current, epoch }] = [survey, map];
  if (refusedBy.length === 0)
    return isTight(disks) ? { name: 'release', epoch } : note({ lastWave: undefined });
  const change = activeChange(state);
  const rings =
    change.state === 'running'
      ? { current, target: alignedWith(goalOf(change), current), disks }
      : undefined;
  const { refusals, target } = withRefusal(state.refusals, { devices: refusedBy, rings, nowMs });
  const retargeted = target && { change: { ...change, target: base64(target) } };
  return note({ refusals, lastWave: undefined, ...retargeted });
}

function betweenWaves(
  state: ChangeState,
  change: ChangeFile,
  situation: Situation,
): Action | Question {
  const { map, survey, nowMs } = situation;
  const { ring, epoch } = map;
  const goal = alignedWith(goalOf(change), ring);
  // A wave towards a removed device would never end. The change is about to be redirected.
  if (removedDevices(map).some((id) => goal.devices[id] !== undefined)) return wait;
  if (alignedWith(ring, goal) !== ring) return { name: 'align', goal };
  if (survey === undefined) return { name: 'survey-disks', goal };
  const { disks, dead, drain } = survey;
  if (isStalled(state.refusals, disks, nowMs)) return wait;
  const { partitionsMax = situation.partitionsMax } = change;
  const space = roomOf(disks, state.refusals.devices);
  const next = nextWave(ring, goal, { partitionsMax, dead, space });
  if (next !== undefined) return { name: 'begin-wave', next };
  // The next wave would interrupt the passes that delete old copies.
  if (state.releasedEpoch !== epoch) return { name: 'release', epoch };
  if (drain === undefined) return { name: 'survey-drain', survey };
  return onceDrained(state, drain, { current: ring, target: goal, disks });
}

/** A full primary that keeps data on a drained device gives up that partition. */
function onceDrained(state: ChangeState, drain: Drain, rings: ChangeRings): Action {
  // The version increases, also after an undo.
  const version = (rings.current.version ?? 0) + 1;
  if (drain.leaving.length === 0)
    return { name: 'finish', ring: new Ring({ ...rings.target, version }) };
  const [change, refusing] = [activeChange(state), state.refusals.devices];
  const target = change.state === 'running' ? divert(rings, drain.full, { refusing }) : undefined;
  if (target === undefined) return { name: 'await-drain', drain };
  return note({ drain: noDrain, change: { ...change, target: base64(target) } });
}

/**
 * The state after an action that has taken time. `state` and `context` are from the end of the
 * action, so a command that came meanwhile keeps its effect.
 */
export function stateAfter(
  action: Action,
  state: ChangeState,
  context: ChangeContext,
): ChangeState {
  const { change } = state;
  switch (action.name) {
    case 'confirm-wave':
      return { ...state, confirmedEpoch: action.epoch };
    case 'end-wave': {
      if (!isActive(change) || change.abandonsWave === true) return { ...state, ...noObstacles };
      const wavesDone = change.wavesDone + 1;
      // A wave is smaller than planned if it lacks room, and larger if it relieves full devices.
      const counted = { ...change, wavesDone, waves: wavesDone + countWavesLeft(change, context) };
      return { ...state, ...noObstacles, change: counted, lastWave: { refusedBy: [] } };
    }
    case 'abandon-wave':
      if (change?.abandonsWave === true)
        return { ...state, change: { ...change, abandonsWave: false } };
      return { ...state, lastWave: { refusedBy: action.refusedBy } };
    case 'release':
      return { ...state, releasedEpoch: action.epoch };
    case 'finish': {
      const ended = activeChange(state);
      const outcome = ended.state === 'running' ? 'done' : 'undone';
      return { ...state, change: { ...ended, state: outcome, endedAt: context.now } };
    }
    default:
      return state;
  }
}

/** The state in which an action begins. Nothing can come between the decision and this state. */
export function stateBefore(action: Action, state: ChangeState): ChangeState {
  switch (action.name) {
    case 'note':
      return { ...state, ...action.findings };
    case 'await-drain':
      return { ...state, drain: action.drain };
    case 'release':
      return { ...state, lastWave: undefined };
    case 'finish':
      return { ...state, drain: noDrain };
    default:
      return state;
  }
}
