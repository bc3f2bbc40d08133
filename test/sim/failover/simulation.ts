/** Controller failover under faults: elections by lease, and the fencing of the SQLite log. */
import { drive } from '../simulation/drive.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { runElections } from './elections.ts';
import { SimulationRun } from './scene.ts';
import { runTakeovers } from './takeovers.ts';

export async function simulateFailover(options: SimulationOptions): Promise<SimulationReport> {
  const scene = new SimulationRun(options);
  await drive(
    scene.clock,
    { failure: undefined },
    Promise.all([runElections(scene), runTakeovers(scene)]),
  );
  return scene.report();
}
