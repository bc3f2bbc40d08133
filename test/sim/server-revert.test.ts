/** A server's revert of its boot volume, on the real engine. */
// @slow
import { expect, test } from 'vitest';
import { assert, randomUuid, systemRandom } from '#common';
import type { ReimageSource } from '#core/api';
import { bytes, VolumeFixture } from './volume-fixture.ts';

const options = { signal: new AbortController().signal, check: async () => {} };

test.each(['first', 'replaced'])(
  'a revert keeps the snapshots of the %s content',
  async (content) => {
    const scene = await VolumeFixture.start();
    const { volumeId: volume, volumes, cloud } = scene;
    const image = scene.remains.images.get(scene.imageId);
    assert(image !== undefined, 'the fixture has an image');
    const reimage = (source: ReimageSource) => cloud.forServers.reimage(volume, source, options);
    if (content === 'replaced') await reimage(image);
    await scene.write(bytes.present);
    const [imageDisk, undoPoint] = [randomUuid(systemRandom), randomUuid(systemRandom)];
    const clone = { name: 'clone', project: 'images' };
    const { id: snapshot } = await volumes.snapshot(volume, {});
    await volumes.create({ ...clone, id: imageDisk, sealed: true, from: { volume, snapshot } });
    await volumes.deleteSnapshot(volume, snapshot);
    await scene.write(bytes.later);
    const kept = await scene.ask('POST', '/snapshots', { snapshot: { volume_id: volume } });
    await scene.write(9);
    await volumes.create({ ...clone, id: undoPoint, from: { volume } });

    await expect(reimage({ ...image, volumeId: scene.imageId })).rejects.toMatchObject({
      facts: { problem: 'has-snapshots' },
    });
    await reimage({ ...image, volumeId: imageDisk });
    expect([await scene.read(), await scene.read(undoPoint)]).toEqual([bytes.present, 9]);
    await reimage({ copyOf: undoPoint });
    for (const id of [imageDisk, undoPoint]) await volumes.delete(id);
    expect(await scene.read()).toBe(9);
    const copy = await scene.ask('POST', '/volumes', { volume: { snapshot_id: kept.snapshot.id } });
    expect(await scene.read(copy.volume.id)).toBe(bytes.later);
    await scene.end();
  },
);
