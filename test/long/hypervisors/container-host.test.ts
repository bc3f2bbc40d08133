/** Containers on a host in another process. */
// @covers compute-hooks/drivers/container cloud/image/containers
// @needs root servers networks containers containerImages busybox dropbear-bin

import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { activeContainers } from '../../../compute-hooks/drivers/container/layout.ts';
import { ComputeProcess } from '../../support/compute-process.ts';
import { ContainerCloud } from './container-cloud.ts';
import { buildContainerImages } from './container-images.ts';

test('a container on a compute-only host survives kill -9 of that role', async () => {
  const world = await ContainerCloud.start();
  onTestFinished(() => world.cloud.remove());
  await world.prepare();
  const archives = await buildContainerImages(dirname(world.cloud.data));
  const host = await ComputeProcess.start(world.cloud, 'remote');
  onTestFinished(() => host.stop());
  const id = await world.server(await world.image(archives.system), { host: host.name });
  expect(await world.shell(id, 'kept=yes; ip address show eth0')).toContain('inet 10.2.0.');
  await host.killNine();
  await host.restart();
  expect(await world.shell(id, 'echo $kept >/kept && sync /kept && cat /kept')).toBe('yes');
  await world.deleteServers();
  expect(activeContainers(join(host.data, 'guests'))).toEqual([]);
});
