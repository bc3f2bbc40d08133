/** A member without its roles: the cluster record, the mesh, and the handling of heartbeats. */

import { type Clock, type Logger, noteActivity, pollUntil, type WorkObservers } from '#common';
import type { MembershipSettings } from '../context.ts';
import type { DataFolder } from '../folder/data-folder.ts';
import type { Membership } from '../membership.ts';
import {
  activeMembers,
  type ClusterRecord,
  type MemberEntry,
  votersOf,
  wasRemoved,
} from '../record/cluster-record.ts';
import {
  isNewer,
  isQuorum,
  type RecordCalls,
  ReplicatedRecord,
} from '../record/replicated-record.ts';
import { version } from '../version.ts';
import { AddressBook } from './addresses/address-book.ts';
import { DiskLocations } from './disks/disk-locations.ts';
import { type FileEdit, type FileReplica, withEdits } from './file-replica.ts';
import {
  type MemberIdentity,
  openIdentity,
  withTransferDeadline,
} from './identity/open-identity.ts';
import { Listeners } from './listeners.ts';
import { Connectivity } from './liveness/connectivity.ts';
import { Reach } from './liveness/reach.ts';
import { brokenLinksOf, isConnected } from './liveness/verdict.ts';
import { noteFaults, shareActivity } from './member-activity.ts';
import type { CheckSettings } from './member-parts.ts';
import { type MemberStore, openMemberStore, removedText } from './member-store.ts';
import { HeartbeatReports } from './mesh/heartbeat-reports.ts';
import { Mesh, memberOf } from './mesh/mesh.ts';
import type { Heartbeat } from './mesh/short-heartbeats.ts';
import type { MeshTransport } from './mesh/transport.ts';

export interface CoreParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly settings: Pick<
    MembershipSettings['cloud'],
    'memberTimeoutMs' | 'waveMovesMax' | 'drainAfterMs'
  >;
  readonly membership: Membership;
  readonly store: MemberStore;
  readonly transport: MeshTransport;
  identityChanged(): Promise<void>;
}

/** Restores missing keys from the record, before the start would generate new ones. */
export function prepareMember(
  folder: DataFolder,
  log: Logger,
  checkSettings: CheckSettings,
): { readonly self: MemberEntry; readonly record: ClusterRecord } {
  const store = openMemberStore(folder, log, checkSettings);
  const record = store.loadRecord().committed.value;
  store.files.scan(record.files, { isController: false });
  return { self: store.self, record };
}

export class MemberCore {
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly settings: CoreParts['settings'];
  readonly membership: Membership;
  readonly record: ReplicatedRecord<ClusterRecord>;
  readonly mesh: Mesh;
  readonly addresses: AddressBook;
  readonly disks: DiskLocations;
  readonly files: FileReplica;
  readonly identity: MemberIdentity;
  /** Notified when the record or the leadership changes. */
  readonly changes: Listeners;
  readonly reports = new HeartbeatReports();
  /** Each check returns why this member must not serve clients now, or undefined. */
  readonly healthChecks: (() => string | undefined)[] = [];
  readonly closing = new AbortController();
  readonly startedUs: number;
  private readonly store: MemberStore;
  /**
   * Members whose last heartbeat showed an older record, and that were not sent the current record.
   */
  private readonly behind = new Set<string>();
  private wasExpelled = false;

  constructor(parts: CoreParts) {
    const { clock, log, observers, settings, store, transport } = parts;
    const self = memberOf(store.self);
    this.clock = clock;
    this.log = log;
    this.observers = observers;
    this.settings = settings;
    this.membership = parts.membership;
    this.store = store;
    this.files = store.files;
    this.addresses = new AddressBook(store.self);
    this.startedUs = clock.nowUs() - clock.monotonicMs() * 1000;
    this.changes = new Listeners(log);
    this.mesh = new Mesh({
      self,
      log,
      clock,
      timeoutMs: settings.memberTimeoutMs,
      transport,
      wasRemoved: (id) => wasRemoved(this.record.value, id),
      verdict: () => connectivity.verdict(),
      isResting: () => observers.idleness?.isIdle === true && !this.reports.needsPace(),
      answer: (caller) => this.answer(caller),
      onHeartbeat: (member, heartbeat, sentMs) => this.onHeartbeat(member, heartbeat, sentMs),
    });
    this.record = new ReplicatedRecord<ClusterRecord>({
      self: self.name,
      state: store.loadRecord(),
      votersOf,
      membersOf: ({ members }) => members.map(({ name }) => name),
      peer: (name) => this.mesh.of(name, 'record'),
      catchUp: (member) => withTransferDeadline(clock, this.identity.replica.catchUpWith(member)),
      save: async (state) => {
        // The files are written first. After a crash in between, the record is learned again.
        await this.files.apply(this.record.value.files, state.committed.value.files);
        await store.saveRecord(state);
      },
      changed: () => {
        this.updateMesh();
        this.changes.notify();
      },
    });
    const { mesh, record } = this;
    this.identity = openIdentity({
      storage: store.identity,
      clock,
      mesh,
      record,
      log,
      observers,
      changed: parts.identityChanged,
    });
    const connectivity: Connectivity = new Connectivity({
      self: self.name,
      clock,
      reports: this.reports,
      peers: mesh.others,
      cluster: () => ({ members: activeMembers(record.value), electorate: record.state.accepted }),
      isLeading: () => record.isLeading,
      whyNotServing: () => this.whyNotServing(),
      decided: (verdict) => {
        noteFaults(verdict, observers);
        mesh.reroute(verdict);
      },
    });
    this.disks = new DiskLocations(mesh, this.reports, new Listeners(log));
    this.disks.changes.add(() => noteActivity(observers));
    shareActivity(this.reports, observers);
    this.changes.add(() => noteActivity(observers));
    const verdict = () => mesh.verdict();
    this.membership.peerReleases.push(() => verdict().members.map((one) => one.version));
    const devices = () => this.membership.local.values();
    const reach = new Reach({ clock, reports: this.reports, peers: mesh.others, verdict, devices });
    this.healthChecks.push(() => reach.findProblem());
    mesh.follow(() => connectivity.decide());
    this.changes.add(() => connectivity.decide());
    mesh.offer<RecordCalls<ClusterRecord>>('record', record.calls);
    this.updateMesh();
  }

  /** Undefined once this machine was removed. */
  get entry(): MemberEntry | undefined {
    if (this.wasExpelled) return undefined;
    return this.record.value.members.find(({ id }) => id === this.mesh.self.id);
  }

  /** The controller, if it leads and is reachable. */
  get controller(): string | undefined {
    const { controller } = this.record.state.committed;
    const leads = this.record.isLeading || this.mesh.lastHeartbeat(controller)?.isLeading;
    return leads === true ? controller : undefined;
  }

  /** Follows a change of the record or of a member's address. */
  updateMesh(): void {
    this.mesh.update(this.addresses.locate(this.record.value.members));
  }

  hasQuorum(): boolean {
    return isQuorum(this.record.state.accepted, (name) => this.mesh.isReachable(name));
  }

  isServing(): boolean {
    return this.whyNotServing() === undefined;
  }

  whyNotServing(): string | undefined {
    if (this.closing.signal.aborted) return 'it is stopping';
    if (this.entry === undefined) return 'it was removed from the cluster';
    for (const check of this.healthChecks) {
      const problem = check();
      if (problem !== undefined) return problem;
    }
    const [verdict, { name: self }] = [this.mesh.verdict(), this.mesh.self];
    if (!isConnected(verdict, self) && brokenLinksOf(verdict, self).length > 0)
      return 'it is cut off from the majority of the members';
    if (!this.identity.replica.isCurrent())
      return 'no majority of the members has confirmed its copy of identity';
    if (!isQuorum(this.record.state.accepted, (name) => !this.membership.isDisconnected(name)))
      return 'it cannot reach the devices of a majority of the members';
    return undefined;
  }

  /** On the controller: commits a change, together with the shared files as they are now. */
  commit(change: (record: ClusterRecord) => ClusterRecord = (same) => same): Promise<void> {
    return this.record.update((record) =>
      change(withEdits(record, this.files.scan(record.files, { isController: true }))),
    );
  }

  /** On a follower: restores the shared files that it may not change, and returns its edits. */
  scanFiles(): Promise<FileEdit[]> {
    const { record, files } = this;
    return record.betweenSaves(async () => files.scan(record.value.files, { isController: false }));
  }

  /** False if `isDone` does not hold within `limitMs`, or the member closes first. */
  async waitUntil(isDone: () => boolean | Promise<boolean>, limitMs: number): Promise<boolean> {
    const polling = { clock: this.clock, everyMs: 100, limitMs };
    const outcome = await pollUntil(polling, async () => {
      if (await isDone()) return 'done';
      return this.closing.signal.aborted && 'closed';
    });
    return outcome === 'done';
  }

  private answer(caller: string | undefined): Heartbeat {
    const { term, serial } = this.record.state.committed;
    const { value: _value, ...accepted } = this.record.state.accepted;
    return {
      accepted,
      isMember: caller !== undefined,
      record: { term, serial },
      identity: this.identity.replica.answer(caller),
      epoch: this.membership.map.epoch,
      isLeading: this.record.isLeading,
      version,
      ...(caller !== undefined && { reports: this.reports.write(caller) }),
    };
  }

  private onHeartbeat(member: string, heartbeat: Heartbeat, sentMs: number): void {
    const { committed } = this.record.state;
    // Otherwise every member would send the whole record to each one that is a moment behind.
    const sendsRecord =
      this.record.isLeading || this.controller === undefined || this.behind.has(member);
    const isBehind = isNewer(committed, heartbeat.record);
    if (isBehind && !sendsRecord) this.behind.add(member);
    else this.behind.delete(member);
    if (isBehind && sendsRecord)
      void this.mesh.of<RecordCalls<ClusterRecord>>(member, 'record').learn(committed);
    if (heartbeat.isMember) this.reports.read(member, heartbeat.reports, sentMs);
    if (heartbeat.isMember) void this.identity.replica.onHeartbeat(member, heartbeat, sentMs);
    else if (isNewer(heartbeat.record, committed) && !this.wasExpelled) this.expel();
  }

  private expel(): void {
    this.wasExpelled = true;
    this.log.error(removedText);
    this.record.resign();
    this.mesh.close();
    try {
      this.store.markRemoved();
    } catch (err) {
      this.log.error({ err }, 'cannot mark the data folder as removed');
    }
  }
}
