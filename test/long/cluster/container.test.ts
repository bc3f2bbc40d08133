/** An OCI image runs as a server, with its root disk on a volume and its port on OVN. */
// @covers compute-hooks/drivers/container cloud/image/containers
// @needs root servers networks containers containerImages busybox dropbear-bin

import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { activeContainers } from '../../../compute-hooks/drivers/container/layout.ts';
import { ContainerCloud } from '../hypervisors/container-cloud.ts';
import { buildContainerImages } from '../hypervisors/container-images.ts';

test('a container serves HTTP as the user of its image, until it is deleted', async () => {
  const world = await ContainerCloud.start();
  onTestFinished(() => world.cloud.remove());
  await world.prepare();
  const { oci } = await buildContainerImages(dirname(world.cloud.data));
  const { networks, url } = await world.webPort();
  const metadata = { 'container:env:GREETING': 'welcome' };
  const id = await world.server(await world.image(oci), { networks, metadata });

  await until(async () => expect(await (await fetch(url)).text()).toBe('hello\n'));
  await until(async () => expect(await world.log(id)).toBe('welcome from www with index.html\n'));

  await world.deleteServers();
  expect(activeContainers(join(world.cloud.data, 'guests'))).toEqual([]);
});
