/** Volumes from image files in formats other than raw. */
// @needs images
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '#common';
import { startVolumesFixture, type VolumesFixture } from '../testing/volumes-fixture.ts';

const mib = 1024 * 1024;

let world: VolumesFixture;
beforeEach(async () => {
  world = await startVolumesFixture();
});
afterEach(() => world.close());

const qemuImg = (...args: string[]) => execFileSync('qemu-img', args, { cwd: world.folder });
const create = (name: string) => {
  const from = { file: join(world.folder, name) };
  return world.volumes.create({ name, project: 'p', sizeBytes: 8 * mib, from });
};

it('imports a compressed qcow2 file', async () => {
  const expected = Buffer.alloc(8 * mib);
  seededRandom(1).bytes(300_000).copy(expected, 100_000);
  seededRandom(2)
    .bytes(700)
    .copy(expected, 3 * mib);
  writeFileSync(join(world.folder, 'image.raw'), expected.subarray(0, 3 * mib + 700));
  qemuImg('convert', '-f', 'raw', '-O', 'qcow2', '-c', 'image.raw', 'image.qcow2');
  const { volume, release } = await world.volumes.open((await create('image.qcow2')).id);
  const content = Buffer.alloc(8 * mib);
  await volume.read(0, content.length, content, 0).finally(release);
  expect(content.equals(expected)).toBe(true);
});

it('images that refer to other files, and other formats, are rejected without leftovers', async () => {
  writeFileSync(join(world.folder, 'base.raw'), Buffer.alloc(mib, 7));
  qemuImg('create', '-q', '-f', 'qcow2', '-b', 'base.raw', '-F', 'raw', 'backed.qcow2');
  const dataFile = `data_file=${join(world.folder, 'data')}`;
  qemuImg('create', '-q', '-f', 'qcow2', '-o', dataFile, 'split.qcow2', '1M');
  qemuImg('create', '-q', '-f', 'vmdk', 'disk.vmdk', '1M');
  for (const name of ['backed.qcow2', 'split.qcow2', 'disk.vmdk'])
    await expect(create(name)).rejects.toThrow('cannot be imported');
  expect((await world.volumes.list('p')).entries).toEqual([]);
  expect(world.store.contents.size).toBe(0);
});
