/**
 * Repairs erasure-coded blobs. One pass:
 * 1. List all devices, group the fragments by blob, and note those missing from their primary.
 * 2. Check again after `settleMs`, since most are writes in flight.
 * 3. Copy each missing fragment from a handoff, or reconstruct it from k others.
 * 4. Delete a handoff's fragment once its primary has it, except during a ring change: the handoff may be the primary of the previous ring.
 *
 * An unreachable device is skipped, and no blob is reported as lost while one is unreachable.
 */
import { type Code, fragmentId, fragmentsToWrite } from '#cluster';
import { type Clock, isFailure, type StepOutcome } from '#common';
import type { Pace } from '#common/shares/pace';
import { CatchUp } from '../catch-up.ts';
import { type Amiss, amissIn, type Stripe, stripesOn } from '../compare/stripes.ts';
import { copyBlob, holdingOf } from '../copy/blob-copy.ts';
import { copySlots } from '../copy/copy-slots.ts';
import { makeFragment } from '../copy/fragment-copy.ts';
import type { CopyOutcome } from '../copy/row-copy.ts';
import { Window } from '../copy/window.ts';
import type { IrreparableList } from '../irreparable.ts';
import type { Layout } from '../layout.ts';
import type { Peer } from '../peer.ts';
import type { ReplicatorSettings } from '../settings.ts';
import type { Tally } from '../tally.ts';

export interface RebuildParts {
  readonly layout: Layout;
  readonly pace: Pace;
  readonly tally: Tally;
  readonly irreparable: IrreparableList;
  readonly clock: Clock;
  readonly nowUs: () => number;
  readonly settings: Pick<
    ReplicatorSettings,
    'settleMs' | 'passEveryMs' | 'restRatio' | 'copiesInFlightMax'
  >;
}

export interface RebuildProgress {
  /** Since the last pass began that heard of every device; undefined before the first. */
  readonly lagMs: number | undefined;
  /** Erasure-coded blobs seen by the last pass. */
  readonly stripes: number;
  /** Their codes. */
  readonly codes: readonly Code[];
  /** Fragments that were not where they belong when it ended. */
  readonly lacking: number;
  /** Returned devices whose fragments have not been checked yet. */
  readonly catchingUp: readonly number[];
  readonly passes: number;
  /** By the ring in force, all that was acknowledged is with its owners. Known only while fragments move. */
  readonly settled: boolean;
}

interface Task {
  readonly stripe: Stripe;
  readonly amiss: Amiss;
}

interface Pass {
  readonly isWhole: boolean;
  /** So many devices did not answer. */
  readonly away: number;
  readonly named: Map<string, number>;
  readonly hopeless: Set<string>;
  readonly signal: AbortSignal;
}

/** More are left to the next pass, which follows at once. */
const tasksMax = 10_000;

export class Rebuild {
  private readonly parts: RebuildParts;
  private readonly catchUp: CatchUp;
  private nextPassMs = 0;
  private wholeSinceMs: number | undefined;
  private stripes = 0;
  private codes: readonly Code[] = [];
  private lacking = 0;
  private passes = 0;
  private named: ReadonlyMap<string, number> = new Map();
  /** Too few of their fragments are left, and those who are away have not the rest: writes that were never acknowledged, mostly. */
  private hopeless: ReadonlySet<string> = new Set();
  /** Of the ring by which everything was found in its place. */
  private settledGeneration = -1;
  private running: Promise<unknown> = Promise.resolve();

  constructor(parts: RebuildParts) {
    this.parts = parts;
    this.catchUp = new CatchUp(parts.layout);
  }

  progress(): RebuildProgress {
    const { wholeSinceMs, stripes, codes, lacking, passes } = this;
    const nowMs = this.parts.clock.monotonicMs();
    const lagMs = wholeSinceMs === undefined ? undefined : nowMs - wholeSinceMs;
    const { fragmentsMove, generation } = this.parts.layout;
    const settled = !fragmentsMove || this.settledGeneration === generation;
    return { lagMs, stripes, codes, lacking, passes, settled, catchingUp: this.catchUp.devices };
  }

  /** Another ring is in force. Resolves when nothing is done by the one before any more. */
  async changed(): Promise<void> {
    await this.running;
    this.nextPassMs = 0;
  }

  async step(signal: AbortSignal): Promise<StepOutcome> {
    const { clock, settings } = this.parts;
    const startedMs = clock.monotonicMs();
    if (startedMs < this.nextPassMs && !this.catchUp.isUrgent) return 'idle';
    await this.pass(signal);
    const endedMs = clock.monotonicMs();
    const restMs = Math.max(settings.passEveryMs, (endedMs - startedMs) * settings.restRatio);
    // What could not be repaired now waits for its time; what was, may have hidden more.
    const isUrgent = this.lacking > 0 || !this.progress().settled;
    this.nextPassMs = endedMs + (isUrgent ? Math.min(restMs, 1000) : restMs);
    return 'idle';
  }

  /** One pass, after the one that is under way. */
  pass(signal: AbortSignal): Promise<void> {
    const pass = this.running.then(() => this.passNow(signal));
    // Its failure is its caller's; the next one waits for its end alone.
    this.running = pass.catch(() => undefined);
    return pass;
  }

  private async passNow(signal: AbortSignal): Promise<void> {
    const { layout, clock, settings } = this.parts;
    const { generation } = layout;
    const startedMs = clock.monotonicMs();
    const returns = this.catchUp.begin();
    const peers = await this.present();
    const isWhole = peers.length === layout.peers.length;
    const tasks: Task[] = [];
    this.stripes = 0;
    let unsettled = 0;
    const codes = new Map<string, Code>();
    for await (const stripe of stripesOn(peers)) {
      signal.throwIfAborted();
      if (layout.generation !== generation) return;
      this.stripes += 1;
      codes.set(nameOf(stripe.code), stripe.code);
      const found = amissIn(layout, stripe);
      if (found.lacking.length > 0 && !this.hopeless.has(stripe.blobId)) unsettled += 1;
      const amiss = this.within(found, stripe, peers);
      if (amiss.lacking.length + amiss.strange.length > 0) tasks.push({ stripe, amiss });
      if (tasks.length >= tasksMax) break;
    }
    this.codes = [...codes.values()];
    const away = layout.peers.length - peers.length;
    const pass: Pass = { isWhole, away, named: new Map(), hopeless: new Set(), signal };
    this.lacking = tasks.reduce((sum, { amiss }) => sum + amiss.lacking.length, 0);
    if (tasks.length > 0) await clock.sleep(settings.settleMs, signal);
    const window = new Window(copySlots(Math.max(1, settings.copiesInFlightMax >> 3)));
    for (const task of tasks) {
      signal.throwIfAborted();
      if (layout.generation !== generation) break;
      await window.run(() => this.repair(task, pass));
    }
    await window.drained();
    if (layout.generation !== generation) return;
    if (unsettled === 0) this.settledGeneration = generation;
    const isDone = this.lacking === 0 && tasks.length < tasksMax;
    this.catchUp.end(returns, (device) => isDone && peers.some((peer) => peer.device === device));
    this.hopeless = pass.hopeless;
    this.forgetOthers(pass.named);
    if (isWhole) this.wholeSinceMs = startedMs;
    this.passes += 1;
  }

  async storedCodes(): Promise<readonly Code[]> {
    const codes = new Map<string, Code>();
    for await (const { code } of stripesOn(await this.present())) codes.set(nameOf(code), code);
    return [...codes.values()];
  }

  /** Replaces a fragment that went bad where it is. */
  async heal(peer: Peer, fragment: { id: string; hash: number }): Promise<CopyOutcome> {
    const peers = await this.present();
    for await (const stripe of stripesAt(peers, fragment)) {
      const index = Number.parseInt(fragment.id.slice(-2), 16);
      return await this.make(stripe, index, peer, new AbortController().signal);
    }
    return { outcome: 'irreparable', reason: 'no other fragment is left' };
  }

  private async present(): Promise<Peer[]> {
    const answers = await Promise.all(
      this.parts.layout.peers.map(async (peer) => {
        if (peer.isSilent) return [];
        try {
          await peer.call((service) => service.status());
          return [peer];
        } catch (error) {
          if (!isFailure(error)) throw error;
          return [];
        }
      }),
    );
    return answers.flat();
  }

  private within(amiss: Amiss, { code, hash }: Stripe, peers: readonly Peer[]): Amiss {
    const owners = this.parts.layout.fragmentOwners(code, hash);
    const isThere = (index: number) => {
      const owner = owners[index];
      return owner !== undefined && peers.includes(owner);
    };
    return { lacking: amiss.lacking.filter(isThere), strange: amiss.strange.filter(isThere) };
  }

  private async repair({ stripe, amiss }: Task, pass: Pass): Promise<void> {
    const { layout, tally, irreparable, nowUs } = this.parts;
    const owners = layout.fragmentOwners(stripe.code, stripe.hash);
    for (const index of amiss.lacking) {
      const owner = owners[index];
      if (owner === undefined || !(await lacks(owner, keyOf(stripe, index)))) {
        this.lacking -= 1;
        continue;
      }
      const outcome = await this.bring(stripe, index, owner, pass.signal);
      if (outcome.outcome === 'copied') {
        this.lacking -= 1;
        if (outcome.written > 0) tally.copied('blob', outcome.bytes);
      } else if (outcome.outcome === 'irreparable') {
        const { k } = stripe.code;
        if (k - 1 + pass.away < fragmentsToWrite(stripe.code)) {
          pass.hopeless.add(stripe.blobId);
          // Nothing is gained by looking again at once.
          this.lacking -= 1;
        }
        if (!pass.isWhole || pass.named.has(stripe.blobId)) continue;
        const { device } = owner;
        pass.named.set(stripe.blobId, device);
        const { reason } = outcome;
        irreparable.add({ what: 'blob', name: stripe.blobId, device, reason, sinceUs: nowUs() });
      }
    }
    if (layout.isJoint) return;
    for (const index of amiss.strange) await this.handBack(stripe, index, owners[index]);
  }

  private async bring(
    stripe: Stripe,
    index: number,
    owner: Peer,
    signal: AbortSignal,
  ): Promise<CopyOutcome> {
    const strangers = (stripe.holders.get(index) ?? []).filter((holder) => holder !== owner);
    if (strangers.length > 0) {
      const info = { ...keyOf(stripe, index), length: stripe.fragmentLength };
      const wait = (bytes: number) => this.parts.pace.wait(bytes, signal);
      const outcome = await copyBlob(info, strangers, owner, wait);
      if (outcome.outcome === 'copied' && outcome.written > 0) return outcome;
    }
    return await this.make(stripe, index, owner, signal);
  }

  private async make(
    stripe: Stripe,
    index: number,
    target: Peer,
    signal: AbortSignal,
  ): Promise<CopyOutcome> {
    const sources = [...stripe.holders].flatMap(([at, peers]) =>
      at === index ? [] : peers.map((peer) => ({ index: at, peer })),
    );
    const outcome = await makeFragment({
      key: keyOf(stripe, index),
      length: stripe.fragmentLength,
      sources,
      target,
      wait: (bytes) => this.parts.pace.wait(bytes, signal),
    });
    if (outcome.outcome === 'copied') this.parts.tally.rebuilt += 1;
    return outcome;
  }

  /** Invariant: a handoff's fragment is deleted only when its primary has an intact copy. */
  private async handBack(stripe: Stripe, index: number, owner: Peer | undefined): Promise<void> {
    const key = keyOf(stripe, index);
    if (owner === undefined || (await holdingOf(owner, key)) !== 'good') return;
    for (const stranger of stripe.holders.get(index) ?? []) {
      if (stranger === owner) continue;
      try {
        await stranger.call((service) => service.deleteBlob(key));
        this.parts.tally.handedBack += 1;
      } catch (error) {
        // It is asked again by the next pass.
        if (!isFailure(error)) throw error;
      }
    }
  }

  /** What is gone or repaired is no longer named. */
  private forgetOthers(named: ReadonlyMap<string, number>): void {
    for (const [name, device] of this.named)
      if (!named.has(name)) this.parts.irreparable.remove({ what: 'blob', name, device });
    this.named = named;
  }
}

const nameOf = ({ k, m }: Code): string => `${k}+${m}`;

function keyOf({ blobId, hash }: Stripe, index: number) {
  return { id: fragmentId(blobId, index), hash };
}

/** The one stripe that a fragment is of, as these devices have it. */
async function* stripesAt(peers: readonly Peer[], fragment: { id: string; hash: number }) {
  for await (const stripe of stripesOn(peers, fragment.hash))
    if (fragment.id.startsWith(stripe.blobId)) yield stripe;
}

async function lacks(peer: Peer, key: { id: string; hash: number }): Promise<boolean> {
  try {
    return (await peer.call((service) => service.statBlob(key))) === undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    // What it does not have it cannot vouch for; it takes it all the same.
    return error.code === 'device-refilling';
  }
}
