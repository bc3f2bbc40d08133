/**
 * A cloud with a server and every kind of volume is protected in a real MinIO, erased, and restored
 * with a read-only key and without the server's host. It needs `micromamba`.
 */
// @covers replicator/backup cli/backup core/recovery
// @needs root servers networks qemu-utils qemu-block-extra

import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { run, runOk, scratchFolder, TestCloud } from '../support/cloud.ts';
import { type MinioServer, rootKeys } from '../support/minio-server.ts';
import { readerKeys, startOffsite } from '../support/offsite.ts';
import { ProjectClient } from '../support/project-client.ts';

/** At each boot, it raises the first byte of the second sector of both disks, and prints it. */
const bootCode = [
  '31c0 8ed8 8ec0 b280', // DS = ES = 0, DL = the first disk
  'b600 b90200 bb007e b80102 cd13', // read sector 2
  'fe07 b80103 cd13', // increment, and write it back
  '8a07 0430 52 baf803 ee b023 ee 5a', // the digit and `#` to the serial port
  'fec2 80fa82 75d8', // repeat for the second disk
  'baf803 b00a ee f4 ebfd', // end the line, and halt
];
const image = Buffer.alloc(2 ** 20);
image.write(bootCode.join('').replaceAll(' ', ''), 'hex');
image.write('55aa', 510, 'hex');

const scratch = scratchFolder('lost-site');
const place = 's3://offsite/cloud';
const timeoutMs = 1_200_000;
let minio: MinioServer;
let cloud: TestCloud;
let client: ProjectClient;
const ids = { server: '', image: '', secret: '', snapshot: '' };
let exported: string;
let target: string;

beforeAll(async () => {
  minio = await startOffsite(join(scratch, 'minio'));
  cloud = await TestCloud.start(
    'lost-site',
    '{ image: { guest: false }, compute: { hosts: 2 }, volume: { restorableMs: 0 }, cloud: { partPower: 6 } }',
  );
  client = new ProjectClient(cloud);
}, timeoutMs);
afterAll(async () => {
  await cloud?.remove();
  await minio?.stop();
  fs.rmSync(scratch, { recursive: true });
});

const folder = () => dataFolder(cloud.data);
const backup = (keys: typeof rootKeys, ...words: string[]) =>
  cloud.pileus(['backup', ...words], {
    input: 'a long passphrase\n',
    env: {
      AWS_ENDPOINT_URL: minio.url,
      AWS_ACCESS_KEY_ID: keys.access_key,
      AWS_SECRET_ACCESS_KEY: keys.secret_key,
    },
  });

const paths = {
  volume: '/volume/v3/volumes',
  snapshot: '/volume/v3/snapshots',
  volume_type: '/volume/v3/types',
  server: '/compute/v2.1/servers',
  flavor: '/compute/v2.1/flavors',
  network: '/network/v2.0/networks',
  subnet: '/network/v2.0/subnets',
};
type Kind = keyof typeof paths;
type Answer = Record<Kind, { readonly id: string; readonly status: string }>;

async function becomes(kind: Kind, id: string, status: string): Promise<void> {
  const found = await until(
    async () => (await client.call<Answer>('GET', `${paths[kind]}/${id}`))[kind],
    (one) => one.status === status || /error/i.test(one.status),
  );
  expect(found.status, JSON.stringify(found)).toBe(status);
}

async function make(kind: Kind, fields: object, status?: string): Promise<string> {
  const { id } = (await client.call<Answer>('POST', paths[kind], { [kind]: fields }))[kind];
  if (status !== undefined) await becomes(kind, id, status);
  return id;
}

const makeVolume = (fields: object) => make('volume', { size: 1, ...fields }, 'available');
const act = (action: string, argument: object | null) =>
  client.call('POST', `${paths.server}/${ids.server}/action`, { [action]: argument });
const untilPrinted = (text: string) =>
  until(async () => expect((await act('os-getConsoleOutput', {})).output).toContain(text));

const local = (name: string) => `nbd+unix:///${name}?socket=${cloud.data}/run/nbd.sock`;
const write = (uri: string, byte: number) =>
  runOk('qemu-io', ['-f', 'raw', '-c', `write -P ${byte} 0 1M`, uri]);
const expectBytes = (uri: string, byte: number, range = '0 1M') =>
  runOk('qemu-io', ['-r', '-f', 'raw', '-c', `read -P ${byte} ${range}`, uri]);
const idOf = async (volume: string) => (await call(folder(), 'volume-show', { volume })).id;

test(
  'a cloud with a running server is protected',
  async () => {
    const volume_type = await make('volume_type', { name: 'encrypted' });
    const encryption = { provider: 'luks', control_location: 'front-end' };
    await client.call('POST', `${paths.volume_type}/${volume_type}/encryption`, { encryption });
    ids.secret = await makeVolume({ name: 'secret', volume_type });
    await write(local(ids.secret), 1);
    ids.snapshot = await make('snapshot', { volume_id: ids.secret }, 'available');
    await write(local(ids.secret), 2);
    await call(folder(), 'volume-create', { name: 'own', size: 2 ** 24, encrypt: 'named' });
    exported = (await call(folder(), 'volume-export', { volume: 'own' })).uri;
    await write(exported, 3);
    await call(folder(), 'volume-clone', { volume: 'own', name: 'clone' });
    target = (await call(folder(), 'volume-export', { volume: 'clone', iscsi: true })).uri;

    ids.image = await client.uploadImage('counter', image);
    const network = await make('network', { name: 'own' });
    await make('subnet', { network_id: network, ip_version: 4, cidr: '192.168.7.0/24' });
    const data = await makeVolume({ name: 'data', volume_type });
    const server = {
      name: 'counter',
      imageRef: ids.image,
      flavorRef: await make('flavor', { name: 'grain', ram: 64, vcpus: 1, disk: 1 }),
      networks: [{ uuid: network }],
      host: `${hostname()}-2`,
      // The firmware offers only disks that have a boot index.
      block_device_mapping_v2: [
        { uuid: ids.image, source_type: 'image', destination_type: 'local', boot_index: 0 },
        { uuid: data, source_type: 'volume', destination_type: 'volume', boot_index: 1 },
      ],
    };
    ids.server = await make('server', server, 'ACTIVE');
    await untilPrinted('1#1#');
    expect(await backup(rootKeys, 'protect', place, '--wait')).not.toContain('same instant');
    expect(await call(folder(), 'server-disk-list')).toEqual([expect.arrayContaining([data])]);
    expect(await backup(readerKeys, 'contents', place)).toMatch(/^volume +secret /m);
  },
  timeoutMs,
);

test(
  'a volume that was deleted with its key comes back by name',
  async () => {
    await call(folder(), 'volume-delete', { volume: 'secret', cascade: true });
    await until(async () =>
      expect(await client.call('GET', '/key-manager/v1/secrets')).toMatchObject({ total: 1 }),
    );
    await backup(rootKeys, 'restore', '--volume', 'secret');
    const id = await idOf('secret');
    await becomes('volume', id, 'available');
    await expectBytes(local(id), 2);
    expect(await client.call('GET', '/key-manager/v1/secrets')).toMatchObject({ total: 2 });
    await expect(backup(rootKeys, 'restore', '--volume', 'secret')).rejects.toThrow(
      'already exists',
    );
  },
  timeoutMs,
);

test(
  'after the loss of the site, the server boots with its data',
  async () => {
    await cloud.pileus(['down', '--all', '--timeout', '0']);
    fs.rmSync(cloud.data, { recursive: true });
    await backup(readerKeys, 'restore', place);
    fs.writeFileSync(folder().path('settings.local.yaml'), 'compute.hosts: 1');
    // This holds the restore in the state in which no volume is back.
    await allowReading({
      Effect: 'Deny',
      Action: ['s3:GetObject'],
      Resource: ['arn:aws:s3:::offsite/cloud/volumes/*'],
    });
    await cloud.restart();
    await becomes('server', ids.server, 'SHUTOFF');
    await expect(act('os-start', null)).rejects.toThrow('restored from the backup');
    expect((await call(folder(), 'volume-show', { volume: 'own' })).state).toBe('restoring-backup');
    await expect(call(folder(), 'volume-clone', { volume: 'own', name: 'early' })).rejects.toThrow(
      'restored from the backup',
    );
    await expect(call(folder(), 'recovery-delete', { ids: null })).rejects.toThrow(
      'restored from the backup',
    );
    expect((await run('qemu-img', ['info', exported])).stderr).toContain(
      'restored from the backup',
    );

    await allowReading();
    const report = await until(() => call(folder(), 'recovery-list'));
    expect(report).toMatchObject({ held: [], differences: [], repaired: [] });
    await act('os-start', null);
    await becomes('server', ids.server, 'ACTIVE');
    await untilPrinted('2#2#');
  },
  timeoutMs,
);

test(
  'snapshots, clones, images and the addresses of exports work again',
  async () => {
    await expectBytes(local(ids.secret), 2);
    await expectBytes(local(await makeVolume({ snapshot_id: ids.snapshot })), 1);
    await expectBytes(local(await makeVolume({ imageRef: ids.image })), 0x55, '510 1');
    await expectBytes(exported, 3);
    await until(() => expectBytes(target, 3));
    await call(folder(), 'recovery-finish', { force: false });
  },
  timeoutMs,
);

async function allowReading(...exceptions: object[]): Promise<void> {
  const Statement = [
    { Effect: 'Allow', Action: ['s3:GetObject', 's3:ListBucket'], Resource: ['arn:aws:s3:::*'] },
    ...exceptions,
  ];
  await minio.admin('add-canned-policy?name=reading', { Version: '2012-10-17', Statement });
}
