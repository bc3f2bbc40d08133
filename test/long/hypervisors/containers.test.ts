/** Containers as servers, through the APIs of a cloud with two hosts. */
// @covers compute-hooks/drivers/container cloud/image/containers
// @needs root servers networks containers containerImages busybox dropbear-bin chromium mmdebstrap procps

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { findProcess } from '#common/system/processes';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { memoryBytes } from '../../../compute-hooks/drivers/container/cgroups.ts';
import { activeContainers } from '../../../compute-hooks/drivers/container/layout.ts';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { freePortBase, runOk } from '../../support/cloud.ts';
import { unpackDebianPackage } from '../../support/programs.ts';
import { ContainerCloud, serversPath } from './container-cloud.ts';
import { buildContainerImages, buildDebianImage } from './container-images.ts';

let world: ContainerCloud;
let archives: Awaited<ReturnType<typeof buildContainerImages>>;
let registry: string;
let scratch: string;

beforeAll(async () => {
  registry = `127.0.0.1:${await freePortBase()}`;
  world = await ContainerCloud.start({ hosts: 2, registries: `http://${registry}` });
  await world.prepare();
  scratch = dirname(world.cloud.data);
  archives = await buildContainerImages(scratch);
});
afterAll(() => world.cloud.remove());

const get = async (url: string, timeoutMs = 1_000): Promise<string> =>
  (await fetch(url, { signal: AbortSignal.timeout(timeoutMs) })).text();
const running = () =>
  ['guests', 'guests-2'].flatMap((name) => activeContainers(join(world.cloud.data, name)));
const slowly = { timeoutMs: 60_000 };

test('the dashboard offers containers, with only their images and actions', async () => {
  await world.image(archives.oci, { name: 'web-container' });
  await world.image(archives.oci, { name: 'raw-disk', container_format: 'bare' });
  const person = await DashboardUser.before(world.cloud);
  onTestFinished(() => person.close());
  const radio = (name: string | RegExp) => person.page.getByRole('radio', { name });
  await person.logIn();
  await person.show('servers?new');
  await radio('raw-disk').check();
  await radio(/^Container/).check();
  for (const name of ['web-container', 'isolated']) await radio(name).check();
  expect(await radio(/raw-disk|Bare metal/).count()).toBe(0);
  expect(await person.accessibilityViolations()).toEqual([]);
  await person.submit({ Name: 'clicked' });
  await person
    .row(/^clicked/)
    .getByText('Active', { exact: true })
    .waitFor();
  await person.link('clicked').click();
  await person.button('Shut down').waitFor();
  expect(await person.page.getByRole('button', { name: /^(Console|Rescue)/ }).count()).toBe(0);
  expect(person.faults).toEqual([]);
});

describe('an application', () => {
  test('from a Docker archive serves HTTP as its user, also after a reboot', async () => {
    const { networks, url } = await world.webPort();
    const id = await world.server(await world.image(archives.docker), {
      networks,
      metadata: { 'container:env:GREETING': 'docker' },
    });
    await until(async () => expect(await get(url)).toBe('hello\n'), slowly);
    expect(await world.log(id)).toBe('docker from www with index.html\n');
    await world.act(id, { reboot: { type: 'SOFT' } });
    await until(async () => expect(await get(url)).toBe('hello\n'), slowly);
  });

  test('is pulled only from an allowed registry, and is shut off when its command ends', async () => {
    await unpackDebianPackage('docker-registry', scratch);
    fs.writeFileSync(
      join(scratch, 'registry.yaml'),
      `{version: 0.1, storage: {inmemory: {}}, http: {addr: "${registry}"}}`,
    );
    const daemon = spawn('usr/bin/docker-registry', ['serve', 'registry.yaml'], {
      cwd: scratch,
      stdio: 'ignore',
    });
    onTestFinished(() => void daemon.kill());
    await until(async () => expect(await get(`http://${registry}/v2/`)).toBe('{}'), slowly);
    const uri = `docker://${registry}/web:1`;
    await runOk('skopeo', ['copy', '--dest-tls-verify=false', `oci-archive:${archives.oci}`, uri]);
    await expect(world.image(uri.replace('127.0.0.1', 'localhost'))).rejects.toThrow('not allowed');
    await expect(world.image(`${uri}0`)).rejects.toThrow('could not be pulled');
    const id = await world.request(await world.image(uri), {
      metadata: { 'container:command': 'unshare -U true || echo confined' },
    });
    await world.reaches(id, 'SHUTOFF');
    expect(await world.log(id)).toMatch(/No space.*\nconfined/);
  });

  test('with a missing command fails with the cause', async () => {
    const id = await world.request(await world.image(archives.oci), {
      metadata: { 'container:command': '["/absent"]' },
    });
    expect((await world.reaches(id, 'ERROR')).fault?.message).toContain('/absent');
  });

  test('cannot be a file system that a user uploads, or an archive that is stored as raw bytes', async () => {
    const disk = join(scratch, 'own.ext4');
    await runOk('mkfs.ext4', ['-q', disk, '4M']);
    for (const [file, container_format] of [
      [disk, 'docker'],
      [archives.oci, 'bare'],
    ] as const)
      await expect(
        world.request(await world.image(file, { container_format, hypervisor_type: 'lxc' })),
      ).rejects.toThrow('needs a container image');
  });
});

describe('a system container', () => {
  let image: string;
  let id: string;
  let other: string;
  const inside = (command: string): Promise<string> => world.shell(id, command);
  beforeAll(async () => {
    image = await world.image(archives.system);
    id = await world.server(image);
    const { server } = await world.api.call<{ server: Record<string, string> }>(
      'GET',
      `${serversPath}/${id}`,
    );
    other = await world.server(image, { host: server['OS-EXT-SRV-ATTR:host'] });
  });

  test('sends a flush to the gateway for each fsync', async () => {
    const flushes = async () =>
      Number(
        /^pileus_volume_flushes_total\S* (\d+)/m.exec(
          await get(world.cloud.info.endpoints.metrics, 30_000),
        )?.[1],
      );
    const before = await flushes();
    await inside('for n in $(seq 50); do echo $n | dd of=/synced conv=fsync status=none; done');
    expect((await flushes()) - before).toBeGreaterThanOrEqual(50);
  });

  test('keeps data on a volume that no other container sees', async () => {
    const { volume } = await world.api.call<{ volume: { id: string } }>(
      'POST',
      '/volume/v3/volumes',
      { volume: { size: 1 } },
    );
    const becomes = (status: string) =>
      until(
        async () =>
          expect(await world.api.call('GET', `/volume/v3/volumes/${volume.id}`)).toMatchObject({
            volume: { status },
          }),
        slowly,
      );
    const attach = async (server: string) => {
      await becomes('available');
      await world.api.call('POST', `${serversPath}/${server}/os-volume_attachments`, {
        volumeAttachment: { volumeId: volume.id },
      });
      await becomes('in-use');
    };
    await attach(other);
    await world.shell(other, 'echo private >/dev/vdb');
    expect(await inside('ls /dev/volumes; find /dev -type b -o -name "vd*"')).toBe('');
    await world.act(other, { reboot: { type: 'HARD' } });
    await world.api.call('DELETE', `${serversPath}/${other}/os-volume_attachments/${volume.id}`);
    await attach(id);
    expect(await inside('head -n 1 /dev/vdb')).toBe('private');
  });

  test('has its own users, files and metadata', async () => {
    expect(await inside('cat /proc/self/uid_map')).not.toBe(
      await world.shell(other, 'cat /proc/self/uid_map'),
    );
    expect(await inside('grep Seccomp: /proc/self/status')).toMatch(/2$/);
    for (const prefix of ['', '/proc/1/root', '/dev/volumes/../../../..'])
      expect(await inside(`cat ${prefix}${world.cloud.data}/settings.yaml`)).toContain(
        'No such file',
      );
    const loop = fs.readFileSync(
      running()
        .find((one) => one.id === other)
        ?.path('loop') ?? '',
      'utf8',
    );
    expect(await inside(`mknod /disk b 7 ${loop.replace(/\D/g, '')}`)).toContain('not permitted');
    // The network has no router, so only this cloud's metadata service can answer.
    const metadata = await inside(
      `wget -qO- --header "X-Instance-ID: ${other}" http://169.254.169.254/openstack/latest/meta_data.json`,
    );
    expect(JSON.parse(metadata).uuid).toBe(id);
  });

  test('is held to its memory and processes, and reports its use', async () => {
    expect(await inside('dd if=/dev/zero of=/dev/null bs=100M count=1')).toContain('Killed');
    const group = `pileus-containers/${running().find((one) => one.id === id)?.name}/payload`;
    const limits = fs.globSync(
      `/sys/fs/cgroup/{,cpu/,pids/}${group}/{pids.max,cpu.max,cpu.cfs_quota_us}`,
    );
    expect(limits.map((file) => Number.parseInt(fs.readFileSync(file, 'utf8'), 10)).sort()).toEqual(
      [100_000, 1_024],
    );
    const positive = expect.toSatisfy((value: number) => value > 0);
    expect(await world.api.call('GET', `${serversPath}/${id}/diagnostics`)).toMatchObject({
      hypervisor: 'lxc',
      cpu_details: [{ time: positive }],
      disk_details: [{ write_bytes: positive }],
    });
  });

  test('gets and loses an interface, and reboots itself', async () => {
    const port = await world.neutron('port', { network_id: world.networks.routed });
    await world.api.call('POST', `${serversPath}/${id}/os-interface`, {
      interfaceAttachment: { port_id: port.id },
    });
    await inside('(reboot -d 1 &)');
    await until(async () => expect(await world.log(id)).toMatch(/booted.*booted/s), slowly);
    expect(await inside('ip address show eth1')).toContain('inet 10.1.0.');
    await world.api.call('DELETE', `${serversPath}/${id}/os-interface/${port.id}`);
    await until(async () => expect(await inside('ip link')).not.toContain('eth1'), slowly);
  });

  test('keeps its files in a snapshot, a resize and a migration', async () => {
    const sum = await inside(
      'rm -f /shut-down; head -c 100000000 /dev/urandom | tee /data | md5sum',
    );
    const { image_id } = await world.act(id, { createImage: { name: 'copy' } });
    await world.act(other, { rebuild: { imageRef: image_id } });
    expect(await world.shell(other, 'md5sum </data')).toBe(sum);
    for (const action of [{ resize: { flavorRef: 'c2' } }, { migrate: null }]) {
      await world.act(id, action, 'VERIFY_RESIZE');
      await world.act(id, { confirmResize: null });
    }
    expect(await inside('cat /shut-down /data | md5sum')).toBe(sum);
    expect(await inside('df -h /')).toMatch(/(1\.9|2\.0)G/);
  });

  test('boots systemd, and shuts it down', async () => {
    const debian = await world.server(await world.image(await buildDebianImage(scratch)), {
      flavorRef: 'c2',
    });
    await until(async () => expect(await world.log(debian)).toMatch(/one login:/), slowly);
    await world.act(debian, { 'os-stop': null }, 'SHUTOFF');
    expect(await world.log(debian)).toContain('System Power Off');
  });

  test('keeps running through down and up, and blocks no sync meanwhile', async () => {
    await inside('(for n in $(seq 100); do echo $n >>/lines; usleep 50000; done &)');
    await world.cloud.down();
    try {
      for (const { path } of running())
        await runOk('sync', ['-f', path('disk')], { timeoutMs: 10_000 });
    } finally {
      await world.cloud.restart();
    }
    await until(async () => expect(await inside('sync /lines; wc -l </lines')).toBe('100'), slowly);
  });

  test('keeps writing through kill -9 of the cloud, which finishes an interrupted start and leaks nothing', async () => {
    await inside('(for n in $(seq 100); do echo $n >>/count; sync /count; usleep 50000; done &)');
    const starting = await world.request(image);
    await until(async () =>
      expect(
        await running().some((one) => one.id === starting && fs.existsSync(one.path('disk'))),
      ).toBe(true),
    );
    world.cloud.killNine();
    await world.cloud.restart();
    await world.reaches(starting, 'ACTIVE');
    await until(async () => expect(await inside('wc -l </count')).toBe('100'), slowly);
    const names = running().map(({ name }) => name);
    await world.deleteServers();
    const host = await runOk('sh', ['-c', 'cat /proc/mounts; losetup; ps axww']);
    expect(names.filter((name) => host.includes(name))).toEqual([]);
  });
});

describe('figures', () => {
  test('a container answers HTTP', async () => {
    const image = await world.image(archives.oci);
    const timesMs: number[] = [];
    // The first converts the image and starts the switch.
    for (let round = 0; round < 6; round++) {
      const { networks, url } = await world.webPort();
      const startMs = performance.now();
      await world.request(image, { networks });
      await until(async () => expect(await get(url, 100)).toBe('hello\n'));
      if (round > 0) timesMs.push(Math.round(performance.now() - startMs));
    }
    console.log(`request to first HTTP answer: ${timesMs.join(', ')} ms`);
  });

  test('50 idle containers take less than 1 GB', async () => {
    await world.deleteServers();
    const image = await world.image(archives.oci);
    const kibOf = (pid: number | string): number =>
      Number(/^Pss:\s*(\d+)/m.exec(fs.readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]);
    const cloudKib = (): number =>
      kibOf(world.cloud.pidOf('data-plane')) + kibOf(world.cloud.pidOf('control-plane'));
    const before = cloudKib();
    for (let batch = 0; batch < 10; batch++)
      await Promise.all(Array.from({ length: 5 }, () => world.server(image)));
    const bytes = { cloud: (cloudKib() - before) * 1_024, helpers: 0, containers: 0 };
    for (const container of running()) {
      bytes.containers += memoryBytes(container);
      for (const record of fs.globSync(
        container.path('{conmon,nbd/*/nbdfuse,nbd/*/qemu-storage-daemon}'),
      ))
        bytes.helpers += kibOf(findProcess(record) ?? 0) * 1_024;
    }
    console.log(`bytes for ${running().length} containers: ${JSON.stringify(bytes)}`);
    expect(bytes.cloud + bytes.helpers + bytes.containers).toBeLessThan(1e9);
  });
});
