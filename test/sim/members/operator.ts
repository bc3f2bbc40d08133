/** What operators, elections and control planes ask of the members. Any request may fail. */
import { unlessLate } from '#common';
import type { JoinRequest } from '#membership/members/joining/join-request';
import { activeMembers, decodeRecord } from '#membership/record/cluster-record';
import { version } from '#membership/version';
import { markerOf } from './checks.ts';
import { deviceBytes, machineNumber, type SimCluster } from './cluster.ts';
import { MemberDisk } from './member-disk.ts';
import type { SimMember } from './sim-member.ts';

const membersMax = 5;
/** A request to a process that dies is never answered. */
const requestMsMax = 20_000;

export function applicationOf(number: number): JoinRequest {
  const sizes = Array.from({ length: 1 + (number % 2) }, () => deviceBytes);
  const machine = machineNumber(number);
  return { ...machine, secret: '', version, isNameChosen: true, deviceBytes: sizes, facts: {} };
}

export class Operator {
  private readonly cluster: SimCluster;
  private readonly running = new Set<string>();
  /** A join that fails is repeated by the same machine. */
  private joiner = 2;
  private lastMarker = 0;
  private revocations = 0;

  constructor(cluster: SimCluster) {
    this.cluster = cluster;
  }

  /** One round of requests. Each member claims a term once in `claimOdds` rounds. */
  act(claimOdds: number): void {
    const { scene, processes, checks } = this.cluster;
    const chance = (odds: number) => scene.random.below(odds) === 0;
    const { members } = checks.record;
    for (const member of processes.values()) {
      if (member.disk.isRemoved && chance(4)) this.cluster.crash(member);
      else if (member.controlPlaneTerm === undefined) {
        if (chance(member.core.controller === undefined ? 12 : claimOdds))
          this.claim(member, scene.pick([0, 1, 1, 2]));
      } else if (chance(2)) this.revoke(member);
      else if (chance(3)) this.writeMarker(member);
      else if (members.length > 2 && chance(8)) this.remove(member, scene.pick(members).name);
      else if (chance(60)) this.resign(member);
      const mayGrow = members.length < membersMax && member.clock.isAlive;
      if (mayGrow && chance(members.length < 3 ? 2 : 30)) this.join(member);
    }
  }

  /** One round of requests that leave the members as they are. */
  write(): void {
    const { scene, processes } = this.cluster;
    for (const member of processes.values()) {
      if (member.controlPlaneTerm !== undefined) {
        this.revoke(member);
        this.writeMarker(member);
      } else if (member.core.controller === undefined && scene.random.below(6) === 0)
        this.claim(member, 1);
    }
  }

  /** After the faults: only what the cluster needs from outside to converge. */
  assist(): void {
    const { scene, processes, checks, disks } = this.cluster;
    const { members } = checks.record;
    const controller = this.cluster.findController();
    const active = members.flatMap(
      ({ name, state }) => (state === 'active' && processes.get(name)) || [],
    );
    // From three members on, a controller emerges by itself, and one that leaves hands over.
    if (controller === undefined || !active.includes(controller)) {
      const isManual = active.length > 0 && activeMembers(checks.record).length < 3;
      if (isManual && scene.random.below(10) === 0) this.claim(scene.pick(active), 1);
    } else if (active.length < 3 || members.some(({ name }) => !disks.has(name))) {
      if (members.every(({ name, state }) => state !== 'joining' || !disks.has(name)))
        this.join(controller);
    }
  }

  /** `step` 0 claims a term that is taken, and two members may claim the same one. */
  private claim(member: SimMember, step: number): void {
    const { leadership } = member.role;
    const term = leadership.highestTerm() + step;
    this.request(member, `${member.name} claims a term`, () => leadership.lead(term));
  }

  private resign(member: SimMember): void {
    const how = this.cluster.scene.random.below(2) === 0 ? 'orderly' : undefined;
    this.request(member, `${member.name} resigns`, () => member.role.leadership.resign(how));
  }

  private join(through: SimMember): void {
    const { cluster } = this;
    const number = this.joiner;
    const application = applicationOf(number);
    const { name, id } = application;
    this.request(through, `${name} joins`, async () => {
      const record = decodeRecord(await through.role.admit(application), 'the welcome');
      if (number !== this.joiner) return;
      this.joiner++;
      cluster.disks.set(name, new MemberDisk(id, record, cluster.scene.random));
      cluster.start(name);
    });
  }

  private remove(member: SimMember, name: string): void {
    this.request(member, `${name} is removed`, () =>
      member.calls['node-remove']({ name, force: true }, () => {}),
    );
  }

  private writeMarker(member: SimMember): void {
    this.request(member, `${member.name} writes a shared value`, () =>
      member.core.commit((record) => {
        const { serial, id } = markerOf(record);
        const marker = { serial: serial + 1, id: ++this.lastMarker, parent: id };
        return { ...record, values: { marker } };
      }),
    );
  }

  private revoke(member: SimMember): void {
    const { checks } = this.cluster;
    this.request(member, `${member.name} revokes a key`, async () => {
      if (member.controlPlaneTerm !== checks.term) return;
      const count = ++this.revocations;
      member.disk.revocations = count;
      await member.core.identity.replica.publish();
      checks.acknowledgedRevocations = Math.max(checks.acknowledgedRevocations, count);
    });
  }

  /** Runs `work` in the member's process, unless the same request is still running. */
  private request(member: SimMember, what: string, work: () => Promise<unknown>): void {
    const { cluster, running } = this;
    const { scene } = cluster;
    if (running.has(what)) return;
    running.add(what);
    const outcome = new Promise<void>((resolve) => member.clock.run(resolve)).then(async () => {
      const code = await scene.attempt(work);
      if (code === undefined) scene.operations++;
      scene.note(`${what}: ${code ?? 'done'}`);
    });
    cluster.watch(unlessLate(scene.clock, requestMsMax, outcome).then(() => running.delete(what)));
  }
}
