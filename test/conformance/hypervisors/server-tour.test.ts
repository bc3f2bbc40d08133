/** One cloud runs the README's server tour on each kind of host. */
import { dirname } from 'node:path';
import { afterAll, beforeAll, test } from 'vitest';
import { runOk, TestCloud } from '../../support/cloud.ts';
import { environmentOf } from '../../support/openstack-client.ts';
import { until } from '../../support/until.ts';
import { buildContainerImages } from './container-images.ts';
import { serverTour } from './tour.ts';

let cloud: TestCloud;
beforeAll(async () => {
  cloud = await TestCloud.start('tour', 'image: { guest: true }');
});
afterAll(() => cloud.remove());

test('a container', async () => {
  const { system } = await buildContainerImages(dirname(cloud.data));
  await runOk(
    'openstack',
    ['image', 'create', '--container-format', 'docker', '--file', system, 'system'],
    { env: environmentOf(cloud) },
  );
  await serverTour(cloud, { flavor: 'm1.tiny', image: 'system' });
});

test('QEMU', async () => {
  await until(
    () => cloud.pileus(['image', 'list']),
    (list) => /active.*pileus-guest/.test(list),
  );
  await serverTour(cloud, { flavor: 'm1.tiny', image: 'pileus-guest' });
});
