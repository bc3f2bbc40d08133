/** One life of a member's process, wired as in `server/member/running-member.ts`. */
import { assert, silentLogger as log, noObservers } from '#common';
import type { MembershipHandlers } from '#membership/call-table';
import { AddressExchange } from '#membership/members/addresses/address-exchange';
import { ControllerRole } from '#membership/members/controller/controller-role';
import { memberCalls } from '#membership/members/controller/member-calls';
import { MemberCore } from '#membership/members/member-core';
import type { ControlPlaneProcess, RingParts } from '#membership/members/member-parts';
import { openMemberStorage } from '#membership/members/member-storage';
import type { MemberStore } from '#membership/members/member-store';
import { MemberWitnesses } from '#membership/members/member-witnesses';
import { MemberClocks } from '#membership/members/mesh/member-clocks';
import { Membership } from '#membership/membership';
import type { ClusterRecord } from '#membership/record/cluster-record';
import type { Entry } from '#membership/record/replicated-record';
import { RingChange } from '#membership/ring/ring-change';
import { RollbackGuard } from '#membership/witness/rollback-guard';
import type { RingEpochs } from '#wire';
import type { SimulationRun } from '../failover/scene.ts';
import { type Copies, nodeClient } from './devices.ts';
import type { KeptClock } from './kept-clock.ts';
import type { MemberDisk } from './member-disk.ts';
import type { MemberNetwork } from './network.ts';

/** What a member uses of the simulated cluster. */
interface Surroundings {
  readonly scene: SimulationRun;
  readonly network: MemberNetwork;
  readonly copies: Copies;
  readonly checks: {
    committed(entry: Entry<ClusterRecord>): void;
    controlPlaneStarted(member: string, term: number): void;
  };
  reaches(from: string, device: number): boolean;
  newDeviceIds(count: number): number[];
}

const settings = { memberTimeoutMs: 3_000, drainAfterMs: 20_000, waveMovesMax: 4 };

export class SimMember {
  readonly name: string;
  readonly disk: MemberDisk;
  readonly clock: KeptClock;
  readonly clocks: MemberClocks;
  readonly core: MemberCore;
  readonly data: RingParts;
  readonly role: ControllerRole;
  readonly exchange: AddressExchange;
  readonly calls: MembershipHandlers<'node-remove'>;
  /** Set while its control plane runs, and has not been told to stop. */
  controlPlaneTerm: number | undefined;
  /** The maps that its devices accept. */
  epochs: RingEpochs | undefined;
  private readonly cluster: Surroundings;

  constructor(
    cluster: Surroundings,
    { disk, store, clock }: { disk: MemberDisk; store: MemberStore; clock: KeptClock },
  ) {
    const { name, id } = store.self;
    const host = { name, id, clock };
    this.cluster = cluster;
    this.name = name;
    this.disk = disk;
    this.clock = clock;
    const membership = new Membership({
      clock,
      log,
      member: name,
      map: disk.map,
      local: new Map(),
      saveMap: (map) => disk.write(clock, () => Object.assign(disk, { map })),
      connect: ({ devices: [first = -1] }) => nodeClient(() => cluster.reaches(name, first)),
    });
    const transport = cluster.network.transportOf(host);
    const identityChanged = async () => {};
    const core = new MemberCore({
      clock,
      log,
      observers: noObservers,
      settings,
      membership,
      store,
      transport,
      identityChanged,
    });
    this.core = core;
    const beacon = cluster.network.link.beaconOf(host, core.mesh.self);
    this.exchange = new AddressExchange(core, transport, beacon);
    this.clocks = new MemberClocks(core, clock.keeper);
    openWitnesses(this, cluster.scene);
    this.data = this.ringParts(membership);
    this.role = new ControllerRole({
      core,
      data: this.data,
      process: this.controlPlane(),
      secrets: { check: () => {}, use: () => {}, isOfPeer: (secret) => secret === 'peer' },
      connectLocally: () => {
        throw new Error('no request is relayed');
      },
      disconnectNodes: () => {},
    });
    this.calls = memberCalls({}, { core, data: this.data, reconciler: this.role.reconciler });
    core.changes.add(() => cluster.checks.committed(core.record.state.committed));
    cluster.network.listen(host, core.mesh);
  }

  async start(): Promise<void> {
    await openMemberStorage(
      this.core,
      { publish: async () => new Set() },
      async ({ ringEpochs }) => {
        this.epochs = ringEpochs;
        return async () => {};
      },
    );
    this.exchange.start(new AsyncDisposableStack());
    await this.role.start(async () => {}, new AsyncDisposableStack());
  }

  private ringParts(membership: Membership): RingParts {
    const { cluster, disk, name } = this;
    const replicator = cluster.copies.replicator(
      () => membership.map,
      (device) => cluster.reaches(name, device),
    );
    const partitionsMax = settings.waveMovesMax;
    return {
      replicator,
      change: new RingChange({
        store: disk.ringChange,
        membership,
        replicator,
        partitionsMax,
        log,
        observers: noObservers,
      }),
      objects: { codingPolicies: [] },
      deviceIds: { allocate: (_map, count) => cluster.newDeviceIds(count) },
    };
  }

  private controlPlane(): ControlPlaneProcess {
    const { cluster, clock, name } = this;
    return {
      failedStarts: 0,
      find: () => (this.controlPlaneTerm === undefined ? undefined : {}),
      start: () => {
        assert(this.controlPlaneTerm === undefined, 'a member runs one control plane');
        this.controlPlaneTerm = this.role.leadership.current().term;
        cluster.checks.controlPlaneStarted(name, this.controlPlaneTerm);
      },
      stop: async (how) => {
        if (this.controlPlaneTerm === undefined) return;
        this.controlPlaneTerm = undefined;
        await clock.sleep(cluster.scene.random.below(how === 'kill' ? 50 : 2_000));
      },
    };
  }
}

function openWitnesses({ core, disk, clock }: SimMember, { random }: SimulationRun): void {
  const guard = new RollbackGuard({
    clock,
    random,
    log,
    observers: noObservers,
    store: {
      state: disk.positions,
      save: (positions) => disk.write(clock, () => Object.assign(disk, { positions })),
    },
    expectsWitnesses: true,
    waitMs: 60_000,
    refillableMax: () => 0,
  });
  new MemberWitnesses(core, guard, random);
}
