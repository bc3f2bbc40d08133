/** The rebuild simulation: a large cluster loses a disk, a machine and a rack in turn. */

import { noObservers, silentLogger } from '#common';
import { viewOf } from '#membership/cluster-map';
import type { ChangeFile } from '#membership/folder/change-file';
import { Membership } from '#membership/membership';
import { RingChange } from '#membership/ring/ring-change';
import { targetOf } from '#membership/ring/ring-plan';
import { withoutAsking } from '#membership/status/survival';
import type { Code } from '#quorum';
import { Fleet, type FleetOptions } from '../../../replicator/devices/testing/fleet.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import { Verdicts } from '../simulation/verdicts.ts';

export type FleetShape = Pick<
  FleetOptions,
  'machines' | 'devicesPerMachine' | 'racks' | 'partPower'
>;

export interface RebuildOptions {
  readonly seed: number;
  readonly shape?: FleetShape;
  /** `replicas` or `erasure`. */
  readonly without?: readonly string[];
  readonly onResult?: (line: string) => void;
}

const largeFleet: FleetShape = { machines: 100, devicesPerMachine: 12, racks: 10, partPower: 16 };
const trafficRatioMax = 3;
const dayMs = 86_400_000;
const rebuildMsMax = 1_800_000;
const lookEveryMs = 250;
const codes: Readonly<Record<string, Code | undefined>> = {
  replicas: undefined,
  erasure: { k: 4, m: 2 },
};

export async function simulateRebuilds(options: RebuildOptions): Promise<SimulationReport> {
  const { seed, shape = largeFleet, without = [], onResult = () => undefined } = options;
  const violations: string[] = [];
  const totals = { days: 0, operations: 0, messages: 0, faults: 0 };
  for (const [policy, code] of Object.entries(codes)) {
    if (without.includes(policy)) continue;
    const settings = { enabled: true, scrubEveryMs: dayMs, reclaim: 'off' } as const;
    const fleet = new Fleet({ ...shape, seed, settings });
    fleet.onCall = () => {
      totals.messages += 1;
    };
    await fleet.fill(1, code);
    const cluster = new Cluster(fleet);
    for (const [what, devices] of lossesIn(fleet)) {
      const { line, problems } = await cluster.lose(devices);
      totals.faults += 1;
      onResult(`${policy}, ${what}: ${line}`);
      violations.push(...problems.map((problem) => `${policy}, ${what}: ${problem}`));
    }
    const { copiedRows, copiedBlobs } = fleet.coordinator.status();
    totals.operations += copiedRows + copiedBlobs;
    totals.days += fleet.time.monotonicMs() / dayMs;
    await fleet.drive(fleet.coordinator.close());
  }
  const trace = totals.messages.toString(16);
  return { seed, violations, ...totals, trace, reclaimedBlobs: 0, verdicts: new Verdicts() };
}

/** The coordinator's rack survives. */
function lossesIn({ machines, random }: Fleet): [string, readonly number[]][] {
  const others = machines.filter(({ rack }) => rack !== 0);
  const some = () => others.splice(random.below(others.length), 1)[0];
  const [withDisk, machine, inRack] = [some(), some(), some()];
  const rack = machines.filter((one) => one.rack === inRack?.rack);
  return [
    ['a disk', withDisk?.devices.slice(0, 1) ?? []],
    ['a machine', machine?.devices ?? []],
    ['a rack', rack.flatMap(({ devices }) => devices)],
  ];
}

class Cluster {
  private readonly fleet: Fleet;
  private readonly membership: Membership;
  private readonly change: RingChange;
  private file: ChangeFile | undefined;

  constructor(fleet: Fleet) {
    this.fleet = fleet;
    const membership = new Membership({
      map: { clusterId: 'large-cluster', epoch: 1, ring: fleet.ring, nodes: [] },
      saveMap: () => undefined,
      local: new Map(fleet.machine(0).links),
      clock: fleet.time,
      log: silentLogger,
      connect: () => {
        throw new Error('the fleet has its own network');
      },
    });
    let toldEpoch = 1;
    const publish = async ({ epoch }: { readonly epoch: number }) => {
      const others = fleet.machines.slice(1).filter(({ isMute }) => !isMute);
      if (epoch > toldEpoch) await fleet.follow(viewOf(membership.map), epoch, others);
      toldEpoch = epoch;
      return new Set<string>();
    };
    membership.followedBy([fleet.coordinator]);
    membership.publishTo([{ publish }]);
    this.membership = membership;
    this.change = new RingChange({
      membership,
      replicator: fleet.coordinator,
      partitionsMax: 0,
      log: silentLogger,
      observers: noObservers,
      store: {
        load: () => this.file,
        save: (file) => {
          this.file = file;
        },
      },
    });
  }

  async lose(devices: readonly number[]): Promise<{ line: string; problems: string[] }> {
    const { fleet } = this;
    const lost = devices.filter((device) => !fleet.dead.has(device));
    for (const device of lost) fleet.dead.add(device);
    for (const machine of fleet.machines) {
      machine.networkBytes = 0;
      if (machine.devices.every((device) => fleet.dead.has(device))) fleet.kill(machine.index);
    }
    fleet.writtenBytes = 0;
    fleet.controlBytes = 0;
    const startedMs = fleet.time.monotonicMs();
    await fleet.drive(this.remove(lost));
    const seconds = (fleet.time.monotonicMs() - startedMs) / 1000;
    fleet.ring = this.membership.map.ring;
    const traffic = fleet.machines.filter(({ isMute }) => !isMute).map((one) => one.networkBytes);
    const sum = traffic.reduce((all, bytes) => all + bytes, 0);
    const ratio = (Math.max(...traffic) * traffic.length) / sum;
    const missing = await fleet.countMissing();
    const problems = [
      this.file?.state !== 'done' && `the change is ${JSON.stringify(this.change.progress())}`,
      missing > 0 && `${missing} replicas or fragments are missing`,
      !(ratio <= trafficRatioMax) && `one machine carried ${ratio.toFixed(2)} times the mean`,
    ].filter((problem) => problem !== false);
    const line = [
      `${lost.length} devices, ${this.file?.wavesDone} waves, ${seconds.toFixed(0)} s`,
      `${(fleet.writtenBytes / 1024).toFixed(0)} KiB written`,
      `crossing the network ${(sum / 2 / fleet.writtenBytes).toFixed(2)} times`,
      `busiest machine ${ratio.toFixed(2)} times the mean`,
      `${(fleet.controlBytes / 2 ** 20).toFixed(1)} MiB of coordination`,
    ].join(', ');
    return { line, problems };
  }

  private async remove(devices: readonly number[]): Promise<void> {
    const { time, ring } = this.fleet;
    const remove = devices.flatMap((id) => ring.devices[id]?.device ?? []);
    const opened = new AsyncDisposableStack();
    this.change.begin(withoutAsking(targetOf(ring, { weights: {}, remove })), 0);
    this.change.start(opened);
    const endMs = time.monotonicMs() + rebuildMsMax;
    while (this.file?.state === 'running' && time.monotonicMs() < endMs)
      await time.sleep(lookEveryMs);
    await opened.disposeAsync();
  }
}
