/** Servers with as many volumes as they can have, under each driver, and through OpenTofu. */
// @covers compute-hooks/drivers
// @needs root servers networks containers containerImages busybox dropbear-bin guest libvirt libvirt-daemon libvirt-daemon-driver-qemu

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { disksMax } from '../../../compute-hooks/drivers/device-limits.ts';
import { runOk } from '../../support/cloud.ts';
import { installOpenTofu } from '../../support/programs.ts';
import { SerialShell } from '../../support/serial-shell.ts';
import { ContainerCloud, serversPath } from './container-cloud.ts';
import { buildContainerImages } from './container-images.ts';
import { Libvirtd } from './libvirtd.ts';

const volumesPath = '/volume/v3/volumes';

let world: ContainerCloud;
let libvirtd: Libvirtd;
let guestImage: string;

beforeAll(async () => {
  libvirtd = await new Libvirtd().start();
  world = await ContainerCloud.start({
    hosts: 2,
    guest: true,
    compute: { drivers: 'container,libvirt', libvirtUri: libvirtd.uri },
  });
  await world.prepare();
  for (const name of ['qemu', 'libvirt']) {
    const flavor = { id: name, name, vcpus: 1, ram: 256, disk: 1 };
    await world.api.call('POST', '/compute/v2.1/flavors', { flavor });
    await world.api.call('POST', `/compute/v2.1/flavors/${name}/os-extra_specs`, {
      extra_specs: { 'capabilities:hypervisor_type': name },
    });
  }
  const query = '/image/v2/images?name=pileus-guest&status=active';
  guestImage = await until(async () => {
    const { images } = await world.api.call<{ images: { id: string }[] }>('GET', query);
    expect(images).toHaveLength(1);
    return images[0]?.id ?? '';
  });
});
afterAll(async () => {
  await world.cloud.pileus(['down', '--all']);
  await world.cloud.remove();
  await libvirtd.remove();
});

const attachmentsPath = (server: string) => `${serversPath}/${server}/os-volume_attachments`;

async function attachments(server: string) {
  type Listing = { volumeAttachments: { volumeId: string; device: string }[] };
  return (await world.api.call<Listing>('GET', attachmentsPath(server))).volumeAttachments;
}

async function newVolume(): Promise<string> {
  type Answer = { volume: { id: string; status: string } };
  const { volume } = await world.api.call<Answer>('POST', volumesPath, { volume: { size: 1 } });
  await until(
    () => world.api.call<Answer>('GET', `${volumesPath}/${volume.id}`),
    (now) => now.volume.status === 'available',
  );
  return volume.id;
}

const attach = (server: string, volumeId: string) =>
  world.api.call('POST', attachmentsPath(server), { volumeAttachment: { volumeId } });

/** Boots with three ports and half of the volumes, and hot-plugs the rest. */
async function fullServer(image: string, flavorRef: string): Promise<string> {
  const [spare = '', ...volumes] = await Promise.all(Array.from({ length: disksMax }, newVolume));
  const id = await world.server(image, {
    flavorRef,
    networks: Array.from({ length: 3 }, () => ({ uuid: world.networks.routed })),
    block_device_mapping_v2: volumes
      .slice(0, 15)
      .map((uuid) => ({ uuid, source_type: 'volume', destination_type: 'volume' })),
  });
  if (image === guestImage) (await SerialShell.open(world.api, id)).close();
  for (const volume of volumes.slice(15)) await attach(id, volume);
  await expect(attach(id, spare)).rejects.toThrow(/403 .*maximum allowed number \(32\) of disk/);
  return id;
}

/**
 * Reads the serial number and a sector of each disk but the root disk. That need not be `vda`: a
 * volume that is hot-plugged while the guest loads its disk driver can get the name first.
 */
const readSerials =
  'for d in /sys/block/vd*; do grep -q "^/dev/$(basename $d) / " /proc/mounts || { dd if=/dev/$(basename $d) of=/dev/null count=1 2>/dev/null && cat $d/serial; echo; }; done';

async function expectGuestSees(server: string, count: { volumes: number; nics: number }) {
  const serials = (await attachments(server)).map(({ volumeId }) => volumeId.slice(0, 20));
  expect(serials).toHaveLength(count.volumes);
  const shell = await SerialShell.open(world.api, server);
  try {
    await until(async () => {
      expect((await shell.run(readSerials)).split('\n').sort()).toEqual(serials.sort());
      expect(await shell.run('ls -d /sys/class/net/*/device | wc -l')).toBe(String(count.nics));
    });
  } finally {
    shell.close();
  }
}

/** Holds if nothing was hot-plugged during the boot. */
async function expectRootIsFirst(server: string) {
  const shell = await SerialShell.open(world.api, server);
  try {
    expect(await shell.run('grep " / " /proc/mounts')).toMatch(/^\/dev\/vda /);
  } finally {
    shell.close();
  }
}

test.concurrent('OpenTofu attaches 20 volumes, plans no change, and destroys them', async () => {
  const cwd = fs.mkdtempSync(join(dirname(world.cloud.data), 'tofu-'));
  const { program, env } = await installOpenTofu('openstack', cwd);
  fs.copyFileSync(join(import.meta.dirname, 'many-volumes.tf'), join(cwd, 'main.tf'));
  const tofu = (command: string) =>
    runOk('bash', ['-ec', `. ${world.cloud.data}/openrc; ${program} ${command}`], {
      cwd,
      env: { ...env, HOME: cwd, TF_CLI_ARGS: '-no-color' },
      timeoutMs: 600_000,
    });
  await tofu('init');
  expect(await tofu('apply -auto-approve')).toContain('41 added');
  const server = (await tofu('output -raw server')).trim();
  expect(new Set((await attachments(server)).map(({ device }) => device)).size).toBe(20);
  await expectGuestSees(server, { volumes: 20, nics: 1 });
  expect(await tofu('plan -detailed-exitcode')).toContain('No changes');
  expect(await tofu('destroy -auto-approve')).toContain('41 destroyed');
  await expect(attachments(server)).rejects.toThrow('404');
  expect(JSON.stringify(await world.api.call('GET', volumesPath))).not.toContain('data-');
});

test.concurrent.each(['qemu', 'libvirt'])('a %s guest keeps 31 volumes', async (flavor) => {
  const id = await fullServer(guestImage, flavor);
  await world.api.call('POST', `${serversPath}/${id}/os-interface`, {
    interfaceAttachment: { net_id: world.networks.isolated },
  });
  await expectGuestSees(id, { volumes: 31, nics: 4 });
  await expectRootIsFirst(id);

  if (flavor === 'qemu') {
    const { hostId } = await world.reaches(id, 'ACTIVE');
    await world.act(id, { 'os-migrateLive': { host: null, block_migration: 'auto' } });
    expect((await world.reaches(id, 'ACTIVE')).hostId).not.toBe(hostId);
  }
  await world.act(id, { suspend: null }, 'SUSPENDED');
  await world.act(id, { resume: null });
  const last = (await attachments(id)).at(-1);
  expect(last?.device).toBe('/dev/vdaf');
  await world.api.call('DELETE', `${attachmentsPath(id)}/${last?.volumeId}`);
  await until(async () => expect(await attachments(id)).toHaveLength(30));
  await attach(id, await newVolume());
  await expectGuestSees(id, { volumes: 31, nics: 4 });

  await world.act(id, { reboot: { type: 'HARD' } });
  await expectGuestSees(id, { volumes: 31, nics: 4 });
  await expectRootIsFirst(id);
  await world.api.call('DELETE', `${serversPath}/${id}`);
});

test.concurrent.each(['qemu', 'libvirt'])(
  'in a %s guest, a volume does not precede the root disk after a port was detached',
  async (flavorRef) => {
    const networks = [{ uuid: world.networks.routed }, { uuid: world.networks.isolated }];
    const id = await world.server(guestImage, { flavorRef, networks });
    await expectRootIsFirst(id);
    const interfacesPath = `${serversPath}/${id}/os-interface`;
    type Listing = { interfaceAttachments: { port_id: string; net_id: string }[] };
    const { interfaceAttachments } = await world.api.call<Listing>('GET', interfacesPath);
    const port = interfaceAttachments.find(({ net_id }) => net_id === world.networks.isolated);
    await world.api.call('DELETE', `${interfacesPath}/${port?.port_id}`);
    await until(async () =>
      expect(
        (await world.api.call<Listing>('GET', interfacesPath)).interfaceAttachments,
      ).toHaveLength(1),
    );
    await attach(id, await newVolume());
    await expectGuestSees(id, { volumes: 1, nics: 1 });

    const shell = await SerialShell.open(world.api, id);
    try {
      const first = 'for d in /sys/block/vd*; do readlink $d; done | sort | head -n 1';
      expect(await shell.run(first)).toMatch(/\/vda$/);
    } finally {
      shell.close();
    }
    await world.api.call('DELETE', `${serversPath}/${id}`);
  },
);

test.concurrent('the volume of a suspended server cannot be reverted', async () => {
  const networks = [{ uuid: world.networks.routed }];
  const id = await world.server(guestImage, { flavorRef: 'qemu', networks });
  const volume = await newVolume();
  await world.cloud.pileus(['volume', 'snapshot', volume, '--name', 'one']);
  await attach(id, volume);
  await world.act(id, { suspend: null }, 'SUSPENDED');
  const revert = () => world.cloud.pileus(['volume', 'revert', volume, '--snapshot', 'one']);
  await expect(revert()).rejects.toThrow(`server ${id} is suspended`);
  const action = { 'pileus-revert': { as_of: new Date().toISOString() } };
  await expect(world.api.call('POST', `${volumesPath}/${volume}/action`, action)).rejects.toThrow(
    /409 .*is suspended/,
  );
  await world.act(id, { resume: null });
  await world.act(id, { 'os-stop': null }, 'SHUTOFF');
  expect(await revert()).toContain('Reverted');
  await world.api.call('DELETE', `${serversPath}/${id}`);
});

test.concurrent('a container has a file for each of 31 volumes', async () => {
  const { system } = await buildContainerImages(dirname(world.cloud.data));
  const id = await fullServer(await world.image(system), 'c2');
  const devices = (await attachments(id)).map(({ device }) => device);
  const mark = 'for d in /dev/vd*; do echo $d | dd of=$d conv=notrunc 2>/dev/null; done';
  const marks = await world.shell(id, `${mark}; for d in /dev/vd*; do head -n 1 $d; done`);
  expect(marks.split('\n').sort()).toEqual(devices.sort());
  await world.api.call('DELETE', `${serversPath}/${id}`);
});
