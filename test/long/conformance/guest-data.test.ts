/**
 * A real guest's writes survive snapshots, clones and images taken under load, a volume swap, and a
 * migration between two hosts. One guest writes and another boots from its image.
 * `GUEST_COPIES=all` also boots a clone and a snapshot. Another is used through the dashboard.
 */
// @covers block-gateway/volumes compute-hooks/drivers/qemu dashboard/pages/servers
// @needs root guest networks chromium curl openssh-client

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { until } from '#common/testing/until';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { TestCloud } from '../../support/cloud.ts';
import { ComputeProcess } from '../../support/compute-process.ts';
import { ProjectClient } from '../../support/project-client.ts';
import { SerialShell } from '../../support/serial-shell.ts';
import { useRealGuest } from './dashboard/real-guest.ts';

let cloud: TestCloud;
let host: ComputeProcess | undefined;
let client: ProjectClient;
beforeAll(async () => {
  cloud = await TestCloud.start('guests', 'image:\n  guest: true\n');
  host = await ComputeProcess.start(cloud, 'other');
  client = new ProjectClient(cloud);
  for (const [at, name] of ['grain', 'pebble'].entries()) {
    const flavor = { name, id: name, ram: 128, vcpus: 1, disk: at + 1 };
    await client.call('POST', '/compute/v2.1/flavors', { flavor });
  }
}, 600_000);
afterAll(async () => {
  await host?.stop();
  await cloud.remove();
});

interface Server {
  readonly id: string;
  readonly status: string;
  readonly fault?: object;
  readonly 'OS-EXT-SRV-ATTR:host': string;
  readonly 'OS-EXT-STS:task_state': string | null;
}

const volumes = '/volume/v3/volumes';
const servers = '/compute/v2.1/servers';

const theServer = async (id: string) =>
  (await client.call<{ server: Server }>('GET', `${servers}/${id}`)).server;
const hostOf = async (id: string) => (await theServer(id))['OS-EXT-SRV-ATTR:host'];

async function settled(id: string): Promise<Server> {
  const server = await until(
    () => theServer(id),
    (one) => one['OS-EXT-STS:task_state'] === null && one.status !== 'BUILD',
  );
  expect(server, JSON.stringify(server.fault)).toMatchObject({ status: 'ACTIVE' });
  return server;
}

interface Volume {
  readonly id: string;
  readonly status: string;
  readonly size: number;
}

const becomes = (id: string, status: string, size = 1) =>
  until(
    async () => (await client.call<{ volume: Volume }>('GET', `${volumes}/${id}`)).volume,
    (volume) => volume.status === status && volume.size === size,
  );

async function makeVolume(from: object): Promise<string> {
  const volume = { size: 1, ...from };
  const created = await client.call<{ volume: Volume }>('POST', volumes, { volume });
  await becomes(created.volume.id, 'available', volume.size);
  return created.volume.id;
}

async function boot(name: string, from: object): Promise<string> {
  const server = { name, flavorRef: 'grain', networks: 'none', ...from };
  const created = await client.call<{ server: Server }>('POST', servers, { server });
  return created.server.id;
}

const fromVolume = (uuid: string) => ({
  block_device_mapping_v2: [
    { uuid, source_type: 'volume', destination_type: 'volume', boot_index: 0 },
  ],
});

const attachments = (server: string) => `${servers}/${server}/os-volume_attachments`;

async function attach(server: string, volumeId: string): Promise<void> {
  await client.call('POST', attachments(server), { volumeAttachment: { volumeId } });
  await becomes(volumeId, 'in-use');
}

async function activeImage(find: (name: string) => boolean): Promise<string> {
  const images = await until(
    async () =>
      (await client.call<{ images: (Volume & { name: string })[] }>('GET', '/image/v2/images'))
        .images,
    (all) => all.some(({ name, status }) => find(name) && status === 'active'),
  );
  return images.find(({ name }) => find(name))?.id ?? '';
}

async function imageOf(server: string): Promise<string> {
  await client.call('POST', `${servers}/${server}/action`, { createImage: { name: 'copy' } });
  return activeImage((name) => name === 'copy');
}

async function snapshotOf(volume: string): Promise<string> {
  const snapshots = '/volume/v3/snapshots';
  const snapshot = { volume_id: volume, force: true };
  const created = await client.call<{ snapshot: Volume }>('POST', snapshots, { snapshot });
  await until(
    () => client.call<typeof created>('GET', `${snapshots}/${created.snapshot.id}`),
    (taken) => taken.snapshot.status === 'available',
  );
  return created.snapshot.id;
}

const password = 'correct horse';

/** Writes numbered blocks in order, and syncs each before it prints the number. */
const load =
  '{ (i=0; while true; do printf "blk%08d\\n" $i | dd of=/dev/vdb bs=512 seek=$i conv=notrunc,fsync 2>/dev/null && echo $i > /tmp/acked; i=$((i+1)); done) & }';

/** Beyond the range that the load writes. */
const fill = 'dd if=/dev/urandom of=/dev/vdb bs=1M seek=512 count=2 conv=fsync 2>/dev/null';
const sum = 'dd if=/dev/vdb bs=1M skip=512 count=2 2>/dev/null | md5sum';
const visible = 'while [ ! -e /dev/vdb ]; do sleep 0.2; done';

it("a guest's writes survive snapshots, images, volume swaps and migration", async () => {
  const imageRef = await activeImage((name) => name === 'pileus-guest');
  const root = await makeVolume({ imageRef });
  const writer = await boot('writer', fromVolume(root));
  let data = await makeVolume({});
  await settled(writer);
  let line = await SerialShell.open(client, writer);
  await attach(writer, data);
  await line.run(visible);
  const written = await line.run(`${fill}; ${sum}`);
  await line.run('cd /root && dd if=/dev/urandom of=mark bs=64k count=8 2>/dev/null && sync');
  const mark = await line.run('md5sum < /root/mark');
  await line.run(load);

  // The guest agent sets passwords, and flushes the guest's cache before an image is taken.
  const changePassword = { adminPass: password };
  await until(
    () => client.attempt('POST', `${servers}/${writer}/action`, { changePassword }),
    (answer) => answer !== undefined,
  );
  await line.run('echo unsynced > /root/late');
  const before = await hostOf(writer);
  const reader = await boot('reader', { imageRef: await imageOf(writer), host: before });
  const copies = [reader];
  if (process.env.GUEST_COPIES === 'all')
    copies.push(
      await boot('clone', fromVolume(await makeVolume({ source_volid: root }))),
      await boot('restored', fromVolume(await makeVolume({ snapshot_id: await snapshotOf(root) }))),
    );

  // The guest sees an extended volume at once.
  await client.call('POST', `${volumes}/${data}/action`, { 'os-extend': { new_size: 2 } });
  await becomes(data, 'in-use', 2);
  expect(await line.run('cat /sys/block/vdb/size')).toBe('4194304');
  // After a volume swap under load, the new volume has all acknowledged writes.
  const first = data;
  data = await makeVolume({ size: 2 });
  const swap = { volumeAttachment: { volumeId: data } };
  await client.call('PUT', `${attachments(writer)}/${first}`, swap);
  await becomes(first, 'available', 2);
  await becomes(data, 'in-use', 2);
  expect(await line.run(sum)).toBe(written);
  line.close();

  for (const id of copies) {
    await settled(id);
    const copy = await SerialShell.open(client, id, password);
    expect(await copy.run('md5sum < /root/mark')).toBe(mark);
    if (id === reader) expect(await copy.run('cat /root/late')).toBe('unsynced');
    copy.close();
  }

  await client.call('POST', `${servers}/${writer}/action`, {
    'os-migrateLive': { host: null, block_migration: 'auto' },
  });
  await settled(writer);
  expect(await hostOf(writer)).not.toBe(before);
  // Restarting the guest's current or former host process does not affect the guest.
  await host?.killNine();
  await host?.restart();
  line = await SerialShell.open(client, writer);
  const told = Number(await line.run('cat /tmp/acked'));
  await line.run(`while [ $(cat /tmp/acked) -le ${told} ]; do sleep 0.2; done; kill %1`);
  const last = Number(await line.run('sleep 1; cat /tmp/acked'));
  const found = `dd if=/dev/vdb bs=512 count=${last + 1} 2>/dev/null | grep -ac blk`;
  expect(Number(await line.run(found))).toBe(last + 1);
  line.close();

  // Its data is read by a guest on its former host.
  expect(await hostOf(reader)).toBe(before);
  await client.call('DELETE', `${attachments(writer)}/${data}`);
  await becomes(data, 'available', 2);
  await client.call('POST', attachments(reader), { volumeAttachment: { volumeId: data } });
  await becomes(data, 'in-use', 2);
  line = await SerialShell.open(client, reader, password);
  expect(await line.run(`${visible}; ${sum}`)).toBe(written);
  line.close();
}, 600_000);

it("a server's page tells the truth about its login, its ports and its disk", async () => {
  await activeImage((name) => name === 'pileus-guest');
  const person = await DashboardUser.before(cloud);
  onTestFinished(() => person.close());
  await person.logIn();
  await useRealGuest(person, cloud.data);
}, 1_200_000);
