/** Disk operations scale with the data, not the size: 20 MiB on disks of 1 and 20 GiB. */
// @covers cloud/image/content block-gateway/volumes/contents
// @needs images python3-openstackclient python3-gnocchiclient python3-heatclient

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { launcher, runOk, TestCloud } from '../../support/cloud.ts';
import { ProjectClient } from '../../support/project-client.ts';

const [servers, volumes, images] = [
  '/compute/v2.1/servers',
  '/volume/v3/volumes',
  '/image/v2/images',
];
const sizesGib = [1, 20];
const rounds = 5;
let cloud: TestCloud;
let client: ProjectClient;
let baseImage: string;
const file = (name: string) => join(cloud.data, '..', name);

type Resource = Readonly<Record<string, string | null>>;

async function show(path: string): Promise<Resource> {
  const body = await client.call('GET', path);
  return (body.server ?? body.volume ?? body.backup ?? body) as Resource;
}

async function reaches(path: string, status: string): Promise<void> {
  await until(
    () => show(path),
    (resource) => {
      expect(resource.status, JSON.stringify(resource)).not.toMatch(/error/i);
      return resource.status === status && !resource['OS-EXT-STS:task_state'];
    },
  );
}

async function create(path: string, kind: string, fields: object, status: string): Promise<string> {
  const id = (await client.call<Record<string, Resource>>('POST', path, { [kind]: fields }))[kind]
    ?.id;
  await reaches(`${path}/${id}`, status);
  return String(id);
}

async function act(
  path: string,
  action: Readonly<Record<string, unknown>>,
  status: string,
): Promise<string> {
  const body = await client.call('POST', `${path}/action`, action);
  await reaches(path, status);
  return ((body['os-volume_upload_image'] ?? body) as Resource).image_id ?? '';
}

const register = async (name: string): Promise<string> =>
  JSON.parse(
    await runOk(launcher, [
      'image',
      'create',
      file(name),
      '--name',
      name,
      '--public',
      '--json',
      '--data',
      cloud.data,
    ]),
  ).id;
const boot = (gib: number, imageRef: string) =>
  create(
    servers,
    'server',
    { name: 'web', imageRef, flavorRef: `disk${gib}`, networks: 'none' },
    'ACTIVE',
  );
const snapshot = (server: string) =>
  act(`${servers}/${server}`, { createImage: { name: 'copy' } }, 'ACTIVE');
const newVolume = (size: number, imageRef: string) =>
  create(volumes, 'volume', { size, imageRef }, 'available');
const upload = (volume: string, disk_format: string) =>
  act(
    `${volumes}/${volume}`,
    { 'os-volume_upload_image': { image_name: 'copy', disk_format } },
    'available',
  );
const encrypt = (volume: string, new_type = 'luks') =>
  act(
    `${volumes}/${volume}`,
    { 'os-retype': { new_type, migration_policy: 'on-demand' } },
    'available',
  );

beforeAll(async () => {
  cloud = await TestCloud.start(
    'sparse',
    `image: { guest: false }
compute: { hypervisor: fake, instancesPerProject: -1, coresPerProject: -1 }
volume: { volumesPerProject: -1 }
network: { backend: none }`,
  );
  client = new ProjectClient(cloud);
  const half = () => randomBytes(10 * 2 ** 20);
  fs.writeFileSync(
    file('base'),
    Buffer.concat([Buffer.alloc(65_536), half(), Buffer.alloc(3_000_320), half()]),
  );
  baseImage = await register('base');
  for (const disk of sizesGib)
    await client.call('POST', '/compute/v2.1/flavors', {
      flavor: { id: `disk${disk}`, name: `disk${disk}`, ram: 64, vcpus: 1, disk },
    });
  const { volume_type } = await client.call<{ volume_type: Resource }>('POST', '/volume/v3/types', {
    volume_type: { name: 'luks' },
  });
  await client.call('POST', `/volume/v3/types/${volume_type.id}/encryption`, {
    encryption: { provider: 'luks' },
  });
});
afterAll(() => cloud.remove());

test('every operation succeeds on disks of 1 and 20 GiB, and its times are printed', async () => {
  /** Work → the shortest time for each size. */
  const bestMs: Record<string, Record<number, number>> = {};
  for (let round = 0; round < rounds; round++)
    for (const gib of sizesGib) {
      const timed = async (name: string, work: () => Promise<string>) => {
        const startMs = performance.now();
        const result = await work();
        bestMs[name] = {
          ...bestMs[name],
          [gib]: Math.min(Math.round(performance.now() - startMs), bestMs[name]?.[gib] ?? Infinity),
        };
        return result;
      };
      const server = await boot(gib, baseImage);
      const path = `${servers}/${server}`;
      const image = await timed('server snapshot', () => snapshot(server));
      await timed('boot from the snapshot', () => boot(gib, image));
      await timed('server backup', () =>
        act(path, { createBackup: { name: 'daily', backup_type: 'daily', rotation: 1 } }, 'ACTIVE'),
      );
      await timed('shelve', () => act(path, { shelve: null }, 'SHELVED_OFFLOADED'));
      const volume = await newVolume(gib, image);
      await timed('volume backup', () =>
        create('/volume/v3/backups', 'backup', { volume_id: volume }, 'available'),
      );
      await timed('upload as qcow2', () => upload(volume, 'qcow2'));
      await timed('retype to encrypted', () => encrypt(volume));
    }
  console.table(bestMs);
});

async function expectBaseContent(image: string, format: string): Promise<void> {
  const env = { OS_CLIENT_CONFIG_FILE: join(cloud.data, 'clouds.yaml'), OS_CLOUD: 'pileus' };
  await runOk('openstack', ['image', 'save', '--file', file('saved'), image], { env });
  await runOk('qemu-img', ['compare', '-f', 'raw', '-F', format, file('base'), file('saved')]);
  const { checksum } = await show(`${images}/${image}`);
  expect(await runOk('md5sum', [file('saved')])).toContain(`${checksum} `);
}

test('a downloaded snapshot has the content of the disk, and the right checksum', async () => {
  await expectBaseContent(await snapshot(await boot(1, baseImage)), 'raw');
});

test('a volume uploaded as a raw image has its checksum when it becomes active', async () => {
  const image = await upload(await newVolume(2, baseImage), 'raw');
  expect((await show(`${images}/${image}`)).checksum).toMatch(/^[0-9a-f]{32}$/);
});

test('holes and data survive an import, two retypes and an upload', async () => {
  await runOk('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', file('base'), file('large')]);
  await runOk('qemu-img', ['resize', file('large'), '30G']);
  const volume = await newVolume(30, await register('large'));
  for (const type of ['luks', '__DEFAULT__']) {
    await encrypt(volume, type);
    expect((await show(`${volumes}/${volume}`)).volume_type).toBe(type);
  }
  await expectBaseContent(await upload(volume, 'qcow2'), 'qcow2');
});
