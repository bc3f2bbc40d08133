/**
 * Moves the cluster from one ring to another while it serves clients. This driver holds the state,
 * takes the operator's commands, and runs the actions that `next-action.ts` decides.
 */

import { Failure, KeyedLocks, type Logger, type WorkObservers } from '#common';
import type { Ring, RingDevice } from '#ring';
import type { RingProgress } from '../call-types.ts';
import type { ClusterNode } from '../cluster-map.ts';
import type { ChangeFile, RingChangeStore } from '../folder/change-file.ts';
import { removedDevices } from '../removed-devices.ts';
import { answer, type EffectParts, perform } from './change-effects.ts';
import { assertSafe } from './change-invariants.ts';
import { ChangeLoop } from './change-loop.ts';
import { progressOf } from './change-progress.ts';
import {
  activeChange,
  begun,
  type ChangeContext,
  type ChangeState,
  cancelled,
  firstState,
  type PlannedChange,
  undoing,
  withPause,
} from './change-state.ts';
import {
  hasDroppedDevice,
  isActive,
  originAfterLoss,
  ringIn,
  withAdditions,
  withBothRings,
} from './change-steps.ts';
import type { ApprovedRing } from './failure-domains.ts';
import { withDevices } from './new-devices.ts';
import { type Action, nextAction, type Survey, stateAfter, stateBefore } from './next-action.ts';

export interface RingChangeParts extends EffectParts {
  readonly store: RingChangeStore;
  readonly partitionsMax: number;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

type ChangeOptions = Omit<PlannedChange, 'target' | 'plannedBytes'>;

export const ringChangeRunning = (code = 'ring-change-running'): Failure =>
  new Failure(
    'conflict',
    code,
    'A ring change is in progress. Wait until pileus ring status shows that it has finished',
  );

export class RingChange {
  private readonly parts: RingChangeParts;
  private readonly loop: ChangeLoop;
  private readonly locks = new KeyedLocks();
  private state: ChangeState;
  /** The action that is being carried out. */
  private action: Action | undefined;
  /** The replicator's counter at the last update of the change's `movedBytes`. */
  private countedBytes: number;

  constructor(parts: RingChangeParts) {
    this.parts = parts;
    this.state = firstState(parts.store.load());
    this.countedBytes = parts.replicator.status().movedBytes;
    this.loop = new ChangeLoop({
      membership: parts.membership,
      log: parts.log,
      observers: parts.observers,
      advance: (signal) => this.advance(signal),
      isRunning: () => this.isRunning,
      isPaused: () => this.state.change?.paused === true,
    });
  }

  /** Does nothing on a follower. */
  start(opened: AsyncDisposableStack): void {
    if (this.parts.membership.isFollower) return;
    // Another controller may have continued the change.
    this.state = firstState(this.parts.store.load());
    this.countedBytes = this.parts.replicator.status().movedBytes;
    this.loop.start();
    opened.defer(() => this.stop());
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  /** Ends the running step, which is then repeated. */
  interrupt(): void {
    this.loop.interrupt();
  }

  /** The target of the running or paused change, unless it is being undone. */
  target(): Ring | undefined {
    const { change } = this.state;
    return change?.state === 'running' ? ringIn(change.target) : undefined;
  }

  /**
   * The ring that will be in force once a change or its undo has ended. Any member may ask. `lost`
   * are devices that are about to be given up.
   */
  finalRing(lost: Iterable<number> = []): Ring {
    const change = this.latest();
    if (change?.state === 'running') return ringIn(change.target);
    const { map } = this.parts.membership;
    if (change?.state !== 'undoing') return map.next ?? map.ring;
    return originAfterLoss(change, new Set([...lost, ...removedDevices(map)]));
  }

  /**
   * Begins a change, in place of a running change. No wave begins or ends during `plan`. If `plan`
   * returns nothing, the running change ends at the ring that it has reached.
   */
  redirect(plan: () => Promise<PlannedChange | undefined>): Promise<void> {
    return this.locks.within('step', async () => {
      const planned = await plan();
      if (planned === undefined) this.enter(cancelled(this.state, this.context()));
      else this.record(planned);
    });
  }

  /**
   * Returns to the ring before the wave. That ring's owners have taken part in every write of
   * replicas. Fragments that were written during the wave are then on handoffs.
   */
  abandonWave(signal: AbortSignal): Promise<void> {
    return perform({ name: 'abandon-wave', refusedBy: [] }, this.parts, signal);
  }

  /** Adds empty devices, and their node if it is new, to every ring of the map and the change. */
  addDevices(devices: readonly RingDevice[], signal: AbortSignal, node?: ClusterNode) {
    const added = (ring: Ring) => withDevices(ring, devices);
    return this.locks.within('step', async () => {
      this.parts.membership.mustLead();
      const { change } = this.state;
      if (isActive(change)) this.enter({ ...this.state, change: withBothRings(change, added) });
      await this.parts.membership.change((map) => withAdditions(map, added, node), signal);
    });
  }

  get isRunning(): boolean {
    return isActive(this.state.change) || this.parts.membership.map.next !== undefined;
  }

  /**
   * Whether it is too late for a pause or an undo, because a device that leaves the ring is closed.
   */
  get isEnding(): boolean {
    const { change } = this.state;
    if (this.action?.name === 'finish') return true;
    // An interrupted step, or the last controller, may have issued the last map.
    return change?.state === 'running' && hasDroppedDevice(change, this.parts.membership.map.ring);
  }

  begin(target: ApprovedRing, plannedBytes: number, how: ChangeOptions = {}): void {
    this.parts.membership.mustLead();
    if (this.isRunning) throw ringChangeRunning();
    this.record({ target, plannedBytes, ...how });
  }

  pause(): void {
    this.checkStoppable();
    this.enter(withPause(this.state, true));
  }

  resume(): void {
    this.parts.membership.mustLead();
    this.enter(withPause(this.state, false));
  }

  /** The ring that `undo` leads back to. */
  origin(): Ring {
    this.parts.membership.mustLead();
    return ringIn(activeChange(this.state).from);
  }

  /** Returns the change that is being undone. */
  undo(): ChangeFile {
    this.checkStoppable();
    this.enter(undoing(this.state, this.context()));
    return activeChange(this.state);
  }

  progress(): RingProgress {
    const { map, waitsFor } = this.parts.membership;
    return progressOf(
      { ...this.state, change: this.latest() },
      {
        map,
        waitsFor,
        passes: this.parts.replicator.status(),
        action: this.action,
        movedBytes: (this.state.change?.movedBytes ?? 0) + this.uncountedBytes(),
        lastError: this.loop.lastError,
      },
    );
  }

  /** Takes one step, as `start` does again and again. */
  async advance(signal: AbortSignal): Promise<void> {
    const release = await this.locks.within('step', () => this.step(signal));
    // A release can take hours, and must not keep a new target waiting.
    if (release !== undefined) await this.take(release, signal);
  }

  /** A step issues at most one map. The step returns a release that is due. */
  private async step(signal: AbortSignal): Promise<Action | undefined> {
    const { membership, replicator } = this.parts;
    // A new controller first adopts the previous controller's map.
    if (membership.isMember) await membership.whileUnchanged(async () => undefined);
    for (let survey: Survey | undefined; ;) {
      const { state } = this;
      const nowMs = membership.clock.monotonicMs();
      const situation = { ...this.context(), passes: replicator.status(), survey, nowMs };
      const action = nextAction(state, situation);
      if (action.name === 'survey-disks' || action.name === 'survey-drain') {
        survey = await answer(action, this.parts);
        // The answers are for another situation if a command or a map has come meanwhile.
        if (this.state !== state || membership.map.ring !== situation.map.ring) return undefined;
        continue;
      }
      assertSafe(action, state, situation);
      if (action.name === 'release') return action;
      await this.take(action, signal);
      const hasWaveLeft = state.lastWave !== this.state.lastWave && this.state.lastWave;
      if (action.name !== 'confirm-wave' && !hasWaveLeft) return undefined;
    }
  }

  private async take(action: Action, signal: AbortSignal): Promise<void> {
    this.enter(stateBefore(action, this.state));
    this.action = action;
    try {
      await perform(action, this.parts, signal);
    } finally {
      this.action = undefined;
    }
    this.enter(stateAfter(action, this.state, this.context()));
  }

  private record(planned: PlannedChange): void {
    this.parts.membership.mustLead();
    this.countedBytes += this.uncountedBytes();
    this.enter(begun(this.state, planned, this.context()));
  }

  /**
   * Every change of state goes through here. Stores the ring change if it differs from the stored
   * one.
   */
  private enter(state: ChangeState): void {
    if (state.change === undefined || state.change === this.state.change) {
      this.state = state;
      return;
    }
    const uncounted = this.uncountedBytes();
    const change = { ...state.change, movedBytes: state.change.movedBytes + uncounted };
    this.countedBytes += uncounted;
    this.state = { ...state, change };
    this.parts.store.save(change);
    // A new target, such as one without a dead disk, does not wait for the release.
    if (this.action?.name === 'release') this.loop.interrupt();
    else this.loop.wake();
  }

  private checkStoppable(): void {
    this.parts.membership.mustLead();
    if (!this.isEnding) return;
    const message =
      'The ring change has moved all data, and can no longer be paused or undone. Wait until pileus ring status shows that it has finished';
    throw new Failure('conflict', 'ring-change-ending', message);
  }

  private latest(): ChangeFile | undefined {
    const { membership, store } = this.parts;
    return membership.isMember && membership.isFollower ? store.load() : this.state.change;
  }

  private uncountedBytes(): number {
    return this.parts.replicator.status().movedBytes - this.countedBytes;
  }

  private context(): ChangeContext {
    const { membership, partitionsMax } = this.parts;
    const now = new Date(membership.clock.nowUs() / 1000).toISOString();
    return { map: membership.map, partitionsMax, now };
  }
}
