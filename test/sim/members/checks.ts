/** The properties that the members must keep. `DESIGN.md` lists them. */
import { isDeepStrictEqual } from 'node:util';
import { type ClusterMap, decodeMap } from '#membership/cluster-map';
import type { ClusterRecord } from '#membership/record/cluster-record';
import { type Entry, isNewer } from '#membership/record/replicated-record';
import { machineOf } from '#ring';
import type { SimulationRun } from '../failover/scene.ts';
import { type Copies, ownersOf } from './devices.ts';
import type { MemberDisk } from './member-disk.ts';
import type { SimMember } from './sim-member.ts';

/** What the checks read of the simulated cluster. */
interface CheckedCluster {
  readonly scene: SimulationRun;
  readonly copies: Copies;
  readonly disks: ReadonlyMap<string, MemberDisk>;
  readonly processes: ReadonlyMap<string, SimMember>;
  findController(): SimMember | undefined;
}

/** A shared value with the IDs of its last writes, so that a lost or forked write is visible. */
export interface Marker {
  readonly serial: number;
  readonly id: number;
  readonly parent: number;
}

export const markerOf = ({ values }: ClusterRecord): Marker =>
  (values.marker as Marker | undefined) ?? { serial: 0, id: 0, parent: 0 };

export class Checks {
  /** The newest that has taken effect on any member. */
  record: ClusterRecord;
  /** Of the newest control plane. The database fences older ones. */
  term = 0;
  acknowledgedRevocations = 0;
  private readonly cluster: CheckedCluster;
  private map: ClusterMap;
  private readonly records = new WeakSet<ClusterRecord>();
  private readonly maps = new Map<number, ClusterRecord['map']>();
  private readonly markers = new Map<number, number>();
  private readonly controllers = new Map<number, string>();
  private position = { term: 1, serial: 1 };

  constructor(cluster: CheckedCluster, record: ClusterRecord) {
    this.cluster = cluster;
    this.record = record;
    this.map = decodeMap(record.map, 'the record');
  }

  /** An entry of the record has taken effect on a member. */
  committed(entry: Entry<ClusterRecord>): void {
    const { value } = entry;
    if (isNewer(entry, this.position)) [this.position, this.record] = [entry, value];
    if (this.records.has(value)) return;
    this.records.add(value);
    const { serial, id, parent } = markerOf(value);
    this.checkChain(this.markers, serial, id, 'shared values');
    this.checkChain(this.markers, serial - 1, parent, 'shared values');
    this.checkChain(this.maps, value.map.epoch, value.map, 'maps');
    if (value.map.epoch > this.map.epoch) this.checkNewMap(decodeMap(value.map, 'the record'));
  }

  controlPlaneStarted(member: string, term: number): void {
    this.cluster.scene.note(`${member} starts the control plane of term ${term}`);
    this.checkChain(this.controllers, term, member, 'controllers');
    this.term = Math.max(this.term, term);
  }

  /** Holds between any two events. */
  checkProcesses(): void {
    const { scene, processes } = this.cluster;
    for (const { name, core, disk, controlPlaneTerm } of processes.values()) {
      if (controlPlaneTerm !== undefined && controlPlaneTerm < core.record.state.promised.term)
        scene.violations.add(`the control plane of ${name} runs after it was deposed`);
      const isStale = disk.revocations < this.acknowledgedRevocations;
      if (isStale && this.isMember(name) && core.identity.replica.isCurrent())
        scene.violations.add(`${name} serves without revocation ${this.acknowledgedRevocations}`);
    }
  }

  isMember(name: string): boolean {
    return this.record.members.some((member) => member.name === name);
  }

  /** Why the cluster has not converged yet. */
  findUnsettled(): string | undefined {
    const { members, removed } = this.record;
    const { ring, next, nodes, epoch } = this.map;
    const controller = this.cluster.findController();
    if (controller === undefined) return 'there is no controller';
    if (members.length < 3) return 'there are fewer than three members';
    for (const { name, state, isPlaced, devices } of members) {
      const core = this.cluster.processes.get(name)?.core;
      if (state !== 'active') return `${name} is still ${state}`;
      if (!isPlaced) return `the devices of ${name} have no weights`;
      if (core?.isServing() !== true) return `${name} does not serve`;
      if (!core.clock.isConfirmed()) return `${name} has no confirmed time`;
      const addresses = [
        nodes.find((node) => node.name === name)?.host,
        ring.devices[devices[0]?.id ?? -1]?.ip,
      ];
      if (addresses.some((host) => host !== core.mesh.self.host))
        return `the map has an old address of ${name}`;
      if (core.membership.map.epoch !== epoch) return `${name} has an old map`;
    }
    if (next !== undefined || controller.data.change.isRunning) return 'a ring change is running';
    const owned = members.flatMap(({ devices }) => devices.map(({ id }) => id));
    const used = new Set(ownersOf(ring).flat());
    if ([...used].some((id) => !owned.includes(id))) return 'a removed member keeps a replica';
    if (removed.length > 0 || nodes.length !== members.length)
      return 'a removed member is still listed';
    const admitted = members.flatMap(({ name }) => this.cluster.disks.get(name)?.devices ?? []);
    if (admitted.some((id) => !used.has(id))) return 'a device has no replicas';
    const machinesOf = (partition: number) => new Set(ring.primaries(partition).map(machineOf));
    if (ownersOf(ring).some((_, partition) => machinesOf(partition).size < 3))
      return 'two replicas of a partition share a machine';
    return undefined;
  }

  private checkChain<T>(seen: Map<number, T>, number: number, value: T, what: string): void {
    const isSame = !seen.has(number) || isDeepStrictEqual(seen.get(number), value);
    this.cluster.scene.check(isSame, `two ${what} have the number ${number}`);
    seen.set(number, value);
  }

  private checkNewMap(map: ClusterMap): void {
    const { scene, copies } = this.cluster;
    scene.note(
      `map ${map.epoch} of ${map.nodes.map(({ name }) => name)}${map.next ? ', with a wave' : ''}`,
    );
    scene.check(copies.isComplete(map.ring), `map ${map.epoch} has owners without their data`);
    scene.check(
      this.isFenced(this.map),
      `map ${map.epoch} came before its predecessor was in force`,
    );
    const listed = map.nodes.flatMap(({ devices }) => devices);
    scene.check(
      ownersOf(map.ring)
        .flat()
        .every((id) => listed.includes(id)),
      `map ${map.epoch} has a replica on no node`,
    );
    copies.prune(map);
    this.map = map;
  }

  /** Whether no client of an older map can reach a majority of any partition's owners. */
  private isFenced({ ring, next = ring, nodes, epoch }: ClusterMap): boolean {
    const { processes, disks } = this.cluster;
    // A process that starts accepts no map older than the one on its disk.
    const leastOf = (name: string) =>
      processes.get(name)?.epochs?.least ?? disks.get(name)?.map.epoch ?? 0;
    const open = nodes.flatMap(({ name, devices }) => (leastOf(name) < epoch ? devices : []));
    return [...ownersOf(ring), ...ownersOf(next)].every(
      (owners) => 2 * owners.filter((id) => open.includes(id)).length <= owners.length,
    );
  }
}
