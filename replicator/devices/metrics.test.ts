import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { ReplicatorFixture } from './testing/world.ts';

test('a former coordinator reports no lag, which would grow for ever', async () => {
  const world = new ReplicatorFixture({ devices: 3, power: 0 });
  const clock = new VirtualClock();
  world.clock = clock;
  const settings = { enabled: true, passEveryMs: 2_000, reclaimEveryMs: 2_000 };
  const replicator = world.replicator(settings, {});
  const figuresSoon = async () => {
    for (let second = 0; second < 30; second++) await clock.advance(1_000);
    const text = await world.metrics.metrics();
    return ['lag', 'rebuild_lag', 'reclaim_lag', 'scrub_completed_timestamp'].map((name) =>
      Number(new RegExp(`^pileus_replicator_${name}_seconds (.+)`, 'm').exec(text)?.[1]),
    );
  };
  const coordinating = await figuresSoon();
  expect(Math.min(...coordinating)).toBeGreaterThanOrEqual(0);
  world.isPaused = true;
  expect(await figuresSoon()).toEqual([-1, -1, -1, 0]);
  await replicator.close();
});
