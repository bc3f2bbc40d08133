/** An upload that was unfinished when the database was backed up. */

import { expect, it } from 'vitest';
import { until } from '#common/testing/until';
import type { Difference } from '#core/operations';
import { newImage } from '../testing/client.ts';
import {
  newImageTestStorage,
  removeImageTestStorage,
  startImageTestService,
} from '../testing/test-service.ts';

const ann = 'alpha/member,reader/ann';

it('keeps its data during a recovery, while deleted images are still cleaned up', async () => {
  const remains = await newImageTestStorage();
  const stored = Promise.withResolvers<string>();
  const settings = { volumes: false, sweepMs: 20 };
  const killed = await startImageTestService(remains, {
    settings,
    hook: async (what, name) => {
      if (what !== 'put') return;
      remains.files.set(name, Buffer.alloc(512, 1));
      stored.resolve(name);
      // The end of the upload is never recorded in the database.
      await new Promise(() => {});
    },
  });
  const body = async function* () {
    yield Buffer.alloc(512, 1);
  };
  void killed.local.create({ name: 'unfinished', owner: null, visibility: 'shared' }, body());
  const contentId = await stored.promise;
  await killed.operations.restore.begin('command', 0);
  await killed.close();

  const world = await startImageTestService(remains, { settings });
  const differences = async () => {
    const found: Difference[] = [];
    const storedIds = (async function* () {
      yield* remains.files.keys();
    })();
    for await (const one of world.compare({ storedIds, defaultOwner: null })) found.push(one);
    return found;
  };
  expect(await differences()).toMatchObject([{ id: contentId, kind: 'pending', atRisk: true }]);

  const other = await newImage(world, ann, {}, Buffer.alloc(512, 2));
  await world.call(ann, 'DELETE', `/v2/images/${other}`);
  await until(() => expect([...remains.files.keys()]).toEqual([contentId]));
  await world.operations.restore.finish();
  await until(() => expect(remains.files.size).toBe(0));
  await world.close();
  await removeImageTestStorage(remains);
});
