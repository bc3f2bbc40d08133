/** The operator's calls, on any member: status, switchover, recovery and database export. */

import * as fs from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { Failure, Gate, ifReachable, isFailure, pollUntil, randomHex } from '#common';
import { advice } from '#membership/advice/advice';
import type { RecoverReport, Repeatable } from '#membership/call-types';
import { type ClusterMap, viewOf } from '#membership/cluster-map';
import { forceRing } from '#membership/disks/forced-ring';
import { outcomeOf, previewOf, refuseNeedlessLoss } from '#membership/disks/loss-recovery';
import type { RingControl } from '#membership/members/controller/ring-control';
import { runsOlderRelease } from '#membership/members/liveness/successors';
import { areLinked, stateIn } from '#membership/members/liveness/verdict';
import { hasQuorum } from '#membership/members/voters';
import {
  type Damage,
  judgeLoss,
  namesOfAway,
  withoutMachines,
} from '#membership/status/loss-verdict';
import { removeSqlite } from './database/sqlite-file.ts';
import type { FailoverMember } from './election/failover-member.ts';
import type {
  FailoverMode,
  FailoverStatus,
  ForcedTakeover,
  PendingItem,
} from './election/failover-mode.ts';
import { pollEveryMs, waitFor } from './election/wait-for.ts';
import type { ModeSelector } from './mode-selector.ts';

interface ControllerStatus extends FailoverStatus {
  /** `pending` with its causes. */
  readonly pendingItems: readonly PendingItem[];
}

interface ControllerCalls {
  /** Returns undefined on a member that is not the controller. */
  status(): Promise<ControllerStatus | undefined>;
  handOver(to: string): Promise<void>;
  recover(acceptLoss: boolean): Promise<RecoverReport>;
  exportDatabase(): Promise<AsyncIterable<Buffer>>;
}

export interface RecoveryRing {
  readonly ring: Pick<RingControl, 'verifier' | 'damage' | 'trustLastResorts' | 'rebalance'>;
}

type MemberParts = RecoveryRing &
  Pick<FailoverMember, 'context' | 'folder' | 'only' | 'peers' | 'leadership' | 'membership'>;
type Outcome = Omit<RecoverReport, 'controller' | 'term'>;

interface Assessment {
  /** The members that are down. */
  readonly lost: readonly string[];
  /** Includes their devices. */
  readonly damage: Damage;
  /** Members or partitions have no quorum, so no controller could take over. */
  readonly isBlocked: boolean;
  readonly needsRecovery: boolean;
}

const noLoss = { removedMembers: [], removedDevices: [], losses: [] };

const service = 'failover';
const reconnectMs = 8_000;
const electionMsMax = 45_000;
const takeoverMsMax = 120_000;

const refusal = (code: string, message: string) => new Failure('conflict', code, message);

const isOutbid = (error: unknown) =>
  isFailure(error) && ['stale-term', 'not-the-controller'].includes(error.code);

export class Failover {
  private readonly member: MemberParts;
  private readonly modes: Pick<ModeSelector, 'mode' | 'pending'>;
  private readonly lock = new Gate({
    name: 'change of the controller',
    inFlightMax: 1,
    waitingMax: 4,
  });

  constructor(member: MemberParts, modes: Pick<ModeSelector, 'mode' | 'pending'>) {
    this.member = member;
    this.modes = modes;
    member.peers.offer<ControllerCalls>(service, {
      status: async () => this.ifController(),
      handOver: (to) => this.lock.within(() => this.leading().handOver(to)),
      recover: (acceptLoss) =>
        this.lock.within(async () => {
          this.leading();
          return this.recoverHere(await this.assess(acceptLoss), acceptLoss);
        }),
      exportDatabase: async () => this.exported(),
    });
  }

  ifController(): ControllerStatus | undefined {
    const { leadership, peers } = this.member;
    if (!leadership.isLeading()) return undefined;
    const status = this.modes.mode().status();
    const pendingItems = [...status.pending, ...this.modes.pending()];
    return {
      ...status,
      successors: status.successors.filter((name) => !this.isOlder(name, peers.self.name)),
      controller: peers.self.name,
      serving: leadership.controlPlane().isListening,
      term: leadership.highestTerm(),
      pending: pendingItems.map(({ text }) => text),
      pendingItems,
    };
  }

  async status(): Promise<FailoverStatus> {
    const { pendingItems: _, ...status } = await this.controllerStatus();
    return status;
  }

  async pendingItems(): Promise<readonly PendingItem[]> {
    return (await this.controllerStatus()).pendingItems;
  }

  /** The status line for a cluster without a controller. */
  vacancy(): string {
    const mode = this.modes.mode();
    const unlinked = this.unlinkedMembers();
    if (!hasQuorum(this.member.peers) && unlinked.length > 0)
      return `no controller can be chosen without a quorum: repair the network to ${unlinked.join(', ')}`;
    if (!hasQuorum(this.member.peers))
      return `no controller can be chosen without a quorum: start the other members. If they are lost for good, ${advice('recover', {})}`;
    const { peers } = this.member;
    const isDown = stateIn(peers.verdict(), this.controllerName) === 'down';
    return mode.takeOver === undefined || peers.list().length >= 3 || !isDown
      ? 'the members are electing a controller'
      : `the controller ${this.controllerName} is not running: ${advice('take-over', {})}`;
  }

  /** Moves the control plane without loss. Resolves when the new controller serves. */
  async switchover(target?: string): Promise<FailoverStatus & Repeatable> {
    const before = await this.status();
    if (target === before.controller) return { ...before, changed: false };
    if (target !== undefined && !this.member.peers.list().some(({ name }) => name === target))
      throw new Failure(
        'missing',
        'no-such-member',
        `There is no member ${target}. List the members with pileus status`,
      );
    const to = before.successors.find((name) => name === (target ?? name));
    if (to === undefined) {
      const choice =
        before.successors.length > 0 ? [`choose ${before.successors.join(' or ')}`] : [];
      const older = this.member.peers
        .list()
        .flatMap(({ name }) =>
          name === (target ?? name) &&
          this.member.peers.isReachable(name) &&
          this.isOlder(name, this.controllerName)
            ? `${name} runs an older release, so first upgrade it with pileus upgrade`
            : [],
        );
      const reason =
        [...before.pending, ...older, ...choice].join('; ') || 'that needs three running members';
      throw refusal(
        'no-successor',
        `Cannot switch over to ${target ?? 'another member'}: ${reason}`,
      );
    }
    await this.controller.handOver(to);
    return this.waitUntilServing(to);
  }

  /** A running controller accepts a loss itself, because it has the newest database. */
  recover(acceptLoss: boolean): Promise<RecoverReport> {
    return this.lock.within(async () => {
      const { peers, context } = this.member;
      // Just after a start, running members may not be connected yet.
      if (acceptLoss && !hasQuorum(peers)) await context.clock.sleep(reconnectMs);
      const state = await this.assess(acceptLoss);
      if (!state.needsRecovery || !hasQuorum(peers)) return this.recoverHere(state, acceptLoss);
      // An election in the ring would need the partitions that are blocked.
      if (acceptLoss && this.modes.mode().takeOver === undefined) await this.waitForElection();
      const { controller } = await this.status();
      return controller === null || controller === peers.self.name
        ? this.recoverHere(state, acceptLoss)
        : this.recoverAt(controller, acceptLoss);
    });
  }

  /** Exports the controller's database to a local SQLite file. False for an external database. */
  async exportTo(path: string): Promise<boolean> {
    if (this.modes.mode().exportTo === undefined) return false;
    await pipeline(
      await this.controller.exportDatabase(),
      fs.createWriteStream(path, { mode: 0o600, flags: 'wx' }),
    );
    return true;
  }

  private async controllerStatus(): Promise<ControllerStatus> {
    const { leadership, peers } = this.member;
    const isReachable = peers.isReachable(this.controllerName);
    const status = isReachable ? await ifReachable(this.controller.status()) : undefined;
    const { database } = this.modes.mode().status();
    return (
      status ?? {
        controller: null,
        serving: false,
        automatic: false,
        successors: [],
        replicas: [],
        database,
        term: leadership.highestTerm(),
        pending: [this.vacancy()],
        pendingItems: [{ text: this.vacancy() }],
      }
    );
  }

  private isOlder(member: string, controller: string): boolean {
    return runsOlderRelease(this.member.peers.verdict(), member, controller);
  }

  private get controllerName(): string {
    return this.member.leadership.current()?.name ?? this.member.peers.self.name;
  }

  private get controller(): ControllerCalls {
    return this.member.peers.of(this.controllerName, service);
  }

  private leading(): FailoverMode {
    if (this.member.leadership.isLeading()) return this.modes.mode();
    throw new Failure(
      'busy',
      'not-the-controller',
      'The controller is changing. Retry in a minute',
    );
  }

  private async *exported(): AsyncIterable<Buffer> {
    const { folder, context, leadership } = this.member;
    // A new controller's SQLite file may be stale until its control plane has started.
    await waitFor({ clock: context.clock, limitMs: electionMsMax }, async () =>
      leadership.controlPlane().isListening ? undefined : 'the control plane is not running',
    );
    const path = folder.path('run', `export-${randomHex(context.random, 8)}.sqlite`);
    try {
      await this.leading().exportTo?.(path);
      yield* fs.createReadStream(path, { highWaterMark: 1024 ** 2 });
    } finally {
      removeSqlite(path);
    }
  }

  private unreachableMembers(): string[] {
    const { peers } = this.member;
    return peers.list().flatMap(({ name }) => (peers.isReachable(name) ? [] : name));
  }

  /** Members that run, but whose devices this member cannot reach. */
  private unlinkedMembers(): string[] {
    const { peers } = this.member;
    const verdict = peers.verdict();
    const isUnlinked = (name: string) =>
      stateIn(verdict, name) !== 'down' && !areLinked(verdict, peers.self.name, name);
    return peers.list().flatMap(({ name }) => (isUnlinked(name) ? name : []));
  }

  private async assess(acceptLoss: boolean): Promise<Assessment> {
    const { peers, membership, ring } = this.member;
    const judge = (surveyed: Damage): Assessment => {
      const lost = this.unreachableMembers();
      const damage = withoutMachines(surveyed, membership.map, lost);
      const { blocked, needsRecovery } = judgeLoss(viewOf(membership.map), damage);
      const isBlocked = blocked > 0 || !hasQuorum(peers);
      return { lost, damage, isBlocked, needsRecovery: needsRecovery || isBlocked };
    };
    const first = judge(await ring.damage());
    return acceptLoss && first.needsRecovery ? judge(await ring.damage('confirmed')) : first;
  }

  private async recoverAt(controller: string, acceptLoss: boolean): Promise<RecoverReport> {
    try {
      return await this.controller.recover(acceptLoss);
    } catch (cause) {
      if (!isFailure(cause, 'unreachable')) throw cause;
      const message = `The controller ${controller} did not finish the recovery: ${cause.message}. Run the command there`;
      throw new Failure('conflict', 'controller-runs', message, { cause });
    }
  }

  private async recoverHere(state: Assessment, acceptLoss: boolean): Promise<RecoverReport> {
    const { name } = this.member.peers.self;
    const before = await this.status();
    // Missing fragments alone do not keep a successor from taking over.
    const isPreviewed = state.isBlocked || (state.needsRecovery && before.controller !== null);
    const unlinked = state.needsRecovery ? this.unlinkedMembers() : [];
    if (unlinked.length > 0)
      throw refusal(
        'member-runs',
        `Nothing was changed: ${name} has no connection to ${unlinked.join(', ')}, which other members reach. Repair the links that pileus status names, or power off the machines that are to be given up`,
      );
    if (!acceptLoss && isPreviewed) throw await this.preview(state);
    const outcome =
      acceptLoss && state.needsRecovery
        ? await this.force(state)
        : await this.takeOver(state, { before, acceptLoss });
    return { ...outcome, controller: name, term: (await this.waitUntilServing(name)).term };
  }

  private async takeOver(
    { lost, damage, needsRecovery }: Assessment,
    { before, acceptLoss }: { readonly before: FailoverStatus; readonly acceptLoss: boolean },
  ): Promise<Outcome> {
    const { peers, membership } = this.member;
    const { name } = peers.self;
    const mode = this.modes.mode();
    const missing = [...new Set([...lost, ...namesOfAway(membership.map, damage)])];
    // The members were faster than the operator.
    if (before.serving && mode.hasFailedOver?.() === true) {
      await this.switchover(name);
      return { ...noLoss, changed: true };
    }
    if (before.serving) {
      if (acceptLoss) refuseNeedlessLoss(missing);
      if (before.controller === name) return { ...noLoss, changed: false };
      throw refusal(
        'controller-runs',
        `There is nothing to recover: the controller ${before.controller} is running. ${advice('move-controller', { machine: name })}`,
      );
    }
    if (mode.takeOver === undefined && acceptLoss) return this.forceDatabase();
    if (mode.takeOver === undefined)
      throw refusal(
        'failover-is-automatic',
        "The members have a quorum and elect a controller by themselves within a minute. If they do not, see pileus status, or add --accept-loss to continue with this member's copy of the database",
      );
    await mode.takeOver().catch((error: unknown) => {
      if (!isOutbid(error)) throw error;
    });
    // An automatic takeover may run at the same time, and the higher term wins.
    await this.waitUntilServing();
    await this.switchover(name);
    const fragments = `erasure-coded objects with too many fragments on ${missing.join(', ')}, unless those return`;
    return { ...noLoss, losses: needsRecovery ? [fragments] : [], changed: true };
  }

  private async preview({ lost, damage }: Assessment): Promise<Failure> {
    const { peers, membership, leadership, ring } = this.member;
    const missing = [...new Set([...lost, ...namesOfAway(membership.map, damage)])];
    const losses = [
      ...(leadership.isLeading() ? [] : ['API changes that had not reached this member, if any']),
      ...this.lossesOn(lost),
      ...outcomeOf(membership.map, damage).losses,
      ...(await ring.verifier.forecast(damage.away)),
    ];
    return hasQuorum(peers)
      ? refusal('not-confirmed', previewOf('Some data is unavailable', missing, losses))
      : refusal('no-member-quorum', previewOf('The cluster has no quorum', missing, losses));
  }

  private lossesOn(lost: readonly string[]): string[] {
    const hasServers = lost.length > 0 && this.member.only === 'all';
    return hasServers ? [`servers on ${lost.join(', ')}: their memory`] : [];
  }

  private async force({ lost, damage }: Assessment): Promise<Outcome> {
    const { leadership, membership, context, peers, ring } = this.member;
    const mode = this.modes.mode();
    // Fails before anything is changed if no device is left.
    let storage = outcomeOf(membership.map, damage);
    const remaining = await ring.trustLastResorts(damage);
    let version = Number.POSITIVE_INFINITY;
    const rewriteMap = (newest: ClusterMap) => {
      storage = outcomeOf(newest, withoutMachines(damage, newest, lost));
      const forced = forceRing(newest, withoutMachines(remaining, newest, lost));
      version = forced.ring.version ?? 0;
      return forced;
    };
    const lead: ForcedTakeover = (term, prepare) =>
      leadership.lead(term, {
        lost,
        rewriteMap,
        prepare: async () => {
          await waitFor({ clock: context.clock, limitMs: takeoverMsMax }, async () =>
            (membership.map.ring.version ?? 0) >= version
              ? undefined
              : 'the new ring is not in force',
          );
          await prepare();
        },
      });
    // An elected controller's database is outside the ring, and has its own quorum.
    const isElected = leadership.isLeading() && hasQuorum(peers) && mode.takeOver === undefined;
    const ofDatabase = isElected
      ? await lead(leadership.highestTerm(), async () => {}).then(() => [])
      : await mode.force(lead);
    await ring.verifier.noteAcceptedLoss();
    if (damage.refilling.size > 0) ring.rebalance();
    return {
      removedMembers: lost,
      removedDevices: storage.removedDevices,
      losses: [...ofDatabase, ...this.lossesOn(lost), ...storage.losses],
      changed: true,
    };
  }

  /** Whether there is a controller by the end of an election. */
  private async waitForElection(): Promise<boolean> {
    const { clock } = this.member.context;
    const polling = { clock, everyMs: pollEveryMs, limitMs: electionMsMax };
    return (
      (await pollUntil(polling, async () => (await this.status()).controller !== null)) === true
    );
  }

  /**
   * For members with a quorum whose database cluster has no quorum. Waits for an election first.
   */
  private async forceDatabase(): Promise<Outcome> {
    if (await this.waitForElection())
      throw refusal(
        'controller-runs',
        `There is nothing to recover: the members have elected ${this.controllerName}. See pileus status`,
      );
    const losses = await this.modes
      .mode()
      .force((term, prepare) => this.member.leadership.lead(term, { prepare }));
    return { ...noLoss, losses, changed: true };
  }

  /** Without `member`, any controller will do. */
  private async waitUntilServing(member?: string): Promise<FailoverStatus> {
    await waitFor({ clock: this.member.context.clock, limitMs: takeoverMsMax }, async () => {
      const { controller, serving } = await this.status();
      return serving && controller === (member ?? controller)
        ? undefined
        : `the control plane has not started on ${member ?? controller ?? 'any member'}`;
    });
    return this.status();
  }
}
