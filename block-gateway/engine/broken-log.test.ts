/** If the cluster has no space, a FLUSH and all later ones must fail. */
import { expect, it } from 'vitest';
import { Failure } from '#common';
import { EngineFixture, volumeId } from '../testing/engine-fixture.ts';

const full = new Failure('busy', 'device-full', 'The device has no room for more');

it('no FLUSH succeeds before the data is durable', async () => {
  const world = new EngineFixture();
  await world.addVolume(2 ** 20);
  const engine = await world.engine();
  const volume = await engine.open(volumeId);

  let isFull = false;
  world.store.hook = async (operation) => {
    if (isFull && operation === 'put-blob') throw full;
  };
  await volume.write(0, Buffer.alloc(4096, 7), 0, 4096);
  expect(await world.outcomeOf(volume.flush())).toBe('done');
  isFull = true;
  await volume.write(4096, Buffer.alloc(4096, 8), 0, 4096);
  for (let tries = 0; tries < 3; tries++)
    expect(await world.outcomeOf(volume.flush())).toMatchObject({ code: 'store-full' });
  isFull = false;
  expect(await world.outcomeOf(volume.flush())).toBe('done');
  await world.outcomeOf(volume.close());
  await engine.close();
});
