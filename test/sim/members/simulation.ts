import { SimulationRun } from '../failover/scene.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { SimCluster } from './cluster.ts';
import { FailoverRoles } from './failover-roles.ts';
import { endFaults, injectFault } from './faults.ts';
import { LastingFaults } from './lasting-faults.ts';
import { Operator } from './operator.ts';
import { rollBackMember } from './rollbacks.ts';

const faultsMsMax = 120_000;
const convergeMsMax = 180_000;
const roundMs = 500;
const clockFaultOdds = 40;

export async function simulateMembers(options: SimulationOptions): Promise<SimulationReport> {
  const scene = new SimulationRun(options);
  const cluster = new SimCluster(scene);
  await cluster.drive(runEpisodes(cluster, Math.min(faultsMsMax, options.days * 86_400_000)));
  return scene.report();
}

async function runEpisodes(cluster: SimCluster, faultsMs: number): Promise<void> {
  const { scene } = cluster;
  const operator = new Operator(cluster);
  const roles = new FailoverRoles(cluster);
  while (!scene.isOver) {
    const [faultOdds, claimOdds] = [scene.pick([6, 12]), scene.pick([30, 100, 400])];
    for (let elapsedMs = 0; elapsedMs < faultsMs; elapsedMs += roundMs) {
      await scene.clock.sleep(2 * roundMs * scene.random.unit());
      if (scene.random.below(faultOdds) === 0) injectFault(cluster);
      if (scene.random.below(clockFaultOdds) === 0) cluster.clocks.injectFault();
      operator.act(claimOdds);
    }
    await converge(cluster, operator);
    if (scene.violations.size > 0) return;
    await rollBackMember(cluster, operator);
    if (scene.violations.size > 0) return;
    await converge(cluster, operator);
    await cluster.clocks.checkOneWrongClock();
    await new LastingFaults(cluster, roles).run();
    await converge(cluster, operator);
  }
}

export async function converge(cluster: SimCluster, operator: Operator): Promise<void> {
  const { scene, checks } = cluster;
  const endMs = scene.clock.monotonicMs() + convergeMsMax;
  scene.note('the faults end');
  do {
    endFaults(cluster);
    operator.assist();
    await scene.clock.sleep(roundMs);
  } while (checks.findUnsettled() !== undefined && scene.clock.monotonicMs() < endMs);
  const unsettled = checks.findUnsettled();
  scene.check(unsettled === undefined, `after the faults, ${unsettled}`);
}
