/** The machines of the simulated cluster, their disks and their processes. It starts with one. */

import { setImmediate } from 'node:timers/promises';
import { encodeMap } from '#membership/cluster-map';
import { deviceName } from '#membership/folder/device-name';
import { addressOf } from '#membership/ports';
import type { ClusterRecord, MemberEntry } from '#membership/record/cluster-record';
import { newDevice } from '#membership/ring/new-devices';
import { buildClusterRing } from '#ring';
import type { SimulationRun } from '../failover/scene.ts';
import { Checks } from './checks.ts';
import { SimClocks } from './clocks.ts';
import { Copies } from './devices.ts';
import { MemberDisk } from './member-disk.ts';
import { MemberNetwork } from './network.ts';
import { SimMember } from './sim-member.ts';

export const deviceBytes = 2 ** 40;

/** Names are never reused. */
export const machineNumber = (number: number) => ({
  name: `m${number}`,
  id: String(number).padStart(16, '0'),
  host: `machine-${number}`,
  portBase: 8080,
  region: 1,
});

export class SimCluster {
  readonly scene: SimulationRun;
  readonly network: MemberNetwork;
  readonly copies: Copies;
  readonly checks: Checks;
  readonly clocks = new SimClocks(this);
  /** Both by machine name. Only processes that are alive are listed. */
  readonly disks = new Map<string, MemberDisk>();
  readonly processes = new Map<string, SimMember>();
  rollbacks = 0;
  /** An unexpected error, which ends the run. */
  private failure: unknown;
  private deviceCount = 0;

  constructor(scene: SimulationRun) {
    this.scene = scene;
    this.network = new MemberNetwork(scene);
    const value = firstRecord(this.newDeviceIds(3));
    const promised = { term: 1, controller: 'm1' };
    const entry = { ...promised, serial: 1, voters: ['m1'], formerVoters: ['m1'], value };
    const record = { promised, accepted: entry, committed: entry };
    const disk = new MemberDisk(machineNumber(1).id, record, scene.random);
    disk.identityVersion = { term: 1, serial: 1, count: 0 };
    this.disks.set('m1', disk);
    this.copies = new Copies(disk.map.ring);
    this.checks = new Checks(this, value);
    this.start('m1');
  }

  newDeviceIds(count: number): number[] {
    return Array.from({ length: count }, () => this.deviceCount++);
  }

  /** Does nothing if the machine is running, or has learned of its removal. */
  start(name: string): void {
    const disk = this.disks.get(name);
    if (disk === undefined || this.processes.has(name)) return;
    const clock = this.clocks.open(name);
    const store = disk.open(clock);
    clock.isAlive = store !== undefined;
    if (store === undefined) return;
    const member = new SimMember(this, { disk, store, clock });
    this.processes.set(name, member);
    this.watch(member.start());
  }

  crash({ name, clock }: SimMember): void {
    clock.isAlive = false;
    this.processes.delete(name);
  }

  /** The member whose control plane has the newest term. */
  findController(): SimMember | undefined {
    const { term } = this.checks;
    return [...this.processes.values()].find(({ controlPlaneTerm }) => controlPlaneTerm === term);
  }

  /** The devices of a removed member count as lost. */
  reaches(from: string, device: number): boolean {
    const { network, checks, processes } = this;
    const owner = checks.record.members.find(({ devices }) =>
      devices.some(({ id }) => id === device),
    );
    if (owner === undefined || !processes.has(owner.name)) return false;
    return !network.isCut(from, owner.name) && !network.isCut(owner.name, from);
  }

  /** Advances virtual time until `work` is done or a check fails. */
  async drive(work: Promise<unknown>): Promise<void> {
    let isDone = false;
    this.watch(
      work.then(() => {
        isDone = true;
      }),
    );
    while (!isDone && this.scene.violations.size === 0) {
      // Streams need several ticks for one message, and no virtual time may pass in between.
      await setImmediate();
      if (this.failure !== undefined) throw this.failure;
      this.checks.checkProcesses();
      this.clocks.check();
      this.scene.clock.step();
    }
  }

  watch(work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      this.failure ??= error;
    });
  }
}

/** As `writeFirstMember` leaves it: one machine has all three replicas. */
function firstRecord(ids: readonly number[]): ClusterRecord {
  const self: MemberEntry = {
    ...machineNumber(1),
    processName: 'pileus',
    zone: 1,
    state: 'active',
    devices: ids.map((id) => ({ id, sizeBytes: deviceBytes })),
    isPlaced: false,
  };
  const { host: ip, port } = addressOf(self, 'storage');
  const devices = ids.map((id) => ({
    ...newDevice({ id, region: 1, zone: 1, ip, port, device: deviceName(id) }),
    weight: 100,
    meta: '',
  }));
  const ring = buildClusterRing({
    partPower: 4,
    replicas: 3,
    overload: 0,
    minPartHours: 0,
    seed: 0,
    devices,
  });
  const map = encodeMap({ clusterId: 'simulated', epoch: 1, ring, nodes: [] });
  return { members: [self], removed: [], map, files: {}, values: {} };
}
