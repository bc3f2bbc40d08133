/** Takes snapshots of running regions, and rolls whole regions back to them. */
import type { SimulationRun } from '../../failover/scene.ts';
import { restartCrashed } from './faults.ts';
import type { RegionSnapshot, SimRegion } from './sim-region.ts';

interface KeptSnapshot extends RegionSnapshot {
  readonly peers: readonly SimRegion[];
}

export class Rollbacks {
  private readonly scene: SimulationRun;
  /** From earlier episodes, so the directory may have changed since. */
  private readonly kept = new Map<SimRegion, KeptSnapshot>();

  constructor(scene: SimulationRun) {
    this.scene = scene;
  }

  keepSnapshot(joined: readonly SimRegion[]): void {
    const region = this.scene.pick(joined);
    const peers = joined.filter((other) => other !== region);
    if (peers.length > 0) this.kept.set(region, { ...region.snapshot(), peers });
  }

  /** One region goes back once or twice, and sometimes another does too. */
  async inject(joined: readonly SimRegion[]): Promise<void> {
    const { scene } = this;
    const [region, other] = [scene.pick(joined), scene.pick(joined)];
    const old = this.kept.get(region);
    // A region that knows none of its present peers has to be joined again.
    const usesOld = old?.peers.some((peer) => joined.includes(peer)) && scene.random.below(2) > 0;
    const second = other !== region && !usesOld && this.rollBack(other);
    await Promise.all([this.rollBack(region, usesOld ? old : undefined), second]);
  }

  private async rollBack(region: SimRegion, old?: RegionSnapshot): Promise<void> {
    const { scene } = this;
    await scene.clock.sleep(scene.random.below(8_000));
    const snapshot = old ?? region.snapshot();
    for (let left = scene.pick([1, 1, 2]); left > 0; left--) {
      await scene.clock.sleep(scene.pick([300, 2_500, 6_000, 15_000]));
      scene.fault(`fault rollback: ${region.name} to ${snapshot.atMs.toFixed(0)}`);
      region.rollBack(snapshot);
      await scene.clock.sleep(scene.pick([0, 1_000, 10_000]));
      restartCrashed(region);
    }
  }
}
