/**
 * Moves the cluster from one ring to another in waves, while it serves clients.
 *
 *  1. The ring gets the partitions and fragment tables of the target, which moves nothing.
 *  2. A wave begins: the map has both rings, and moving partitions have the owners of both.
 *  3. The replicator fills the new owners. When all partitions and fragments of the wave have
 *     settled, it copies the fences. If one has no room, see `full-devices.ts`.
 *  4. The wave ends: only the next ring is in force. Old copies are removed in the background, or
 *     before the next wave if a disk is nearly full.
 *  5. The target replaces the ring once old copies are released and drained devices are empty.
 *     Their disks can then be pulled, and the next plan finds no data already in place.
 *
 * A pause lets the running wave finish. An undo abandons it, and returns to the initial ring in
 * waves. Each step is stored before it is taken, so the change continues after a crash.
 */

import {
  Failure,
  KeyedLocks,
  type Logger,
  messageOf,
  noteActivity,
  pollAfter,
  reportFailure,
  reportSuccess,
  type Undo,
} from '#common';
import type { Replicator } from '#replicator';
import { alignedWith, countWaves, nextWave, Ring, type RingDevice } from '#ring';
import type { RingProgress } from '../call-types.ts';
import type { ClusterNode } from '../cluster-map.ts';
import type { ChangeFile, RingChangeStore } from '../folder/change-file.ts';
import { deviceName } from '../folder/device-name.ts';
import type { Membership } from '../membership.ts';
import { removedDevices } from '../removed-devices.ts';
import {
  awaitedPass,
  base64,
  hasDroppedDevice,
  isActive,
  originAfterLoss,
  ringIn,
  withAdditions,
  withBothRings,
  withIdleDevices,
  withoutLostNodes,
  withRing,
} from './change-steps.ts';
import { examineDrain, noDrain } from './drained-devices.ts';
import type { ApprovedRing } from './failure-domains.ts';
import { type ChangeRings, FullDevices } from './full-devices.ts';
import { surveyDisks } from './hardware.ts';
import { withDevices } from './new-devices.ts';
import { isTight } from './plan-space.ts';
import { findDeadLeaving } from './unhealthy-devices.ts';

export interface RingChangeParts {
  readonly store: RingChangeStore;
  readonly membership: Membership;
  readonly replicator: Pick<
    Replicator,
    'status' | 'follow' | 'bringFences' | 'holds' | 'primariesOfHeld' | 'releaseMoved'
  >;
  readonly partitionsMax: number;
  readonly log: Logger;
}

interface PlannedChange {
  readonly target: ApprovedRing;
  readonly plannedBytes: number;
  readonly partitionsMax?: number;
}

const stepMs = 200;
const idleMs = 1000;
const clearedEveryMs = 1000;

export const ringChangeRunning = (code = 'ring-change-running'): Failure =>
  new Failure(
    'conflict',
    code,
    'A ring change is in progress. Wait until pileus ring status shows that it has finished',
  );

export class RingChange {
  private readonly parts: RingChangeParts;
  private closing = new AbortController();
  /** Ends the running step. */
  private stepping = new AbortController();
  private running: Promise<void> = Promise.resolve();
  private readonly turns = new KeyedLocks();
  /** The epoch of the last wave that all API nodes were seen to have adopted. */
  private confirmedEpoch = 0;
  private change: ChangeFile | undefined;
  /** The replicator's counter at the last update of `change.movedBytes`. */
  private countedBytes: number;
  private isIssuingLastMap = false;
  private endRest = () => {};
  private lastError: string | undefined;
  private drain = noDrain;
  /** The deletion of old copies, and the epoch under which it was last completed. */
  private release: 'due' | 'running' | undefined;
  private releasedEpoch = 0;
  private readonly full: FullDevices;

  constructor(parts: RingChangeParts) {
    this.parts = parts;
    this.full = new FullDevices(parts.membership.clock);
    this.change = parts.store.load();
    this.countedBytes = parts.replicator.status().movedBytes;
  }

  /** Does nothing on a follower. */
  start(opened: Undo): void {
    if (this.parts.membership.isFollower) return;
    // Another controller may have continued it.
    this.change = this.parts.store.load();
    this.countedBytes = this.parts.replicator.status().movedBytes;
    this.closing = new AbortController();
    this.running = this.run();
    opened.add(() => this.stop());
  }

  async stop(): Promise<void> {
    this.closing.abort();
    this.interrupt();
    await this.running;
  }

  /** Ends the running step, which is then repeated. */
  interrupt(): void {
    this.stepping.abort();
    this.endRest();
  }

  /** The target of the running or paused change, unless it is being undone. */
  target(): Ring | undefined {
    return this.change?.state === 'running' ? ringIn(this.change.target) : undefined;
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
   * Begins a change, in place of one that is running. No wave begins or ends during `plan`. If that
   * returns nothing, the running change ends at the ring that it has reached.
   */
  redirect(plan: () => Promise<PlannedChange | undefined>): Promise<void> {
    return this.turns.within('step', async () => {
      const planned = await plan();
      if (planned !== undefined) this.record(planned);
      else if (this.change !== undefined && this.isRunning)
        this.save({ ...this.change, state: 'undone', paused: false, endedAt: this.now() });
    });
  }

  /**
   * Returns to the ring before the wave. Its owners have taken part in every write of replicas.
   * The fragments of that time are on handoffs then.
   */
  async abandonWave(signal: AbortSignal): Promise<void> {
    await this.parts.membership.change(
      (map) => withRing(map, withIdleDevices(map.ring, map.next ?? map.ring)),
      signal,
    );
  }

  /** Adds empty devices, and their node if it is new, to every ring of the map and the change. */
  addDevices(devices: readonly RingDevice[], signal: AbortSignal, node?: ClusterNode) {
    const added = (ring: Ring) => withDevices(ring, devices);
    return this.turns.within('step', async () => {
      this.parts.membership.mustLead();
      const { change } = this;
      if (isActive(change)) this.save(withBothRings(change, added));
      await this.parts.membership.change((map) => withAdditions(map, added, node), signal);
    });
  }

  get isRunning(): boolean {
    return isActive(this.change) || this.parts.membership.map.next !== undefined;
  }

  /** Too late for a pause or an undo, because a device that leaves the ring is closed. */
  get isEnding(): boolean {
    const { change } = this;
    if (this.isIssuingLastMap) return true;
    if (change?.state !== 'running') return false;
    // An interrupted step, or the last controller, may have issued that map.
    return hasDroppedDevice(change, this.parts.membership.map.ring);
  }

  begin(target: ApprovedRing, plannedBytes: number, partitionsMax?: number): void {
    this.parts.membership.mustLead();
    if (this.isRunning) throw ringChangeRunning();
    this.record({ target, plannedBytes, ...(partitionsMax && { partitionsMax }) });
  }

  private record({ target, ...planned }: PlannedChange): void {
    const { membership } = this.parts;
    membership.mustLead();
    this.forgetObstacles();
    const { ring, next } = membership.map;
    const from = alignedWith(next ?? ring, target);
    const { partitionsMax = this.parts.partitionsMax } = planned;
    this.save({
      version: 1,
      state: 'running',
      paused: false,
      wavesDone: 0,
      movedBytes: 0,
      ...planned,
      from: base64(withIdleDevices(from, target)),
      target: base64(target),
      startedAt: this.now(),
      waves:
        countWaves(from, alignedWith(target, from), { partitionsMax }) +
        (next === undefined ? 0 : 1),
    });
    this.countedBytes = this.parts.replicator.status().movedBytes;
  }

  pause(): void {
    this.save({ ...this.stoppableChange(), paused: true });
  }

  resume(): void {
    this.save({ ...this.activeChange(), paused: false });
  }

  /** The ring that `undo` leads back to. */
  origin(): Ring {
    return ringIn(this.activeChange().from);
  }

  undo(): void {
    const change = this.stoppableChange();
    const waves = this.countWavesTo(change.from, change);
    const abandonsWave = change.state === 'running' || change.abandonsWave === true;
    this.forgetObstacles();
    this.save({ ...change, state: 'undoing', paused: false, abandonsWave, waves, wavesDone: 0 });
  }

  progress(): RingProgress {
    const { membership, replicator } = this.parts;
    const change = this.latest();
    const { moves, movesWaitFor, fragments } = replicator.status();
    const { leaving, absent, full: fullEntries } = this.isRunning ? this.drain : noDrain;
    const stalled = this.isRunning && !membership.map.next ? this.full.awaited : [];
    const lackRoom = [...stalled, ...fullEntries.map(({ device }) => device)];
    const namesOf = (...ids: (readonly number[])[]) => [...new Set(ids.flat())].map(deviceName);
    const isReleasing = this.release !== undefined || leaving.length > 0;
    const pass = awaitedPass(membership.map, { moves, fragments, isReleasing });
    const state = change?.paused === true ? 'paused' : (change?.state ?? 'none');
    return {
      state,
      epoch: membership.map.epoch,
      wave: change?.wavesDone ?? 0,
      waves: change?.waves ?? 0,
      ...moves,
      moved_bytes: this.movedBytes(),
      planned_bytes: change?.plannedBytes ?? 0,
      started_at: change?.startedAt ?? null,
      ended_at: change?.endedAt ?? null,
      waits_for: [...membership.waitsFor, ...namesOf(movesWaitFor, leaving, absent, lackRoom)],
      full: namesOf(this.refusing(), lackRoom),
      ...(pass && { pass }),
      last_error: this.lastError ?? null,
    };
  }

  /** Takes one step, as `start` does again and again. */
  async advance(signal: AbortSignal): Promise<void> {
    await this.turns.within('step', () => this.step(signal));
    if (this.release === 'due') await this.releaseMoved(signal);
  }

  private latest(): ChangeFile | undefined {
    const { membership, store } = this.parts;
    return membership.isMember && membership.isFollower ? store.load() : this.change;
  }

  private activeChange(): ChangeFile {
    const { change } = this;
    this.parts.membership.mustLead();
    if (!isActive(change)) {
      const message = 'No ring change is in progress. Start one with `pileus ring apply`';
      throw new Failure('missing', 'no-ring-change', message);
    }
    return change;
  }

  private stoppableChange(): ChangeFile {
    const change = this.activeChange();
    if (!this.isEnding) return change;
    const message =
      'The ring change has moved all data, and can no longer be paused or undone. Wait until pileus ring status shows that it has finished';
    throw new Failure('conflict', 'ring-change-ending', message);
  }

  private async run(): Promise<void> {
    const { signal } = this.closing;
    const { clock } = this.parts.membership;
    while (!signal.aborted && !this.parts.membership.isFollower) {
      const stepping = new AbortController();
      this.stepping = stepping;
      try {
        await this.advance(stepping.signal);
        this.lastError = undefined;
        reportSuccess(this.parts.log, { name: 'ring change' });
      } catch (error) {
        if (stepping.signal.aborted) continue;
        this.lastError = messageOf(error);
        reportFailure(this.parts.log, { name: 'ring change' }, error);
        this.parts.log.warn({ err: error }, 'ring change step failed; retrying');
      }
      if (!this.isRunning && this.lastError === undefined) await this.rest(signal);
      else {
        if (this.change?.paused !== true) noteActivity(this.parts.log);
        const isIdle = this.parts.membership.isMember && !this.isRunning;
        await clock.sleep(isIdle ? idleMs : stepMs, signal).catch(() => undefined);
      }
    }
  }

  /** Ends when a change is recorded, at the latest. */
  private async rest(signal: AbortSignal): Promise<void> {
    const { membership, log } = this.parts;
    const ended = Promise.withResolvers<void>();
    const timer = pollAfter({ clock: membership.clock, log }, idleMs, ended.resolve);
    this.endRest = ended.resolve;
    if (!signal.aborted) await ended.promise;
    timer.cancel();
  }

  private async step(signal: AbortSignal): Promise<void> {
    const { membership } = this.parts;
    // A new controller first adopts the last one's map.
    if (membership.isMember) await membership.whileUnchanged(async () => undefined);
    const { ring, next } = membership.map;
    const { change } = this;
    if (change?.abandonsWave === true) {
      if (next !== undefined) await this.abandonWave(signal);
      this.save({ ...(this.change ?? change), abandonsWave: false });
      return;
    }
    if (next !== undefined) {
      await this.endWave(next, signal);
      return;
    }
    if (!isActive(change) || change.paused) return;
    const goal = alignedWith(
      ringIn(change.state === 'running' ? change.target : change.from),
      ring,
    );
    // A wave towards a removed device would never end. The change is about to be redirected.
    if (removedDevices(membership.map).some((id) => goal.devices[id] !== undefined)) return;
    if (alignedWith(ring, goal) !== ring) {
      await membership.change((map) => withRing(map, alignedWith(map.ring, goal)), signal);
      return;
    }
    const { partitionsMax = this.parts.partitionsMax } = change;
    const dead = await findDeadLeaving(membership, goal);
    const disks = await surveyDisks(membership);
    if (this.change !== change || membership.map.ring !== ring || this.full.isStalled(disks))
      return;
    const space = this.full.spaceOf(disks);
    const wave = nextWave(ring, goal, { partitionsMax, dead, space });
    if (wave !== undefined) await membership.change((map) => ({ ...map, next: wave }), signal);
    else if (this.releasedEpoch !== membership.map.epoch) this.release = 'due';
    else await this.endOnceDrained(change, { current: ring, target: goal, disks }, signal);
  }

  /** A full primary that keeps data on a drained device gives up that partition. */
  private async endOnceDrained(change: ChangeFile, rings: ChangeRings, signal: AbortSignal) {
    const { membership, replicator } = this.parts;
    const drain = await examineDrain(replicator, { ring: rings.current, disks: rings.disks });
    // It was paused or undone meanwhile.
    if (this.change !== change) return;
    const target = change.state === 'running' ? this.full.divert(rings, drain.full) : undefined;
    this.drain = target === undefined ? drain : noDrain;
    if (drain.leaving.length === 0) await this.end(change, rings.target, signal);
    else if (target !== undefined) this.save({ ...change, target: base64(target) });
    else await membership.clock.sleep(clearedEveryMs, signal);
  }

  private async endWave(next: Ring, signal: AbortSignal): Promise<void> {
    const { membership, replicator } = this.parts;
    const { epoch, nodes } = membership.map;
    if (nodes.length > 0 && this.confirmedEpoch !== epoch) {
      // Earlier comparisons do not count: an API node may have used the old ring after them.
      await membership.confirm(signal);
      await membership.whileUnchanged(() => replicator.follow(membership.view, membership.devices));
      this.confirmedEpoch = epoch;
    }
    const { moves, fragments } = replicator.status();
    if (moves.settled < moves.partitions || !fragments.settled) return this.avoidFull(signal);
    await replicator.bringFences();
    await membership.change((map) => withRing(map, next), signal);
    this.forgetObstacles();
    const { change } = this;
    if (change === undefined || !this.isRunning || change.abandonsWave === true) return;
    const wavesDone = change.wavesDone + 1;
    // A wave is smaller than planned if it lacks room, and larger if it relieves full devices.
    const left = this.countWavesTo(
      change.state === 'running' ? change.target : change.from,
      change,
    );
    this.save({ ...change, wavesDone, waves: wavesDone + left });
    if (isTight(await surveyDisks(membership))) this.release = 'due';
  }

  private countWavesTo(stored: string, change: ChangeFile): number {
    const { partitionsMax = this.parts.partitionsMax } = change;
    const goal = ringIn(stored);
    const ring = alignedWith(this.parts.membership.map.ring, goal);
    return countWaves(ring, alignedWith(goal, ring), { partitionsMax });
  }

  private async avoidFull(signal: AbortSignal): Promise<void> {
    const { membership } = this.parts;
    const [refusing, { change }] = [this.refusing(), this];
    if (refusing.length === 0 || !isActive(change)) return;
    await this.abandonWave(signal);
    const [disks, current] = [await surveyDisks(membership), membership.map.ring];
    if (this.change !== change) return;
    const goal = this.target();
    const rings = goal && { current, target: alignedWith(goal, current), disks };
    const target = this.full.noteRefusal(refusing, rings);
    if (target !== undefined) this.save({ ...change, target: base64(target) });
  }

  /** The devices that have no room for the running wave. */
  private refusing(): number[] {
    const { movesWaitFor, full } = this.parts.replicator.status();
    return movesWaitFor.filter((id) => full.includes(id));
  }

  private forgetObstacles(): void {
    this.full.forget();
    this.drain = noDrain;
  }

  /** The next wave would interrupt the passes that delete old copies. */
  private async releaseMoved(signal: AbortSignal): Promise<void> {
    const { membership, replicator } = this.parts;
    const { epoch } = membership.map;
    this.release = 'running';
    try {
      await replicator.releaseMoved(signal);
      this.releasedEpoch = epoch;
    } finally {
      this.release = undefined;
    }
  }

  private async end(change: ChangeFile, goal: Ring, signal: AbortSignal): Promise<void> {
    const { membership } = this.parts;
    // The version increases, also after an undo.
    const version = (membership.map.ring.version ?? 0) + 1;
    const ring = new Ring({ ...goal, version });
    this.isIssuingLastMap = true;
    try {
      await membership.change((map) => withRing(withoutLostNodes(map, ring), ring), signal);
    } finally {
      this.isIssuingLastMap = false;
    }
    const state = change.state === 'running' ? 'done' : 'undone';
    this.save({ ...change, state, endedAt: this.now() });
  }

  private movedBytes(): number {
    const counted = this.parts.replicator.status().movedBytes;
    return (this.change?.movedBytes ?? 0) + counted - this.countedBytes;
  }

  private save(change: ChangeFile): void {
    const isNew = change.wavesDone === 0 && this.change?.startedAt !== change.startedAt;
    const movedBytes = isNew && change.movedBytes === 0 ? 0 : this.movedBytes();
    this.countedBytes = this.parts.replicator.status().movedBytes;
    this.change = { ...change, movedBytes };
    this.parts.store.save(this.change);
    // A new target, such as one without a dead disk, does not wait for that.
    if (this.release === 'running') this.stepping.abort();
    this.endRest();
  }

  private now(): string {
    return new Date(this.parts.membership.clock.nowUs() / 1000).toISOString();
  }
}
