/**
 * The working tree opens everything that each release stored on a single machine. A release with
 * an older data format then refuses the folder before it changes anything.
 */
// @covers migrations membership/folder server/start
// @needs git images
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { until } from '#common/testing/until';
import { dataFormatVersion } from '#membership/folder/cluster-file';
import { withNbd } from '../../../bench/nbd-client.ts';
import {
  type CloudInfo,
  freePortBase,
  pileus,
  root,
  runOk,
  scratchFolder,
} from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';
import { type Filled, fill, settings } from './filling.ts';
import { changes, inventoryOf } from './inventory.ts';
import {
  dataFormats,
  type ReleasedProgram,
  releasedProgram,
  releases,
  releasesFolder,
} from './released.ts';

interface Made extends Filled {
  readonly inventory: Record<string, unknown>;
}

const cinderVolumesIn = (inventory: Record<string, unknown>) =>
  (inventory['block-storage/volumes/detail'] as { volumes: { name: string }[] }).volumes;

describe.each(releases)('a data folder of %s', (release) => {
  const scratch = scratchFolder('upgrade');
  const data = join(scratch, 'data');
  let program: ReleasedProgram;
  let made: Made;

  /** Builds the data folder's archive and inventory, cached by the source that creates them. */
  async function makeData(archive: string): Promise<void> {
    const draft = join(scratch, 'draft');
    fs.mkdirSync(draft);
    fs.writeFileSync(join(draft, 'settings.yaml'), settings);
    const info = await program.up(draft, '--port-base', `${await freePortBase()}`);
    const content = await fill(program, draft, info)
      .then(async (filled) => ({ ...filled, inventory: await inventoryOf(info) }))
      .finally(() => program.run(['down', '--data', draft]));
    fs.writeFileSync(join(draft, 'log/made.json'), JSON.stringify(content));
    await runOk('tar', ['czf', `${archive}.new`, '-C', draft, '.']);
    fs.renameSync(`${archive}.new`, archive);
    fs.rmSync(draft, { recursive: true });
  }

  beforeAll(async () => {
    program = await releasedProgram(release);
    const makers = ['filling.ts', 'inventory.ts'].map((name) =>
      fs.readFileSync(join(import.meta.dirname, name)),
    );
    const version = createHash('sha256').update(Buffer.concat(makers)).digest('hex').slice(0, 12);
    const archive = join(releasesFolder, `${release}-${version}.tar.gz`);
    if (!fs.existsSync(archive)) await makeData(archive);
    fs.mkdirSync(data);
    await runOk('tar', ['xzf', archive, '-C', data]);
    made = JSON.parse(fs.readFileSync(join(data, 'log/made.json'), 'utf8')) as Made;
  });
  afterAll(async () => {
    await pileus(['down', '--data', data]);
    fs.rmSync(scratch, { recursive: true, force: true });
  });

  const up = async (...args: string[]) =>
    JSON.parse(
      await runOk(join(root, 'pileus'), ['up', '--json', '--data', data, ...args]),
    ) as CloudInfo;

  const command = async (...args: string[]) =>
    JSON.parse(await runOk(join(root, 'pileus'), [...args, '--json', '--data', data]));

  async function readVolume(name: string): Promise<Buffer> {
    const { nbd } = await command('volume', 'show', name);
    return await withNbd(nbd, (disk) => disk.read(0, disk.sizeBytes));
  }

  test('all data is unchanged, and unfinished uploads can be completed', async () => {
    const info = await up('--port-base', `${await freePortBase()}`);
    // This one-time step rewrites the rows of the buckets.
    await until(() => fs.existsSync(join(data, 'replicator/handoff-checks')), Boolean);
    // The volumes of the command line, and their snapshot, now appear in Cinder.
    const names = Object.keys(made.volumes).sort();
    const inventory = await until(
      () => inventoryOf(info),
      (found) => cinderVolumesIn(found).length === names.length,
    );
    expect(
      cinderVolumesIn(inventory)
        .map(({ name }) => name)
        .sort(),
    ).toEqual(names);
    const until03 = [
      `/block-storage/volumes/detail/volumes: 0 → ${names.length}`,
      '/block-storage/snapshots/detail/snapshots: 0 → 1',
      // A container's size now includes the unfinished upload, and the noncurrent versions.
      '/object-store?format=json/2/bytes: 400001 → 5642881',
      '/object-store?format=json/3/bytes: 20000 → 60008',
    ];
    expect(changes(made.inventory, inventory)).toEqual(dataFormats[release] < 4 ? until03 : []);
    expect(await command('verify', '--deep')).toMatchObject({ findings: [] });
    for (const [name, seed] of Object.entries(made.volumes))
      expect([name, (await readVolume(name)).equals(Buffer.alloc(1024 * 1024, seed))]).toEqual([
        name,
        true,
      ]);

    const s3 = new S3Client(info.endpoints.s3, info.s3);
    const id = encodeURIComponent(made.upload.id);
    const second = await s3.send({
      method: 'PUT',
      path: `/sealed/upload?partNumber=2&uploadId=${id}`,
      body: 'end',
    });
    const parts = [made.upload.part, second.headers.etag ?? ''].map(
      (etag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${etag}</ETag></Part>`,
    );
    const whole = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`;
    await s3.send({ method: 'POST', path: `/sealed/upload?uploadId=${id}`, body: whole });
    const { status, body } = await s3.send({ method: 'GET', path: '/sealed/upload' });
    s3.close();
    expect([status, body.length, body.subarray(-3).toString()]).toEqual([
      200,
      5 * 1024 * 1024 + 3,
      'end',
    ]);
  });

  test('the snapshot of a backup is listed, and no backup builds on one of 0.5.0 or earlier', async () => {
    const names = async () =>
      (await command('volume', 'snapshots', 'kept')).map(({ name }: { name: string }) => name);
    const before = await names();
    expect(before).toEqual(['before', expect.stringMatching(/^backup /)]);
    const backUp = () => command('volume', 'backup', 'kept', '--container', 'x-backups');
    const next = await backUp();
    const { id, chain } = await backUp();
    if (dataFormats[release] >= 6) expect(next.chain).toHaveLength(1);
    else
      expect([next.chain, next.fullReason]).toEqual([
        [],
        expect.stringContaining('0.5.0 or earlier'),
      ]);
    expect(chain).toEqual([...next.chain, next.prefix]);
    expect(await names()).toEqual(['before', `backup ${id}`]);
  });

  test('a settings file with every setting of the release is accepted', async () => {
    const page = fs.readFileSync(join(program.folder, 'docs/settings.md'), 'utf8');
    const sections = new Map<string, Record<string, unknown>>();
    for (const part of page.split(/\n##+ /).slice(1)) {
      const heading = part.slice(0, part.indexOf('\n'));
      // A row either names its section or is below the section's heading.
      const rows = part.matchAll(/^\| `(?:(\w+)\.)?(\w+)` \| `(.*?)` \|/gm);
      for (const [, section = heading, name = '', text = ''] of rows) {
        const value = /^(true|false|-?[\d.]+)$/.test(text) ? JSON.parse(text) : text;
        sections.set(section, { ...sections.get(section), [name]: value });
      }
    }
    expect(sections.size).toBeGreaterThan(15);
    const folder = join(scratch, 'all-settings');
    fs.mkdirSync(folder);
    fs.writeFileSync(join(folder, 'settings.yaml'), stringify(Object.fromEntries(sections)));
    await runOk(join(root, 'pileus'), ['settings', 'show', '--data', folder]);
  });

  // A change that the release cannot read, such as a migration, must raise `dataFormatVersion`.
  if (dataFormats[release] === dataFormatVersion)
    test('the release, whose data format is still current, opens the folder again', async () => {
      const inventory = await inventoryOf(await up());
      await runOk(join(root, 'pileus'), ['down', '--data', data]);
      expect(changes(inventory, await inventoryOf(await program.up(data)))).toEqual([]);
    });
  else
    test('the release refuses the folder in one sentence and changes nothing in it', async () => {
      await runOk(join(root, 'pileus'), ['down', '--data', data]);
      // Except for the spare copies of small files.
      const files = [data, '-type', 'f', '-not', '-path', '*/kept/*', '-printf', '%p %s %T@\n'];
      const listed = () => runOk('find', files);
      const before = await listed();
      const refused = await program.run(['up', '--data', data]);
      expect(refused.stderr).toMatch(
        /^pileus: The data folder was written by a newer version of Pileus/,
      );
      expect(refused.code).toBe(3);
      expect(await listed()).toBe(before);
    });
});
