/** Runs random operations on a device until it crashes or is closed. */
import { expect } from 'vitest';
import { isFailure, type Random } from '#common';
import { act, type Model, type ModelledDevice, settings } from './history.ts';
import type { SimulatedDevice } from './simulated-device.ts';

interface Life {
  readonly world: SimulatedDevice;
  readonly model: Model;
  readonly random: Random;
  /** The disk intermittently refuses direct I/O. */
  readonly refusesDirect: boolean;
}

export async function actUntilCrash(
  device: ModelledDevice,
  { world, model, random, refusesDirect }: Life,
): Promise<void> {
  while (world.left === undefined) {
    if (refusesDirect) world.refuseDirectAtTimes(random);
    const acts = Array.from({ length: 1 + random.below(8) }, () => act(device, model, random));
    for (const result of await Promise.allSettled(acts)) {
      if (result.status === 'rejected' && world.left === undefined) throw result.reason;
    }
    // Lets checkpoints and compaction run concurrently.
    if (random.below(4) === 0) await world.clock.advance(settings.upkeepIdleMs);
    if (random.below(40) === 0) await device.close().catch(expectNoBug);
    if ((await device.status().catch(expectNoBug))?.state === 'closed') break;
  }
  await device.close().catch(expectNoBug);
}

/** A crash may fail any call, but must break no invariant. */
function expectNoBug(error: unknown): undefined {
  expect(isFailure(error, 'bug')).toBe(false);
}
