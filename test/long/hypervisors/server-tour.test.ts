/** One cloud runs the same server tour on each kind of host. */
// @covers compute-hooks/drivers
// @needs root servers networks containers containerImages busybox dropbear-bin guest libvirt libvirt-daemon libvirt-daemon-driver-qemu python3-libvirt python3-venv python3-ironicclient ipxe-qemu python3-openstackclient openssh-client

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { runFolderOf } from '../../../compute-hooks/drivers/libvirt/run-folder.ts';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { runOk, TestCloud } from '../../support/cloud.ts';
import { environmentOf, OpenStackClient } from '../../support/openstack-client.ts';
import { buildContainerImages } from './container-images.ts';
import { Libvirtd } from './libvirtd.ts';
import { enrollUncleaned, startRedfishMachine } from './redfish-machine.ts';
import { serverTour } from './tour.ts';

let cloud: TestCloud;
let libvirtd: Libvirtd;
beforeAll(async () => {
  libvirtd = await new Libvirtd().start();
  cloud = await TestCloud.start(
    'tour',
    `compute: { drivers: 'container,libvirt', libvirtUri: '${libvirtd.uri}', accelerator: tcg }`,
  );
});
afterAll(async () => {
  await cloud.pileus(['down', '--all']);
  await cloud.remove();
  await libvirtd.remove();
});

test('a container', async () => {
  const { system } = await buildContainerImages(dirname(cloud.data));
  await runOk(
    'openstack',
    ['image', 'create', '--container-format', 'docker', '--file', system, 'system'],
    { env: environmentOf(cloud) },
  );
  await serverTour(cloud, { flavor: 'm1.tiny', image: 'system' });
});

const guestImage = () =>
  until(
    () => cloud.pileus(['image', 'list']),
    (list) => /^pileus-guest +active/m.test(list),
  );

test('QEMU', async () => {
  await guestImage();
  await serverTour(cloud, { flavor: 'm1.tiny', image: 'pileus-guest' });
});

test('libvirt', async () => {
  await guestImage();
  await runOk('bash', ['-ec', scriptOf('operator/hypervisors.md', 'libvirt')], {
    env: environmentOf(cloud),
  });
  await serverTour(cloud, { flavor: 'libvirt.tiny', image: 'pileus-guest' });
  expect(fs.readdirSync(`${libvirtd.folder}/var/log/libvirt/qemu`)).toHaveLength(1);
  expect((await libvirtd.virsh('list', '--all', '--name')).trim()).toBe('');
});

test('bare metal', async () => {
  const machine = await startRedfishMachine(libvirtd);
  onTestFinished(() => machine.remove());
  await enrollUncleaned(cloud, machine);
  await guestImage();
  await serverTour(cloud, { flavor: 'metal.small', image: 'pileus-guest', device: false });
  expect(machine.console()).toContain('pileus-guest ready hostname=web');
});

test('a libvirt server survives kill -9 of the cloud, and has the capabilities of its driver', async () => {
  const client = new OpenStackClient(cloud, { version: '3' });
  onTestFinished(() => client.close());
  const act = async (command: string, status = 'ACTIVE') => {
    await client.ok(command);
    return client.until('server show more', { status, 'OS-EXT-STS:task_state': null });
  };
  await client.ok('network create more');
  await client.ok('subnet create --network more --subnet-range 10.2.0.0/24 more');
  await client.ok('port create --network more second');
  await client.ok('volume create --size 1 more');
  const { id } = await act(
    'server create --image pileus-guest --flavor libvirt.tiny --network more --use-config-drive more',
  );
  const untilCount = (element: string, count: number) =>
    until(async () =>
      expect((await libvirtd.virsh('dumpxml', id)).split(element).length - 1).toBe(count),
    );
  cloud.killNine();
  await cloud.restart();
  await until(async () =>
    expect(await client.ok('console log show more')).toContain('source=config-drive'),
  );
  for (const [verb, devices] of [
    ['add', 2],
    ['remove', 1],
  ] as const) {
    await act(`server ${verb} volume more more`);
    await untilCount("<disk type='block'", devices);
    await act(`server ${verb} port more second`);
    await untilCount('<interface ', devices);
  }
  await act('server image create --name saved more');
  await client.until('image show saved', { status: 'active' });
  await act('server rescue more', 'RESCUE');
  await untilCount("<disk type='block'", 2);
  const bridge = /bridge='(\w+)'/.exec(await libvirtd.virsh('dumpxml', id))?.[1];
  const leftovers = [`/sys/class/net/${bridge}`, runFolderOf(`${cloud.data}/guests/libvirt/${id}`)];
  expect(leftovers.filter(fs.existsSync)).toEqual(leftovers);
  await client.ok('server delete --wait more');
  expect(leftovers.filter(fs.existsSync)).toEqual([]);
});
