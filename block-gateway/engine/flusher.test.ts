/** A FLUSH that arrives during a round must cover the writes that the round did not. */
import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { advanceUntilSettled, EngineFixture, volumeId } from '../testing/engine-fixture.ts';

const block = (fill: number) => Buffer.alloc(4096, fill);
const cases = Array.from({ length: 12 }, (_, turns) => ({ turns }));

test.each(cases)(
  'a write $turns turns into a FLUSH survives a power loss after its own FLUSH',
  async ({ turns }) => {
    const world = new EngineFixture();
    await world.addVolume(2 ** 20);
    const volume = await (await world.engine()).open(volumeId);
    await volume.write(0, block(1), 0, 4096);
    const first = volume.flush();
    for (let turn = 0; turn < turns; turn++) await undefined;
    await volume.write(4096, block(2), 0, 4096);
    const powerLoss = () => ({
      disk: world.disk.crash(seededRandom(turns)),
      store: world.store.survivors(),
    });
    const [left] = await advanceUntilSettled(
      world.clock,
      Promise.all([volume.flush().then(powerLoss), first]),
    );

    const next = new EngineFixture(left);
    const recovered = await advanceUntilSettled(next.clock, (await next.engine()).open(volumeId));
    const seen = Buffer.alloc(8192);
    await recovered.read(0, seen.length, seen, 0);
    expect([seen[0], seen[4096]]).toEqual([1, 2]);
  },
);
