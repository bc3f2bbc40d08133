/** Backups to another cloud over S3, restored there without the source cloud. */
// @needs images

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '#common/testing/until';
import { run, runOk, type TestCloud } from '../support/cloud.ts';
import { startStorage } from '../support/light-clouds.ts';
import { VolumeApi } from '../support/volume-api.ts';

const mib = 2 ** 20;
let source: TestCloud;
let other: TestCloud;
const apis = new Map<TestCloud, VolumeApi>();
/** The ID of the project that owns the backups. */
let project = '';

beforeAll(async () => {
  [source, other] = await Promise.all([
    startStorage('backups-here'),
    startStorage('backups-there'),
  ]);
  ({ project } = await apiOf(source));
  const targets = {
    there: target(other, other.info.s3.secret_key),
    here: target(source, source.info.s3.secret_key),
    locked: target(other, 'not-the-key'),
    others: { ...target(other, other.info.s3.secret_key), projects: ['somebody-else'] },
  };
  const file = `${source.data}/backup-targets.yaml`;
  fs.writeFileSync(file, JSON.stringify(targets), { mode: 0o600 });
  await source.down();
  await source.restart();
});
afterAll(async () => {
  await source.remove();
  await other.remove();
});

const target = ({ info }: TestCloud, secretKey: string) => ({
  endpoint: new URL(info.endpoints.s3).origin,
  accessKey: info.s3.access_key,
  secretKey,
  projects: [project],
  buckets: ['ship', 'of-{project}'],
});

describe('backups on other systems', () => {
  it('a full and an incremental backup are restored exactly in an empty cloud', async () => {
    const expected = `${source.data}/../expected`;
    fs.writeFileSync(expected, '');
    fs.truncateSync(expected, 1024 * mib);
    const id = await settled(source, 'volume', { size: 1, name: 'precious' });
    await write(id, expected, [0, 3 * mib, 700 * mib]);
    await backUp(id, 'there:ship', false);
    await write(id, expected, [mib, 1023 * mib]);
    const last = await backUp(id, 'there:ship', true);
    const own = await backUp(id, 'here:ship', false);

    const path = `/backups/${last}/export_record`;
    const record = await volumeApi(source, 'GET', path);
    const imported = await volumeApi(other, 'POST', '/backups/import_record', record);
    expect(imported.backup.id).toBe(last);
    await sameBytes(other, last, expected);
    await sameBytes(source, last, expected);
    await sameBytes(source, own, expected);
    await volumeApi(source, 'DELETE', `/backups/${own}`);
    await gone(source, own);
  });

  it('a refusing target sets the backup to error, and no key is shown or logged', async () => {
    const id = await settled(source, 'volume', { size: 1, name: 'plain' });
    const { backup } = await volumeApi(source, 'POST', '/backups', {
      backup: { volume_id: id, container: 'locked:ship' },
    });
    const failed = await ended(source, 'backup', backup.id);
    expect(failed.status).toBe('error');
    expect(JSON.stringify(failed)).not.toContain('not-the-key');
    for (const key of ['not-the-key', other.info.s3.secret_key]) {
      const found = await run('grep', ['-rlaF', '--', key, source.data]);
      // The file's own second copy is as private as the file.
      const files = found.stdout.trim().replace('/kept/files/', '/').split('\n');
      expect(new Set(files)).toEqual(new Set([`${source.data}/backup-targets.yaml`]));
    }
  });
});

describe('an invalid target', () => {
  it("is refused before any write: an unknown name, another project's, another bucket", async () => {
    const id = await settled(source, 'volume', { size: 1, name: 'kept' });
    const places = ['nowhere:ship', 'others:ship', 'there:private', 'there:of-somebody-else'];
    for (const container of [...places, 'there:../ship', 'there:']) {
      const backup = { volume_id: id, container };
      const answer = await (await apiOf(source)).call('POST', '/backups', { backup });
      expect([container, answer.status]).toEqual([container, 400]);
    }
    const own = `there:of-${project}`;
    await settled(source, 'backup', { volume_id: id, container: own });
  });
});

async function backUp(volume: string, container: string, incremental: boolean): Promise<string> {
  return await settled(source, 'backup', { volume_id: volume, container, incremental });
}

async function sameBytes(cloud: TestCloud, backup: string, expected: string): Promise<void> {
  const { restore } = await volumeApi(cloud, 'POST', `/backups/${backup}/restore`, { restore: {} });
  expect((await ended(cloud, 'volume', restore.volume_id)).status).toBe('available');
  await attached(cloud, restore.volume_id, (uri) =>
    runOk('qemu-img', ['compare', '-f', 'raw', '-F', 'raw', expected, uri]),
  );
}

/** Writes the same random MiB to the volume and the file at each offset. */
async function write(volume: string, file: string, offsets: readonly number[]): Promise<void> {
  const piece = `${file}.piece`;
  await attached(source, volume, async (uri) => {
    for (const offset of offsets) {
      const bytes = randomBytes(mib);
      fs.writeFileSync(piece, bytes);
      const handle = fs.openSync(file, 'r+');
      fs.writeSync(handle, bytes, 0, mib, offset);
      fs.closeSync(handle);
      await runOk('qemu-io', ['-f', 'raw', '-c', `write -s ${piece} ${offset} ${mib}`, uri]);
    }
  });
}

async function attached(
  cloud: TestCloud,
  volume: string,
  work: (uri: string) => Promise<unknown>,
): Promise<void> {
  const { attachment } = await volumeApi(cloud, 'POST', '/attachments', {
    attachment: {
      volume_uuid: volume,
      instance_uuid: '11111111-2222-3333-4444-555555555555',
      connector: { host: 'here', mountpoint: '/dev/vdb' },
    },
  });
  await work(attachment.connection_info.uri);
  await volumeApi(cloud, 'DELETE', `/attachments/${attachment.id}`);
}

async function settled(cloud: TestCloud, kind: 'volume' | 'backup', wanted: object) {
  const { [kind]: created } = await volumeApi(cloud, 'POST', `/${kind}s`, { [kind]: wanted });
  const row = await ended(cloud, kind, created.id);
  expect(row.status, JSON.stringify(row)).toBe('available');
  return row.id as string;
}

const ended = (cloud: TestCloud, kind: 'volume' | 'backup', id: string) =>
  until(
    async () => (await volumeApi(cloud, 'GET', `/${kind}s/${id}`))[kind],
    ({ status }) => status === 'available' || status.startsWith('error'),
  );

async function gone(cloud: TestCloud, backup: string): Promise<void> {
  const api = await apiOf(cloud);
  const { status } = await until(
    () => api.call('GET', `/backups/${backup}`),
    ({ body }) => body.backup?.status !== 'deleting',
  );
  expect(status).toBe(404);
}

async function volumeApi(cloud: TestCloud, method: string, path: string, body?: object) {
  return await (await apiOf(cloud)).ok(method, path, body);
}

async function apiOf(cloud: TestCloud): Promise<VolumeApi> {
  const api = apis.get(cloud) ?? (await VolumeApi.open(cloud));
  apis.set(cloud, api);
  return api;
}
