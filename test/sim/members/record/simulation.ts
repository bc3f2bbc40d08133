/**
 * Members that claim terms at any moment, change the map and the membership, and revoke keys, while
 * they crash and their links are cut or slow. Checked: the maps that take effect anywhere form one
 * chain, and no member with a lease lacks an acknowledged revocation.
 */
import { SimulationRun } from '../../failover/scene.ts';
import { drive } from '../../simulation/drive.ts';
import type { SimulationReport } from '../../simulation/simulation.ts';
import type { SimulationOptions } from '../../simulation/simulation-options.ts';
import { type SimCluster, type SimMap, SimMember, unreachable } from './sim-member.ts';

const names = ['a', 'b', 'c', 'd', 'e'];
const timeoutMs = 3_500;

export async function simulateMemberRecord(options: SimulationOptions): Promise<SimulationReport> {
  const cluster = new Members(new SimulationRun(options));
  await drive(cluster.scene.clock, { failure: undefined }, cluster.run());
  return cluster.scene.report();
}

class Members implements SimCluster {
  readonly scene: SimulationRun;
  private readonly members = new Map<string, SimMember>();
  /** By sender and receiver. */
  private readonly cuts = new Set<string>();
  private readonly mapIds = new Map<number, number>();
  private readonly database = { term: 0, revocations: 0, acknowledged: 0 };
  private readonly busy = new Set<SimMember>();
  private newest: SimMap = { members: names.slice(0, 3), epoch: 1, id: 1, parent: 0 };
  private lastId = 1;

  constructor(scene: SimulationRun) {
    this.scene = scene;
    const promised = { term: 1, controller: 'a' };
    const voters = this.newest.members;
    const entry = { ...promised, serial: 1, voters, formerVoters: voters, value: this.newest };
    const record = { promised, accepted: entry, committed: entry };
    const version = { term: 1, serial: 1, count: 0 };
    for (const name of names)
      this.members.set(name, new SimMember(name, { record, version, revocations: 0 }, this));
  }

  async run(): Promise<void> {
    const { scene } = this;
    while (!scene.isOver) {
      await scene.clock.sleep(300 + scene.random.below(400));
      if (scene.random.below(8) === 0) this.fault();
      for (const member of this.members.values()) {
        if (!member.isAlive || !member.record.value.members.includes(member.name)) continue;
        for (const to of member.others) void scene.attempt(() => member.heartbeat(to));
        if (this.busy.has(member)) continue;
        this.busy.add(member);
        void scene.attempt(() => this.act(member)).then(() => this.busy.delete(member));
      }
      this.checkLeases();
    }
  }

  async call<T>(from: SimMember, to: string, work: (member: SimMember) => Promise<T>): Promise<T> {
    await this.travel(from, to);
    const member = this.members.get(to);
    if (member?.isAlive !== true) throw unreachable();
    const answer = await work(member);
    await this.travel(member, from.name);
    if (!from.isAlive) throw unreachable();
    return answer;
  }

  tookEffect(map: SimMap): void {
    for (const [epoch, id] of [
      [map.epoch, map.id],
      [map.epoch - 1, map.parent],
    ] as const) {
      this.scene.check(
        (this.mapIds.get(epoch) ?? id) === id,
        `two maps took effect as epoch ${epoch}`,
      );
      this.mapIds.set(epoch, id);
    }
    if (map.epoch > this.newest.epoch) this.newest = map;
  }

  private async travel(from: SimMember, to: string): Promise<void> {
    const { clock, random } = this.scene;
    const isLost = !from.isAlive || this.cuts.has(from.name + to);
    this.scene.messages++;
    await clock.sleep(random.below(random.below(isLost ? 2 : 30) === 0 ? timeoutMs : 20));
    if (isLost) throw unreachable();
  }

  private async act(member: SimMember): Promise<void> {
    const { random } = this.scene;
    if (member.record.isLeading)
      await (random.below(2) === 0 ? this.changeMap(member) : this.revoke(member));
    else if (random.below(60) === 0) await this.lead(member);
    else return;
    this.scene.operations++;
  }

  /** Also with a term that is stale, or that another member claims too. */
  private async lead({ name, record, identity }: SimMember): Promise<void> {
    const term = record.state.promised.term + this.scene.pick([0, 1, 1, 2]);
    await identity.lead(await record.lead(term));
    if (!record.isLeading) identity.follow();
    this.database.term = Math.max(this.database.term, term);
    this.scene.note(`${name} leads term ${term}`);
  }

  private changeMap({ name, record }: SimMember): Promise<void> {
    const { scene } = this;
    const other = scene.random.below(6) === 0 ? scene.pick(names) : name;
    return record.update(({ members, epoch, id }) => {
      const toggled = members.includes(other)
        ? members.filter((one) => one !== other)
        : [...members, other];
      const next = other === name ? members : toggled;
      scene.note(`${name} proposes map ${epoch + 1} of ${next.join('')}`);
      return { members: next, epoch: epoch + 1, id: ++this.lastId, parent: id };
    });
  }

  private async revoke(member: SimMember): Promise<void> {
    const { database } = this;
    // The database fences a deposed controller once its successor has started.
    if (member.record.state.promised.term < database.term) throw unreachable();
    const revocations = ++database.revocations;
    member.write({ revocations });
    await member.identity.publish();
    if (!member.isAlive) return;
    this.scene.note(`${member.name} acknowledges revocation ${revocations}`);
    database.acknowledged = Math.max(database.acknowledged, revocations);
    this.checkLeases();
  }

  private checkLeases(): void {
    const { acknowledged } = this.database;
    for (const { name, isAlive, identity, disk } of this.members.values())
      if (isAlive && this.newest.members.includes(name) && identity.isCurrent())
        this.scene.check(
          disk.revocations >= acknowledged,
          `${name} serves without revocation ${acknowledged}`,
        );
  }

  private fault(): void {
    const { scene, cuts, members } = this;
    const [member, other] = [scene.pick([...members.values()]), scene.pick(names)];
    const { name } = member;
    const kind = scene.pick([
      'crash',
      'restart',
      'restart',
      'isolate',
      'cut',
      'cut',
      'heal',
    ] as const);
    scene.fault(`${kind} ${name}${kind === 'cut' ? other : ''}`);
    if (kind === 'crash') member.isAlive = false;
    else if (kind === 'cut') cuts.add(name + other);
    else if (kind === 'heal') cuts.clear();
    else if (kind === 'isolate') for (const to of names) cuts.add(name + to).add(to + name);
    else
      for (const dead of members.values())
        if (!dead.isAlive) members.set(dead.name, new SimMember(dead.name, dead.disk, this));
  }
}
