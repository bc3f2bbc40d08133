/**
 * The controller's loop that makes the map and the ring follow the list of members. Each step
 * follows from the record alone, so the next controller continues it.
 *
 *  1. New addresses and moved disks are recorded, and a joining member that answers heartbeats
 *     becomes active.
 *  2. The map gets the members' nodes and the term, and the ring their addresses.
 *  3. A ring change fills new members, drains departing ones, and puts each device into the zone
 *     and region of its member. A running change is redirected.
 *  4. Members and devices that have left the ring are dropped from the record.
 */

import { Gate, sumOf } from '#common';
import {
  alignedWith,
  type Growth,
  machineOf,
  type Ring,
  redundantDomainsMin,
  waveSizeOf,
} from '#ring';
import type { ClusterMap, ClusterNode } from '../../cluster-map.ts';
import { addressOf } from '../../ports.ts';
import {
  activeMembers,
  type ClusterRecord,
  type MemberEntry,
  withMember,
  withoutMembers,
} from '../../record/cluster-record.ts';
import { formRing, keptDevices } from '../../record/form-ring.ts';
import { removedDevices, removedNodeName } from '../../removed-devices.ts';
import { knowsClasses, surveyClasses, trialGrowth } from '../../ring/class-survey.ts';
import { bucketCodes, codesInUse, findGrowth, widthProblems } from '../../ring/code-width.ts';
import type { ApprovedRing } from '../../ring/failure-domains.ts';
import { type DeviceDisks, drivesOf, surveyDisks, surveyPlanned } from '../../ring/hardware.ts';
import { isMisplaced, withNodeAddresses } from '../../ring/node-addresses.ts';
import { type Hardware, movesByTable } from '../../ring/ring-plan.ts';
import { type ChangingRings, findSpaceObstacle } from '../../status/drain-obstacles.ts';
import { type RingChangeCase, withoutAsking } from '../../status/survival.ts';
import type { Member } from '../member.ts';
import type { MemberCore } from '../member-core.ts';
import type { RingParts } from '../member-parts.ts';
import { memberOf } from '../mesh/mesh.ts';

/** A wave costs two maps whatever it moves, so small partitions move in larger waves. */
const waveBytes = 256 * 1024 * 1024;
/** The number of partitions that are measured to estimate the size of a change. */
const sampledMax = 64;
const spaceCheckMs = 60_000;

const idsOf = (members: readonly MemberEntry[]) =>
  members.flatMap(({ devices }) => devices.map(({ id }) => id));
const hasAny = (ring: Ring | undefined, ids: readonly number[]) =>
  ids.some((id) => ring?.devices[id] !== undefined);

export class Reconciler {
  /** This lock is held by every change of the members or their devices. */
  readonly lock = new Gate({ name: 'member changes', inFlightMax: 1, waitingMax: 100 });
  /** The members have too few devices or too little space for the ring that they should have. */
  isBlocked = false;
  readonly removalChecks: ((member: Member) => Promise<void>)[] = [];
  private fullUntilMs = 0;
  /** Until then, a wasteful rebuild waits for a new machine. */
  private replacementDueMs: number | undefined;
  private isUnbalanced = false;
  private readonly core: MemberCore;
  private readonly data: RingParts;

  constructor(core: MemberCore, data: RingParts) {
    this.core = core;
    this.data = data;
  }

  step(signal: AbortSignal): Promise<'idle'> {
    return this.lock.within<'idle'>(async () => {
      if (!this.core.hasQuorum()) return 'idle';
      await this.recordAddresses();
      await this.recordDisks();
      await this.activate();
      await this.updateMap(signal);
      await this.updateRing(signal);
      await this.dropDeparted(signal);
      return 'idle';
    });
  }

  async checkRemoval(member: MemberEntry): Promise<void> {
    for (const check of this.removalChecks) await check(memberOf(member));
  }

  async updateMap(signal: AbortSignal): Promise<void> {
    const { membership } = this.core;
    const textOf = ({ term, controller, members, nodes }: ClusterMap) =>
      JSON.stringify([term, controller, members, nodes]);
    const wanted = this.mapOf(membership.map);
    if (textOf(wanted) !== textOf(membership.map) || wanted.ring !== membership.map.ring)
      await membership.change((map) => this.mapOf(map), signal);
  }

  /** The ring for this record; undefined if its members have too few devices. */
  private plan(
    record: ClusterRecord,
    hardware: Pick<Hardware, 'driveOf' | 'growth'> = {},
  ): Ring | undefined {
    const { members } = record;
    const { ring, next } = this.core.membership.map;
    const stored = this.data.replicator.status().fragments.codes;
    const policies = this.data.objects.codingPolicies;
    return formRing({
      isTooNarrow: (devices) => widthProblems({ stored, policies }, devices).length > 0,
      ring: next ?? ring,
      goal: withNodeAddresses(this.data.change.finalRing(), this.core.membership.map.nodes),
      members: members.filter(({ state }) => state === 'active'),
      leaving: new Set(this.leavingOf(record)),
      portOf: (member) => addressOf(member, 'storage').port,
      ...hardware,
    });
  }

  /** `planned` has the devices that the ring will have. */
  private async findGrowth(planned?: Ring): Promise<Growth | undefined> {
    const { core, data } = this;
    const sources = { ...data, membership: core.membership, policies: data.objects.codingPolicies };
    // A census that lists all buckets could wait for the machine that is being removed.
    const growth = await findGrowth(sources, []);
    const { map } = core.membership;
    if (growth === undefined || !knowsClasses(map.ring)) return growth;
    const disks = await surveyPlanned(core.membership, planned ?? map.ring);
    const { replicator } = data;
    const goal = data.change.finalRing();
    return { ...growth, classes: await surveyClasses({ ring: map.ring, goal, disks, replicator }) };
  }

  /** The change to the ring for this record; undefined if there is no such ring. */
  async forecast(record: ClusterRecord): Promise<RingChangeCase | undefined> {
    const { membership } = this.core;
    const { change, objects } = this.data;
    const ofBuckets = await bucketCodes(this.data);
    const disks = await surveyDisks(membership);
    const after = this.plan(record, { driveOf: drivesOf(disks), growth: await this.findGrowth() });
    if (after === undefined) return undefined;
    const { nodes } = membership.map;
    const sources = { ...this.data, membership, policies: objects.codingPolicies };
    const codes = codesInUse(sources, after, ofBuckets);
    return { before: change.finalRing(), after, sites: { nodes, disks }, codes };
  }

  /**
   * Begins a ring change, or gives the running one a new target. A wave that waits for the `dead`
   * devices is abandoned.
   */
  retarget(
    plan: (rings: ChangingRings) => ApprovedRing,
    dead: readonly number[],
    signal: AbortSignal,
  ): Promise<void> {
    const { membership } = this.core;
    const { change } = this.data;
    return this.lock.within(async () => {
      const growth = await this.findGrowth();
      await change.redirect(async () => {
        if (dead.some((id) => (membership.map.next?.devices[id]?.weight ?? 0) > 0))
          await change.abandonWave(signal);
        const { ring, next } = membership.map;
        return this.measured(
          plan({ ring: next ?? ring, goal: change.finalRing(), growth }),
          signal,
        );
      });
      await this.core.commit();
    });
  }

  /** Plans the ring again although no device comes or goes, as after a forced recovery. */
  rebalance(): void {
    this.isUnbalanced = true;
  }

  private leavingOf({ members, removed }: ClusterRecord): number[] {
    const leaving = members.filter(({ state }) => state === 'leaving');
    return [...idsOf([...removed, ...leaving]), ...removedDevices(this.core.membership.map)];
  }

  private async recordAddresses(): Promise<void> {
    const { core } = this;
    const isReachable = (name: string) => core.mesh.isReachable(name);
    const moves = core.addresses.findMoves(core.record.value.members, isReachable);
    if (moves.length === 0) return;
    await core.commit((record) => moves.reduce((all, one) => withMember(all, one.id, one), record));
  }

  private async recordDisks(): Promise<void> {
    const { core } = this;
    const { members } = core.record.value;
    if (core.disks.locate(members) === members) return;
    await core.commit((record) => ({ ...record, members: core.disks.locate(record.members) }));
  }

  /** Waves would wait for a disk that is missing, so the replicas are dispersed again after it. */
  private async isOutOfPlace(goal: Ring): Promise<boolean> {
    const { membership } = this.core;
    if (!isMisplaced(goal, membership.map.nodes)) return false;
    const disks = await surveyDisks(membership);
    return goal.devices.every((one) => one === undefined || one.weight === 0 || disks.has(one.id));
  }

  private async activate(): Promise<void> {
    const { core } = this;
    for (const member of core.record.value.members) {
      // The member will vote on identity, so it must have a copy of identity.
      const hasCopy = (core.mesh.others.get(member.name)?.last?.identity.term ?? 0) > 0;
      if (member.state !== 'joining' || !hasCopy) continue;
      this.isBlocked = false;
      // Appended, so that the order of active members never changes.
      await core.commit((record) => {
        const others = record.members.filter(({ id }) => id !== member.id);
        return { ...record, members: [...others, { ...member, state: 'active' }] };
      });
    }
  }

  private mapOf(map: ClusterMap): ClusterMap {
    const { term, controller, value } = this.core.record.state.committed;
    const active = activeMembers(value);
    const draining = value.removed.filter((one) => this.isInRing(one));
    const ids = new Set(idsOf([...active, ...value.removed]));
    const isStorageNode = ({ name, devices }: ClusterNode) =>
      !devices.some((id) => ids.has(id)) && !map.members?.some((one) => one.name === name);
    const nodeOf = (member: MemberEntry, name: string): ClusterNode => ({
      name,
      ...addressOf(member, 'storage'),
      devices: idsOf([member]),
      region: member.region,
      zone: member.zone,
    });
    const nodes = [
      ...active.map((member) => nodeOf(member, member.name)),
      ...draining.map((one) => nodeOf(one, removedNodeName(one))),
      ...map.nodes.filter(isStorageNode),
    ];
    const members = active.map((member) => ({ name: member.name, ...addressOf(member, 'hosts') }));
    // A running change would bring back the addresses of its target.
    const ring = this.data.change.isRunning ? map.ring : withNodeAddresses(map.ring, nodes);
    return { ...map, term, controller, members, nodes, ring };
  }

  private async updateRing(signal: AbortSignal): Promise<void> {
    const { core, data } = this;
    const { members, removed } = core.record.value;
    const { ring } = core.membership.map;
    const dead = [...idsOf(removed), ...removedDevices(core.membership.map)];
    const running = data.change.target();
    // The change is being undone, which cannot end if it leads back to a dead device.
    const isUndoing = running === undefined && data.change.isRunning;
    if (isUndoing && !hasAny(ring, dead) && !this.isUnbalanced) return;
    const goal = running ?? ring;
    const unplaced = members.filter(({ state, isPlaced }) => state === 'active' && !isPlaced);
    const isNeeded =
      this.isUnbalanced ||
      hasAny(goal, this.leavingOf(core.record.value)) ||
      (unplaced.length > 0 ? core.mesh.list().length > 1 : await this.isOutOfPlace(goal));
    if (!hasAny(goal, dead)) this.replacementDueMs = undefined;
    const nowMs = core.membership.clock.monotonicMs();
    const isIdle = unplaced.length === 0 && !data.change.isRunning;
    if (isNeeded && isIdle && nowMs < Math.max(this.fullUntilMs, this.replacementDueMs ?? 0))
      return;
    const draft = isNeeded ? this.plan(core.record.value) : undefined;
    const { nodes } = core.membership.map;
    const disks: DeviceDisks = draft ? await surveyDisks(core.membership) : new Map();
    const growth = draft && trialGrowth(ring, disks);
    const target = growth ? this.plan(core.record.value, { growth }) : draft;
    const shortage =
      target && unplaced.length === 0
        ? findSpaceObstacle({ before: ring, after: target, sites: { nodes, disks }, codes: [] })
        : undefined;
    this.fullUntilMs = shortage === undefined ? 0 : nowMs + spaceCheckMs;
    this.isBlocked = isNeeded && (target === undefined || shortage !== undefined);
    if (this.isBlocked && data.change.isRunning && hasAny(goal, dead))
      return this.cancelChange(signal);
    if (target === undefined || this.isBlocked) return;
    if (isIdle && hasAny(goal, dead) && this.replacementDueMs === undefined) {
      const isWasteful = await this.isWasteful(target, signal);
      this.replacementDueMs = nowMs + (isWasteful ? core.settings.drainAfterMs : 0);
      if (nowMs < this.replacementDueMs) return;
    }
    this.isUnbalanced = false;
    const hardware = { driveOf: drivesOf(disks), growth: await this.findGrowth(target) };
    await data.change.redirect(async () => {
      // A wave cannot end while one of its owners is dead.
      const { next } = core.membership.map;
      if (dead.some((id) => (next?.devices[id]?.weight ?? 0) > 0))
        await data.change.abandonWave(signal);
      // Joins and removals were judged before they entered the record.
      return this.measured(withoutAsking(this.plan(core.record.value, hardware) ?? goal), signal);
    });
    await core.commit((record) =>
      unplaced.reduce((all, { id }) => withMember(all, id, { isPlaced: true }), record),
    );
  }

  /** Too few machines remain to spread the replicas, so the next join would move them again. */
  private async isWasteful(target: Ring, signal: AbortSignal): Promise<boolean> {
    const used = target.devices.flatMap((one) => (one !== undefined && one.weight > 0 ? one : []));
    if (new Set(used.map(machineOf)).size >= redundantDomainsMin) return false;
    return (await this.measured(target, signal)).plannedBytes > waveBytes;
  }

  /** The change would wait for dead devices for ever, and keep the operator from adding a disk. */
  private async cancelChange(signal: AbortSignal): Promise<void> {
    const { core, data } = this;
    await data.change.redirect(async () => {
      if (core.membership.map.next !== undefined) await data.change.abandonWave(signal);
      return undefined;
    });
    for (const member of activeMembers(core.record.value))
      if (member.isPlaced && !hasAny(core.membership.map.ring, idsOf([member])))
        await core.commit((record) => withMember(record, member.id, { isPlaced: false }));
  }

  private async measured<Target extends Ring>(target: Target, signal: AbortSignal) {
    const { membership, settings } = this.core;
    const { replicator } = this.data;
    const rings = { ring: membership.map.ring, target: alignedWith(target, membership.map.ring) };
    let [plannedBytes, moveCount] = [0, 0];
    for (const { partitions: moving, width } of movesByTable(replicator, rings)) {
      const stride = Math.ceil(moving.length / sampledMax);
      const partitions = [...new Set(moving.filter((_, at) => at % stride === 0))];
      const { partPower, classes } = rings.target;
      const sizes = await replicator.measure({ partitions, partPower, classes, width }, signal);
      plannedBytes += Math.round(
        (sumOf([...sizes.values()]) / Math.max(1, sizes.size)) * moving.length,
      );
      moveCount = Math.max(moveCount, new Set(moving).size);
    }
    const fitting = Math.floor((waveBytes * moveCount) / Math.max(1, plannedBytes));
    const size = Math.max(
      waveSizeOf(rings.target, { partitionsMax: settings.waveMovesMax }),
      Math.min(fitting, rings.target.partitionCount),
    );
    return { target, plannedBytes, partitionsMax: Math.ceil(size / 2 ** rings.target.doublings) };
  }

  private async dropDeparted(signal: AbortSignal): Promise<void> {
    const { core } = this;
    if (this.data.change.isRunning) return;
    const { ring } = core.membership.map;
    for (const member of activeMembers(core.record.value)) {
      const devices = keptDevices(member, ring);
      if (member.state === 'leaving') {
        if (hasAny(ring, idsOf([member])) || member.id === core.mesh.self.id) continue;
        // The member may have got a server or a local volume during the drain.
        await this.checkRemoval(member);
        await core.commit((record) => withoutMembers(record, [member.name]));
      } else if (devices.length < member.devices.length)
        await core.commit((record) => withMember(record, member.id, { devices }));
    }
    const removed = core.record.value.removed.filter((one) => this.isInRing(one));
    if (removed.length === core.record.value.removed.length) return;
    await this.updateMap(signal);
    await core.commit((record) => ({ ...record, removed }));
  }

  private isInRing(member: MemberEntry): boolean {
    const { ring, next } = this.core.membership.map;
    return [ring, next, this.data.change.target()].some((one) => hasAny(one, idsOf([member])));
  }
}
