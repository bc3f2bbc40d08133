/**
 * Random restores, rollbacks, failovers and losses of a region, against a model of the writes that
 * must survive. `PILEUS_TEST_SEED` is the first seed, and `PILEUS_TEST_ROUNDS` their number.
 *
 * Each write has a sector of its own. A region holds the writes that it has acknowledged or
 * received. A rollback or a loss takes some away; whatever either region still holds must survive,
 * in the volume or in a snapshot. Only a conflict may move writes out of the volume, and a database
 * restore changes no role.
 */
// @slow
import { expect, test } from 'vitest';
import { type Random, seededRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import { type MachineSnapshot, type MirrorNetwork, MirrorRegion } from './mirror-region.ts';
import { createVolume, failOver, filled, seed, verify, withTwoRegions } from './mirror-scene.ts';

const seeds = Number(process.env.PILEUS_TEST_ROUNDS ?? casesOf({ usual: 2, all: 12 }));
const steps = 10;
const strideBytes = 24 * 1024;

interface Site {
  readonly region: MirrorRegion;
  holds: Set<number>;
  readonly snapshots: { readonly machine: MachineSnapshot; readonly held: Set<number> }[];
}

class Storm {
  private readonly network: MirrorNetwork;
  private readonly random: Random;
  private readonly id: string;
  private readonly history: string[] = [];
  private sites: Site[];
  private writes = 0;
  /** The writes that the volume itself must have. */
  private current = new Set<number>();

  constructor(network: MirrorNetwork, random: Random, id: string) {
    this.network = network;
    this.random = random;
    this.id = id;
    this.sites = [...network.regions.values()].map(newSite);
  }

  async step(): Promise<void> {
    const { network, random } = this;
    await this.writeSome();
    await this.heal();
    const { region, holds, snapshots } = this.pick(this.sites);
    if (snapshots.length === 0 || random.below(2) === 0)
      snapshots.push({ machine: await region.snapshot(), held: new Set(holds) });
    // The faults strike at any point of a round.
    await this.writeSome();
    await network.scheduler.clock.sleep(random.below(130));
    network.isCut = true;
    const faults = [this.restore, this.restore, this.rollBack, this.rollBack, this.force];
    for (let count = 1 + random.below(2); count > 0; count--)
      await this.pick(faults).call(this, this.pick(this.sites));
    if (random.below(2) === 0) await this.writeSome();
    await this.heal();
    if (random.below(4) === 0) await this.handOver();
    else if (random.below(6) === 0) await this.replace(this.pick(this.sites));
  }

  private async restore({ region, snapshots }: Site): Promise<void> {
    if (snapshots.length === 0) return;
    this.history.push(`restore ${region.name}`);
    const roleOf = async () => {
      // Listing the lag corrects the rows, as the first poll after a start does.
      await (await region.mirrors()).lag();
      return (await region.stateOf(this.id)).split(' ')[0];
    };
    const role = await roleOf();
    await region.restoreDatabase(this.pick(snapshots).machine);
    expect(await roleOf(), `role after: ${this.history.join(', ')}`).toBe(role);
  }

  private async rollBack(site: Site): Promise<void> {
    if (site.snapshots.length === 0) return;
    this.history.push(`roll back ${site.region.name}`);
    const index = this.random.below(site.snapshots.length);
    // As in ZFS, a rollback destroys the later snapshots.
    site.snapshots.length = index + 1;
    for (const { machine, held } of site.snapshots.slice(index)) {
      await site.region.rollBack(machine);
      site.holds = new Set([...site.holds].filter((write) => held.has(write)));
    }
    this.current.clear();
  }

  private async force({ region }: Site): Promise<void> {
    this.history.push(`force ${region.name}`);
    await failOver(region, region.name);
    this.current.clear();
  }

  private async handOver(): Promise<void> {
    const [primary] = await this.writable();
    const { region } = this.pick(this.sites.filter((site) => site !== primary));
    this.history.push(`hand over to ${region.name}`);
    await failOver(region, region.name);
    await region.reaches(this.id, 'available enabled', 'available failed-over');
    await this.heal();
  }

  private async replace(lost: Site): Promise<void> {
    const name = this.pick([lost.region.name, `site-${this.network.started.length}`]);
    this.history.push(`replace ${lost.region.name} by ${name}`);
    await lost.region.lose();
    const others = this.sites.filter((site) => site !== lost);
    this.sites = [...others, newSite(await MirrorRegion.start(name, this.network))];
    for (const { region, snapshots } of others) {
      await (await region.mirrors()).protect([{ lost: lost.region.name, by: name }]);
      // Rolling back further would also undo the join, which this network does not model.
      snapshots.length = 0;
    }
    await this.heal();
  }

  /** Writes wherever the gateway allows it: after a forced failover, in both regions. */
  private async writeSome(): Promise<void> {
    const writable = await this.writable();
    for (const { region, holds } of writable) {
      const write = ++this.writes;
      this.history.push(`write ${write} in ${region.name}`);
      await region.write(this.id, write * strideBytes, filled(write, 512));
      holds.add(write);
      if (writable.length === 1 && !this.network.isCut) this.current.add(write);
    }
  }

  private async writable(): Promise<Site[]> {
    const writable: Site[] = [];
    for (const site of this.sites)
      if ((await site.region.volumes.get(this.id)).mirror !== true) writable.push(site);
    return writable;
  }

  private async heal(): Promise<void> {
    const { network, sites, id } = this;
    const story = this.history.join(', ');
    network.isCut = false;
    await verify(network, true);
    const states = await network.reach(
      async () => (await Promise.all(sites.map(({ region }) => region.stateOf(id)))).sort().join(),
      (text) => healthy.test(text),
    );
    expect(states, story).toMatch(healthy);
    expect(await verify(network), story).toBe(0);

    const required = sites.flatMap(({ holds }) => [...holds]);
    const contents: number[][] = [];
    for (const site of sites) {
      const content = await this.writesIn(site, undefined);
      contents.push(content);
      site.holds = new Set(content);
      // From the store: these regions have no recovery that adds snapshots to a restored database.
      for (const snapshot of await site.region.volumes.listSnapshots(id))
        if (snapshot.name.startsWith('diverged-'))
          for (const write of await this.writesIn(site, snapshot.id)) site.holds.add(write);
    }
    const lost = required.filter((write) => !sites.some(({ holds }) => holds.has(write)));
    expect(lost, `lost writes after: ${story}`).toEqual([]);
    expect(contents[0], story).toEqual(contents[1]);
    expect(contents[0], story).toEqual(expect.arrayContaining([...this.current]));
    this.current = new Set(contents[0]);
  }

  private async writesIn({ region }: Site, snapshot: string | undefined): Promise<number[]> {
    const offsets = Array.from({ length: this.writes }, (_, at) => (at + 1) * strideBytes);
    return (await region.read(this.id, offsets, snapshot)).filter((word) => word !== 0);
  }

  private pick<T>(choices: readonly T[]): T {
    return choices[this.random.below(choices.length)] as T;
  }
}

const healthy = /^available (enabled|failed-over),maintenance \1$/;

const newSite = (region: MirrorRegion): Site => ({ region, holds: new Set(), snapshots: [] });

test.each(Array.from({ length: seeds }, (_, at) => seed + at))(
  'every write that a region still holds survives (seed %i)',
  (stormSeed) =>
    withTwoRegions(async ({ network, paris }) => {
      const id = await createVolume(paris);
      await paris.reaches(id, 'available enabled');
      const storm = new Storm(network, seededRandom(stormSeed), id);
      for (let step = 0; step < steps; step++) await storm.step();
    }, stormSeed),
);
