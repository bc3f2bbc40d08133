/** Three regions join, leave and rejoin over the real link, under faults (../DESIGN.md). */
import { SimulationRun } from '../../failover/scene.ts';
import { drive } from '../../simulation/drive.ts';
import type { SimulationReport } from '../../simulation/simulation.ts';
import type { SimulationOptions } from '../../simulation/simulation-options.ts';
import { checkConverged, checkInvariants } from './checks.ts';
import { healRegion, linkFaults } from './faults.ts';
import { RegionNetwork } from './network.ts';
import { RegionOperator } from './operator.ts';
import { Rollbacks } from './rollbacks.ts';
import { SimRegion } from './sim-region.ts';

/** A day of heartbeats would take minutes, so a run ends after about 25 episodes. */
const daysMax = 0.02;
const checkEveryMs = 250;
const faultsPerEpisode = 12;
/** Long enough for a takeover of the lease and a few heartbeats. */
const recoveryMs = 25_000;
/** A refill's longest backoff, and its two rounds. */
const refillMs = 30_000;

export async function simulateRegionLink(options: SimulationOptions): Promise<SimulationReport> {
  const scene = new SimulationRun({ ...options, days: Math.min(options.days, daysMax) });
  const world = { scene, network: new RegionNetwork(scene) };
  const regions = ['paris', 'oslo', 'rome'].map((name) => new SimRegion(name, world));
  for (const region of regions) await region.createRecord();
  await drive(scene.clock, { failure: undefined }, run(scene, regions, options.without ?? []));
  return scene.report();
}

async function run(
  scene: SimulationRun,
  regions: readonly SimRegion[],
  without: readonly string[],
) {
  for (const region of regions) {
    const size = scene.pick([1, 2, 2, 3]);
    await Promise.all(Array.from({ length: size }, (_, index) => region.start(index)));
  }
  const check = () => {
    for (const region of regions) checkInvariants(region, regions);
    scene.clock.after(checkEveryMs, check);
  };
  check();
  const operator = new RegionOperator(scene, regions);
  const rollbacks = new Rollbacks(scene);
  while (!scene.isOver) {
    // A command whose only record is rolled back is lost, so the two get separate episodes.
    const { joined } = operator;
    const rollsBack =
      joined.length > 1 && !without.includes('rollback') && scene.random.below(2) > 0;
    const command = scene.clock
      .sleep(scene.random.below(15_000))
      .then(() => (rollsBack ? operator.confirm() : operator.act()));
    const injected = rollsBack ? rollbacks.inject(joined) : rollbacks.keepSnapshot(joined);
    await Promise.all([command, injected, injectFaults(scene, regions, without)]);
    await scene.clock.sleep(recoveryMs + (rollsBack ? refillMs : 0));
    await checkConverged(operator.joined, operator.outsiders);
    await operator.reuseToken();
  }
}

async function injectFaults(
  scene: SimulationRun,
  regions: readonly SimRegion[],
  without: readonly string[],
): Promise<void> {
  const faults = Object.entries(linkFaults).filter(([name]) => !without.includes(name));
  for (let count = 0; count < faultsPerEpisode && faults.length > 0; count++) {
    const [name, fault] = scene.pick(faults);
    const region = scene.pick(regions);
    const member = scene.pick(region.members);
    const other = scene.pick(regions.filter((one) => one !== region));
    scene.fault(`fault ${name}: ${member.address}, ${other.name}`);
    fault(region, member, other);
    await scene.clock.sleep(scene.pick([100, 1_000, 2_000, 10_000]));
  }
  scene.note('faults end');
  for (const region of regions) healRegion(region);
}
