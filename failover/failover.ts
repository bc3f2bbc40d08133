/** The operator's calls, on any member: status, switchover, recovery and database export. */

import * as fs from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { Failure, Gate, ifReachable, pollUntil, randomHex } from '#common';
import type { ClusterMap } from '#membership/cluster-map';
import { hasQuorum } from '#membership/members/voters';
import { removeSqlite } from './database/sqlite-file.ts';
import type { FailoverMember } from './election/failover-member.ts';
import {
  type FailoverMode,
  type FailoverStatus,
  type PendingItem,
  pendingReplicas,
  type RecoverReport,
} from './election/failover-mode.ts';
import { pollEveryMs, waitFor } from './election/wait-for.ts';
import { forceRing } from './forced-ring.ts';
import type { ModeSelector } from './mode-selector.ts';

interface ControllerStatus extends FailoverStatus {
  /** `pending` with its causes. A controller of the previous release omits it. */
  readonly pendingItems?: readonly PendingItem[];
}

interface ControllerCalls {
  /** Returns undefined on a member that is not the controller. */
  status(): Promise<ControllerStatus | undefined>;
  handOver(to: string): Promise<void>;
  exportDatabase(): Promise<AsyncIterable<Buffer>>;
}

type MemberParts = Pick<
  FailoverMember,
  'context' | 'folder' | 'only' | 'peers' | 'leadership' | 'membership'
>;
type Losses = Pick<RecoverReport, 'removedMembers' | 'losses'>;

const service = 'failover';
const reconnectMs = 8_000;
const electionMsMax = 45_000;
const takeoverMsMax = 120_000;

const refusal = (code: string, message: string) => new Failure('conflict', code, message);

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
    const { pendingItems, pending, replicas } = await this.controllerStatus();
    if (pendingItems !== undefined) return pendingItems;
    // In every release, `pending` begins with one line for each unhealthy replica.
    const unhealthy = pendingReplicas(replicas);
    return pending.map((text, index) => ({ ...unhealthy[index], text }));
  }

  /** The status line for a cluster without a controller. */
  vacancy(): string {
    if (!hasQuorum(this.member.peers))
      return 'no controller can be chosen without a quorum: start the other members, or run pileus recover --accept-loss if they are lost for good';
    return this.modes.mode().takeOver === undefined
      ? 'the members are electing a controller'
      : `the controller ${this.controllerName} is not running: start it, or run pileus recover on another member`;
  }

  /** Moves the control plane without loss. Resolves when the new controller serves. */
  async switchover(target?: string): Promise<FailoverStatus> {
    const before = await this.status();
    if (target === before.controller) return before;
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
      const reason =
        [...before.pending, ...choice].join('; ') || 'that needs three running members';
      throw refusal(
        'no-successor',
        `Cannot switch over to ${target ?? 'another member'}: ${reason}`,
      );
    }
    await this.controller.handOver(to);
    return this.waitUntilServing(to);
  }

  recover(acceptLoss: boolean): Promise<RecoverReport> {
    return this.lock.within(async () => {
      const { peers, context } = this.member;
      const { name } = peers.self;
      // Just after a start, running members may not be connected yet.
      if (acceptLoss && !hasQuorum(peers)) await context.clock.sleep(reconnectMs);
      const before = await this.status();
      const mode = this.modes.mode();
      let outcome: Losses = { removedMembers: [], losses: [] };
      if (!hasQuorum(peers)) outcome = await this.force(acceptLoss);
      else if (acceptLoss && this.hasLostPartitions()) {
        if (before.serving && before.controller !== name)
          throw refusal(
            'controller-runs',
            `Run this on the controller, ${before.controller}, which has the newest database`,
          );
        outcome = await this.force(acceptLoss);
      } else if (before.serving) {
        if (before.controller !== name)
          throw refusal(
            'controller-runs',
            `There is nothing to recover: the controller ${before.controller} is running. To move it here, run pileus failover switchover --to ${name}`,
          );
      } else if (mode.takeOver !== undefined) await mode.takeOver();
      else if (acceptLoss) outcome = await this.forceDatabase();
      else
        throw refusal(
          'failover-is-automatic',
          "The members have a quorum and elect a controller by themselves within a minute. If they do not, see pileus status, or add --accept-loss to continue with this member's copy of the database",
        );
      return { ...outcome, controller: name, term: (await this.waitUntilServing(name)).term };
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
      }
    );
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

  /** With five members or more, a minority of them can hold a majority of a partition. */
  private hasLostPartitions(): boolean {
    const lost = this.unreachableMembers();
    return lost.length > 0 && withoutMachines(this.member.membership.map, lost).losses.length > 0;
  }

  private async force(acceptLoss: boolean): Promise<Losses> {
    const { leadership, membership, context } = this.member;
    const lost = this.unreachableMembers();
    const servers = `servers on ${lost.join(', ')}: their memory, and recent writes to volumes with durability local`;
    const forced = (map: ClusterMap) => withoutMachines(map, lost);
    let { losses } = forced(membership.map);
    if (!acceptLoss)
      throw refusal(
        'no-member-quorum',
        [
          `The cluster has no quorum without ${lost.join(', ')}. Start them if you can. If they are lost for good, power them off and add --accept-loss, which removes them and gives up:`,
          ...['API changes that had not reached this member, if any', ...losses].map(
            (line) => `  ${line}`,
          ),
        ].join('\n'),
      );
    const rewriteMap = (newest: typeof membership.map) => {
      const result = forced(newest);
      losses = result.losses;
      return result.map;
    };
    const ofDatabase = await this.modes.mode().force((term, prepare) =>
      leadership.lead(term, {
        lost,
        rewriteMap,
        prepare: async () => {
          await waitFor({ clock: context.clock, limitMs: takeoverMsMax }, async () =>
            forced(membership.map).losses.length === 0 ? undefined : 'the new ring is not in force',
          );
          await prepare();
        },
      }),
    );
    return {
      removedMembers: lost,
      losses: [...ofDatabase, ...(this.member.only === 'all' ? [servers] : []), ...losses],
    };
  }

  /** For members with a quorum whose database cluster has none. Waits for an election first. */
  private async forceDatabase(): Promise<Losses> {
    const { clock } = this.member.context;
    const polling = { clock, everyMs: pollEveryMs, limitMs: electionMsMax };
    if (await pollUntil(polling, async () => (await this.status()).controller !== null))
      throw refusal(
        'controller-runs',
        `There is nothing to recover: the members have elected ${this.controllerName}. See pileus status`,
      );
    const losses = await this.modes
      .mode()
      .force((term, prepare) => this.member.leadership.lead(term, { prepare }));
    return { removedMembers: [], losses };
  }

  private async waitUntilServing(member: string): Promise<FailoverStatus> {
    await waitFor({ clock: this.member.context.clock, limitMs: takeoverMsMax }, async () => {
      const { controller, serving } = await this.status();
      return controller === member && serving
        ? undefined
        : `the control plane has not started on ${member}`;
    });
    return this.status();
  }
}

function withoutMachines(map: ClusterMap, lost: readonly string[]): ReturnType<typeof forceRing> {
  // The map lists a removed member as `NAME-removed-ID` until its devices are drained.
  const lostNodes = map.nodes.filter(
    ({ name }) => lost.includes(name) || /-removed-\w{4}$/.test(name),
  );
  return forceRing(map, new Set(lostNodes.flatMap(({ devices }) => devices)));
}
