/** Random changes in a region on each engine, replicated to two regions on SQLite. */
// @slow
// @also postgresql
import { expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { until } from '#common/testing/until';
import { engines } from '../../state/testing/engines.ts';
import { RandomChanges } from '../testing/random-changes.ts';
import { TestRegions } from '../testing/test-regions.ts';

test.each(engines)(
  'changes on %s reach all regions, across a cut and a move of the home',
  async (engine) => {
    const regions = new TestRegions();
    onTestFinished(() => regions.close());
    await Promise.all([regions.start('paris'), regions.start('oslo')]);
    const rome = await regions.start('rome', engine);
    const changes = new RandomChanges(rome, seededRandom(1));
    await changes.begin();
    await regions.join('oslo');
    await regions.join('rome');
    regions.cut.add('oslo');
    for (let step = 0; step < 30; step++) await changes.step();
    regions.cut.clear();
    const expectEqual = async () => {
      await regions.settle();
      for (const name of regions.joined)
        await until(async () =>
          expect(await regions.rows(name)).toEqual(await regions.rows(regions.home)),
        );
    };
    await expectEqual();
    await regions.control('paris').handOver('rome');
    for (let step = 0; step < 15; step++) await changes.step();
    await expectEqual();
  },
);
