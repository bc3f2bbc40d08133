/**
 * One life of a member's process: the real record and identity replica, over a modelled disk and
 * network.
 */
import { Failure, noObservers, silentLogger } from '#common';
import {
  type CopyVersion,
  IdentityReplica,
  isNewerCopy,
} from '#membership/members/identity/identity-replica';
import { isNewer, type RecordState, ReplicatedRecord } from '#membership/record/replicated-record';
import type { SimulationRun } from '../../failover/scene.ts';

/** A map is reduced to its epoch, a unique ID, and the ID of the map before it. */
export interface SimMap {
  readonly members: readonly string[];
  readonly epoch: number;
  readonly id: number;
  readonly parent: number;
}

export interface MemberDisk {
  record: RecordState<SimMap>;
  version: CopyVersion;
  /** How many revocations its copy of identity has. */
  revocations: number;
}

export interface SimCluster {
  readonly scene: SimulationRun;
  call<T>(from: SimMember, to: string, work: (member: SimMember) => Promise<T>): Promise<T>;
  tookEffect(map: SimMap): void;
}

/** Most saves are quick. Calls arrive while one is running. */
const saveMsMax = 200;

export const unreachable = () => new Failure('unreachable', 'member-unreachable', 'no answer');

export class SimMember {
  readonly name: string;
  readonly disk: MemberDisk;
  readonly record: ReplicatedRecord<SimMap>;
  readonly identity: IdentityReplica;
  isAlive = true;
  private readonly cluster: SimCluster;

  constructor(name: string, disk: MemberDisk, cluster: SimCluster) {
    this.name = name;
    this.disk = disk;
    this.cluster = cluster;
    this.record = new ReplicatedRecord<SimMap>({
      self: name,
      state: disk.record,
      save: async (record) => {
        const { clock, random } = cluster.scene;
        await clock.sleep(saveMsMax * random.unit() ** 8);
        this.write({ record });
      },
      catchUp: (member) => this.identity.catchUpWith(member),
      membersOf: ({ members }) => members,
      votersOf: ({ members }) => (members.length < 3 ? members.slice(0, 1) : members),
      peer: (to) => ({
        promise: (ballot) => cluster.call(this, to, ({ record }) => record.calls.promise(ballot)),
        accept: (entry) => cluster.call(this, to, ({ record }) => record.calls.accept(entry)),
        learn: (entry) => cluster.call(this, to, ({ record }) => record.calls.learn(entry)),
      }),
      changed: () => {
        cluster.tookEffect(this.record.value);
        if (!this.record.isLeading) this.identity.follow();
      },
    });
    this.identity = new IdentityReplica({
      self: name,
      clock: cluster.scene.clock,
      log: silentLogger,
      observers: noObservers,
      others: () => this.others,
      entry: () => this.record.state.accepted,
      promisedTerm: () => this.record.state.promised.term,
      send: (version) => this.send(version),
      store: {
        get version() {
          return disk.version;
        },
        setVersion: async (version) => this.write({ version }),
        fetch: async (from) => {
          const { version, revocations } = await cluster.call(this, from, async (peer) => ({
            ...peer.disk,
          }));
          if (!isNewerCopy(disk.version, version)) this.write({ version, revocations });
        },
      },
    });
  }

  get others(): string[] {
    return this.record.value.members.filter((name) => name !== this.name);
  }

  write(change: Partial<MemberDisk>): void {
    if (!this.isAlive) throw unreachable();
    Object.assign(this.disk, change);
  }

  async heartbeat(to: string): Promise<void> {
    const { cluster, name } = this;
    const sentMs = cluster.scene.clock.monotonicMs();
    const answer = await cluster.call(this, to, async (peer) => ({
      isMember: peer.others.includes(name),
      record: peer.record.state.committed,
      accepted: peer.record.state.accepted,
      identity: peer.identity.answer(peer.others.includes(name) ? name : undefined),
    }));
    if (answer.isMember) void this.identity.onHeartbeat(to, answer, sentMs);
    const { committed } = this.record.state;
    if (isNewer(committed, answer.record))
      await cluster.call(this, to, ({ record }) => record.calls.learn(committed));
  }

  private async send(version: CopyVersion) {
    const stored = new Map<string, ReadonlyMap<string, number>>();
    const receive = ({ identity }: SimMember) => identity.receive(this.name, version);
    const sendTo = async (to: string) => stored.set(to, await this.cluster.call(this, to, receive));
    await Promise.all(this.others.map((to) => this.cluster.scene.attempt(() => sendTo(to))));
    return stored;
  }
}
