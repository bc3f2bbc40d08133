/** A refusal that is no takeover must not end a volume, whose unflushed writes would be lost. */
import { expect, onTestFinished, test } from 'vitest';
import { Failure, VirtualClock } from '#common';
import { startVolumesFixture } from '../testing/volumes-fixture.ts';

test('an upload that is refused for a stale ring is retried', async () => {
  const clock = new VirtualClock();
  const { volumes, store, close } = await startVolumesFixture({}, clock);
  onTestFinished(close);
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 2 ** 20 });
  const { volume, release } = await volumes.open(id);
  let refusals = 0;
  store.hook = async (operation) => {
    if (operation === 'put-blob' && refusals++ === 0)
      throw new Failure('denied', 'stale-ring', 'The ring is out of date');
  };
  await volume.write(0, Buffer.alloc(4096, 1), 0, 4096);
  await clock.advance(60_000);
  expect(refusals).toBeGreaterThan(1);
  expect(volume.failed).toBeUndefined();
  release();
});
