/** Classes of disks on a real cloud, whose operator corrects the class of three devices. */
// @covers quorum/blobs/blob-places.ts objects/blobs/blob-layout.ts membership/ring/class-survey.ts

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { decodeMap } from '#membership/cluster-map';
import { TestCloud } from '../../support/cloud.ts';
import { cloudStatus } from '../../support/light-clouds.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { VolumeApi } from '../../support/volume-api.ts';
import { checkFixture, fillFixture } from '../../sweep/fixture/fixture.ts';
import { connectFixture } from '../../sweep/fixture/real-cloud.ts';

let cloud: TestCloud;
let joiner: LoopbackMember | undefined;

beforeAll(async () => {
  cloud = await TestCloud.start(
    'disk-classes',
    'image: { guest: false }\ncloud: { replicas: 3, devices: 6, partPower: 6 }',
  );
});

afterAll(async () => {
  await joiner?.kill();
  await cloud?.remove();
});

const run = (...words: string[]) => cloud.pileus(words);

test('every kind of data outlasts the change to classes, a conversion and kill -9', async () => {
  const fixture = await fillFixture(await connectFixture(cloud.info));
  const classes = [1, 2, 3, 4, 5, 6].flatMap((at) => [
    '--class',
    `d${at}=${at > 3 ? 'hdd' : 'ssd'}`,
  ]);
  expect(await run('ring', 'apply', ...classes, '--wait')).toContain(
    'hdd (d4, d5, d6): for large objects',
  );
  expect(await run('status')).toMatch(/^ {2}ssd: 3 devices, .* free \(raw\)$/m);
  expect(await run('disk', 'list')).toMatch(/^d4 .* hdd /m);

  const blobsOnHardDisks = async () =>
    (await cloudStatus(cloud)).devices.reduce(
      (sum, one) => sum + (one.class === 'hdd' ? one.blobs : 0),
      0,
    );
  const before = await blobsOnHardDisks();
  expect(await run('bucket', 'set', 'harddisk-bucket', '--disks', 'hdd')).toMatch(/disks +hdd$/m);
  await until(blobsOnHardDisks, (count) => count >= before + 3);
  await expect(run('bucket', 'set', 'coded-bucket', '--disks', 'ssd')).rejects.toThrow(
    'fragments are stored on hard disks',
  );

  const api = await VolumeApi.open(cloud);
  await api.call('POST', '/types', {
    volume_type: { name: 'slow', extra_specs: { 'pileus:disks': 'hdd' } },
  });
  const { body } = await api.call('POST', '/volumes', {
    volume: { name: 'slow', size: 1, volume_type: 'slow' },
  });
  await until(
    () => api.call('GET', `/volumes/${body.volume.id}`),
    (shown) => shown.body.volume.status === 'available',
  );
  const [converted, { volumes, contents }] = [
    await blobsOnHardDisks(),
    await connectFixture(cloud.info),
  ];
  await volumes.write('slow', contents.other);
  await volumes.snapshot('slow', 'stored');
  await until(blobsOnHardDisks, (count) => count >= converted + 3);

  cloud.killNine();
  await checkFixture(await connectFixture(await cloud.restart()), fixture);
  await run('verify', '--deep');
});

test('a join detects the classes of the new devices', async () => {
  const first = new LoopbackMember(cloud);
  joiner = await first.sibling('b');
  await joiner.join((await first.call('member-invite')).token);
  await until(async () => {
    const { ring } = decodeMap(JSON.parse(first.read('ring/map.json') ?? ''), 'map.json');
    expect(ring.devices[6]?.detectedClass).toBeDefined();
    expect(ring.devices[3]?.chosenClass).toBe('hdd');
  });
});
