/** Identity in three regions under cuts, kills, rollbacks and lost regions (../DESIGN.md). */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findRows } from '#cloud/state';
import { assert, pollUntil } from '#common';
import type { RegionHandlers } from '#replicator/regions/call-table';
import { digestsOf, rootOf } from '../../../../cloud/identity/regions/digests.ts';
import { RowStore } from '../../../../cloud/identity/regions/row-store.ts';
import { SimulationRun } from '../../failover/scene.ts';
import { drive } from '../../simulation/drive.ts';
import type { SimulationOptions, SimulationReport } from '../../simulation/simulation.ts';
import { RegionNetwork } from '../link/network.ts';
import { IdentityClients } from './clients.ts';
import { IdentityRegion, type IdentityWorld, type MachineSnapshot } from './identity-region.ts';
import { IdentityModel } from './model.ts';

/** About fifty episodes. Tokens live longer, so none ends by expiry. */
const daysMax = 0.01;
const disasters = ['none', 'kill', 'handover', 'force', 'rollback', 'replace'] as const;
const quiet = () => {};

export async function simulateRegionIdentity(
  options: SimulationOptions,
): Promise<SimulationReport> {
  const scene = new SimulationRun({ ...options, days: Math.min(options.days, daysMax) });
  const folder = fs.mkdtempSync(join(tmpdir(), 'pileus-sim-identity-'));
  const episodes = new Episodes({ scene, folder, network: new RegionNetwork(scene) });
  const allowed = disasters.filter((name) => !options.without?.includes(name));
  try {
    await episodes.begin();
    // Each round has every disaster once, so that a short run meets them all.
    for (let left = allowed; !scene.isOver; ) {
      const disaster = scene.pick(left);
      left = left.length > 1 ? left.filter((name) => name !== disaster) : allowed;
      await episodes.run(disaster);
    }
  } finally {
    episodes.close();
    fs.rmSync(folder, { recursive: true, force: true });
  }
  return scene.report();
}

/** Virtual time advances only in `sleep`, `command`, a region's start and a client's request. */
class Episodes {
  private readonly world: IdentityWorld;
  private readonly scene: SimulationRun;
  private readonly model: IdentityModel;
  private readonly clients: IdentityClients;
  private regions: IdentityRegion[];
  private readonly snapshots = new Map<IdentityRegion, MachineSnapshot>();

  constructor(world: IdentityWorld) {
    this.world = world;
    this.scene = world.scene;
    this.model = new IdentityModel(world.scene);
    this.clients = new IdentityClients(world.scene, this.model);
    this.regions = ['paris', 'oslo', 'rome'].map((name) => new IdentityRegion(name, world));
  }

  async begin(): Promise<void> {
    const [first, ...others] = this.regions;
    assert(first !== undefined, 'there are regions');
    await first.start();
    for (const region of others) await this.join(region, first);
    for (const region of this.regions) await this.clients.createUser(region);
    await this.converge();
  }

  async run(disaster: (typeof disasters)[number]): Promise<void> {
    const { scene } = this;
    for (const region of this.regions)
      if (!this.snapshots.has(region) || scene.random.below(2) === 0)
        this.snapshots.set(region, region.snapshot());
    await this.serve(3);
    const victim = scene.random.below(2) === 0 ? this.home : scene.pick(this.regions);
    const survivor = scene.pick(this.regions.filter((region) => region !== victim));
    if (disaster === 'force' || disaster === 'replace' || scene.random.below(3) > 0)
      this.isolate(victim);
    await this.serve(4, victim);
    scene.fault(`${disaster}: ${victim.name}, ${survivor.name}`);
    await this.strike(disaster, victim, survivor);
    await this.serve(6, victim);
    scene.note('the links return');
    this.world.network.cuts.clear();
    for (const region of this.regions) if (region.process === undefined) await region.start();
    await this.serve(3);
    await this.converge();
  }

  close(): void {
    for (const region of this.regions) region.kill();
  }

  private get home(): IdentityRegion {
    const name = this.regions[0]?.running.link.store.directory.home.name;
    const home = this.regions.find((region) => region.name === name);
    assert(home !== undefined, 'the home is joined');
    return home;
  }

  private async strike(disaster: string, victim: IdentityRegion, survivor: IdentityRegion) {
    const { scene, model } = this;
    const others = this.regions.filter((region) => region !== victim);
    const newHome = scene.pick([survivor, survivor, survivor, victim]);
    const move = (force: boolean) => (calls: RegionHandlers) =>
      calls['region-set']({ name: newHome.name, identityHome: true, force }, quiet);
    if (disaster === 'kill') scene.clock.after(scene.random.below(2_000), () => victim.kill());
    if (disaster === 'kill') await this.serve(2).then(() => this.sleep(2_000));
    if (disaster === 'handover') await this.command(newHome, move(false), 0);
    if (disaster === 'force') {
      model.wasSplit = true;
      await this.command(newHome, move(true));
    }
    if (disaster === 'rollback') {
      const snapshot = this.snapshots.get(victim);
      assert(snapshot !== undefined, 'each region has a snapshot');
      await model.loseAllBut(others);
      victim.rollBack(snapshot);
      await victim.start();
      const homeOf = ({ running }: IdentityRegion) => running.link.store.directory.home.name;
      model.wasSplit = homeOf(victim) !== homeOf(survivor);
    }
    if (disaster === 'replace') await this.replace(victim, survivor);
  }

  /** The lost region runs on for a while, and issues tokens. A new cloud then takes its name. */
  private async replace(lost: IdentityRegion, survivor: IdentityRegion): Promise<void> {
    const { model, world } = this;
    const { name } = lost;
    await this.command(survivor, (calls) => calls['region-remove']({ name, lost: true }, quiet));
    for (let count = 0; count < 3; count++) await this.clients.act(lost);
    this.regions = this.regions.filter((region) => region !== lost);
    await model.loseAllBut(this.regions);
    lost.kill();
    world.network.cuts.clear();
    const replacement = new IdentityRegion(name, world);
    await this.join(replacement, survivor);
    this.regions.push(replacement);
    this.snapshots.clear();
  }

  private async join(newcomer: IdentityRegion, inviter: IdentityRegion): Promise<void> {
    let token = '';
    await newcomer.start();
    await this.command(inviter, async (calls) => {
      ({ token } = await calls['region-invite']({ name: inviter.name }, quiet));
    });
    const args = () => ({ token, name: newcomer.name });
    const code = await this.command(newcomer, (calls) => calls['region-join'](args(), quiet), 0);
    this.scene.check(code === undefined, `${newcomer.name} cannot join: ${code}`);
  }

  private isolate({ name }: IdentityRegion): void {
    this.scene.fault(`${name} is cut off`);
    for (const other of this.regions)
      this.world.network.cuts.add(`${name} ${other.name}`).add(`${other.name} ${name}`);
  }

  private async serve(requests: number, ...favoured: IdentityRegion[]): Promise<void> {
    for (let count = 0; count < requests; count++) {
      await this.clients.act(this.scene.pick([...this.regions, ...favoured, ...favoured]));
      await this.sleep(this.scene.pick([1, 100, 700]));
    }
  }

  /** Only `pileus region wait` says when to check. A change may need two hops. */
  private async converge(): Promise<void> {
    const { scene, regions } = this;
    for (const region of [...regions, ...regions])
      await this.command(region, (calls) => calls['region-wait']({ timeoutS: 30 }, quiet), 1);
    const roots = new Set<string>();
    for (const { core } of regions.map(({ running }) => running))
      roots.add(rootOf(digestsOf(await new RowStore(core.db, core.sealer).readAll())));
    scene.check(roots.size === 1, 'the regions report no lag, and have different rows');
    for (const { name: region_id } of regions) {
      const endpoints = await findRows(this.home.running.core.db, 'identity_endpoint', {
        region_id,
      });
      const isWhole = endpoints.some(({ url }) => url === `https://${region_id}`);
      scene.check(isWhole, `the catalog has lost an endpoint of ${region_id}`);
    }
    await this.model.check(regions, this.home);
  }

  /** Repeats a failing command for `limitMs`, and returns the code of the last failure. */
  private async command(
    region: IdentityRegion,
    run: (calls: RegionHandlers) => unknown,
    limitMs = 60_000,
  ): Promise<string | undefined> {
    const { scene } = this;
    let code: string | undefined;
    const attempts = pollUntil({ clock: scene.clock, everyMs: 1_000, limitMs }, async () => {
      code = await scene.attempt(async () => run(region.running.commands));
      return code === undefined;
    });
    await drive(scene.clock, { failure: undefined }, attempts);
    scene.check(code === undefined || limitMs === 0, `a command in ${region.name} fails: ${code}`);
    return code;
  }

  private sleep(ms: number): Promise<void> {
    return drive(this.scene.clock, { failure: undefined }, this.scene.clock.sleep(ms));
  }
}
