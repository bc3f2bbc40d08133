// @slow
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, assert, expect, test } from 'vitest';
import { compareUtf8, type Random, seededRandom } from '#common';
import { headerOfText } from '#common/http/header-text';
import { casesOf } from '#common/testing/cases';
import { withCode } from '#common/testing/failures';
import type { SourceRange } from '#objects';
import { readDocuments } from '../migration/take-bucket.ts';
import { checkFolder } from './check-folder.ts';
import { Drive } from './drive.ts';
import { folderConfiguration } from './folder-configuration.ts';
import { FolderSource } from './folder-source.ts';
import { Malformed, MessagePack } from './message-pack.ts';
import { findObstacle, objectInfoOf } from './object-fields.ts';
import { checksumOf, decodeXlMeta } from './xl-meta.ts';

const root = fs.mkdtempSync(join(tmpdir(), 'pileus-minio-folder-'));
execFileSync('tar', ['-xzf', join(import.meta.dirname, 'golden/drive.tar.gz'), '-C', root]);
afterAll(() => fs.rmSync(root, { recursive: true }));
const sourceOf = (bucket: string) => new FolderSource(new Drive(root), bucket);

async function list(bucket: string, range: Partial<SourceRange> = {}): Promise<string[]> {
  const whole = { prefix: '', delimiter: '', marker: '', versions: false, limit: 3, ...range };
  const names: string[] = [];
  for await (const page of sourceOf(bucket).list(whole))
    names.push(...page.map((entry) => entry.name ?? entry.prefix));
  return names;
}

test('a listing has the keys of its range in the order of their bytes', async () => {
  const keys = await list('photos');
  expect(keys).toEqual(keys.toSorted(compareUtf8));
  expect(keys).toEqual(expect.arrayContaining(['folder/', 'logs.txt', 'logs/1', 'x/xl.meta/y']));
  const random = seededRandom(1);
  const someStart = () =>
    [...(keys[random.below(keys.length)] ?? '')].slice(0, random.below(9)).join('');
  for (let n = 0; n < 60; n++) {
    const prefix = n % 2 ? '' : someStart();
    const [marker, delimiter] = [prefix + (n % 3 ? someStart() : ''), ['', '/', 'g'][n % 3] ?? ''];
    const cutOf = (key: string) =>
      (delimiter && key.indexOf(delimiter, prefix.length) + 1) || undefined;
    const wanted = keys
      .filter((key) => key.startsWith(prefix) && compareUtf8(key, marker) > 0)
      .map((key) => key.slice(0, cutOf(key)));
    const range = { prefix, marker, delimiter };
    expect(await list('photos', range), JSON.stringify(range)).toEqual([...new Set(wanted)]);
  }
});

test('any range of a multipart object is read without the hashes of its blocks', async () => {
  const film = await sourceOf('site').find('film');
  assert(film !== undefined);
  const read = async (offset: number, length: number) => buffer(film.read(offset, length));
  const whole = await read(0, film.info.size);
  expect(whole.length).toBe(10 * 2 ** 20 + 107);
  for (const offset of [2 ** 20 - 3, 5 * 2 ** 20 - 1, whole.length - 110])
    expect(await read(offset, 110)).toEqual(whole.subarray(offset, offset + 110));
});

test('no key leads out of its bucket', async () => {
  for (const key of ['../site/empty', '../.minio.sys/config/config.json', '/logs.txt', 'a\0'])
    expect([await sourceOf('photos').find(key), await list('photos', { prefix: key })]).toEqual([
      undefined,
      [],
    ]);
});

test('a FIFO in the place of xl.meta fails its key at once', async () => {
  fs.mkdirSync(join(root, 'archive/pipe'));
  execFileSync('mkfifo', [join(root, 'archive/pipe/xl.meta')]);
  expect(await list('archive')).toContain('pipe');
  await expect(sourceOf('archive').find('pipe')).rejects.toThrow(
    withCode('import-source-failed', 'not a regular file'),
  );
});

test('a folder that has lost its bucket does not list it as empty', async () => {
  await expect(list('gone')).rejects.toThrow(withCode('import-source-failed', 'no longer has'));
});

test('a folder that does not fit is refused', async () => {
  await expect(checkFolder(new Drive(root), 2 ** 24)).rejects.toThrow(withCode('disk-full'));
});

test('the check names the buckets that have versions, whatever their configuration says', async () => {
  fs.cpSync(join(root, 'backups'), join(root, 'moved'), { recursive: true });
  expect((await sourceOf('moved').inspect())?.versioning).toBe('off');
  expect(await checkFolder(new Drive(root), 2 ** 26)).toEqual(['archive', 'backups', 'moved']);
});

test('a verified read accepts the blocks that MinIO wrote, and refuses a changed bit', async () => {
  const verified = async (bucket: string, key: string) =>
    buffer((await sourceOf(bucket).find(key))?.readVerified?.() ?? assert.fail());
  for (const bucket of ['photos', 'site'])
    for (const key of await list(bucket))
      expect((await verified(bucket, key)).length).toBe(
        (await sourceOf(bucket).find(key))?.info.size,
      );
  fs.cpSync(join(root, 'site/film'), join(root, 'rotten/film'), { recursive: true });
  const [part = ''] = fs.globSync(join(root, 'rotten/film/*/part.1'));
  const bytes = fs.readFileSync(part);
  bytes.writeUInt8(bytes.readUInt8(2 ** 20 + 99) ^ 1, 2 ** 20 + 99);
  fs.writeFileSync(part, bytes);
  await expect(verified('rotten', 'film')).rejects.toThrow(
    withCode('import-source-failed', 'does not match its hash'),
  );
});

/** A golden `xl.meta` with bytes of its index replaced by as many others. */
function edited(key: string, from: string, to: string): Buffer {
  const file = fs.readFileSync(join(root, key, 'xl.meta'));
  const end = 13 + file.readUInt32BE(9);
  expect([file.includes(from), to.length]).toEqual([true, from.length]);
  file.write(to, file.indexOf(from), 'latin1');
  file.writeUInt32BE(checksumOf(file.subarray(13, end)), end + 1);
  return file;
}

test('a deleted version that waits for its replica is no version', () => {
  const inline = 'x-minio-internal-inline-data';
  expect(decodeXlMeta(edited('site/index.html', inline, inline))).toHaveLength(1);
  expect(decodeXlMeta(edited('site/index.html', inline, 'x-minio-internal-purgestatus'))).toEqual(
    [],
  );
});

test('x-minio-meta-* and bytes that are not UTF-8 are kept', () => {
  const [version] = decodeXlMeta(edited('site/index.html', 'text/html', 'text/h\xe9ml'));
  assert(version?.object !== undefined);
  const fields = { ...version.object.fields, 'x-minio-meta-by': 'ann' };
  const { contentType, metadata } = objectInfoOf('key', version, { ...version.object, fields });
  expect(headerOfText(contentType)).toContain('text/h\xe9ml');
  expect(metadata).toMatchObject({ 'x-minio-meta-by': 'ann' });
});

test.each([
  ['nested lists', Buffer.alloc(1_000_000, 0x91)],
  [
    'a list that claims 4 billion items',
    Buffer.concat([Buffer.from('ddffffffff', 'hex'), Buffer.alloc(9_000_000, 0x90)]),
  ],
  ['a string that claims 4 GiB', Buffer.from('dbffffffff00', 'hex')],
])('%s are refused', (_, bytes) => {
  expect(() => new MessagePack(bytes).next()).toThrow(Malformed);
});

/** Half of the mutations get a right checksum, so that they reach the entries. */
function mutate(file: Buffer, random: Random): Buffer {
  const bytes = Buffer.from(
    file.subarray(0, random.below(20) ? undefined : random.below(file.length)),
  );
  const end = 13 + file.readUInt32BE(9);
  const markers = [0, 0x7f, 0x80, 0x90, 0xc0, 0xc6, 0xcb, 0xcf, 0xd3, 0xdd, 0xdf, 0xff];
  for (let n = 1 + random.below(3); n > 0; n--)
    bytes[random.below(end + 50)] = markers[random.below(2 * markers.length)] ?? random.below(256);
  if (bytes.length >= end + 5 && random.below(2))
    bytes.writeUInt32BE(checksumOf(bytes.subarray(13, end)), end + 1);
  return bytes;
}

test('a mutated xl.meta is decoded or refused as malformed', () => {
  const files = ['site/index.html', 'site/film', 'backups/db-0', 'archive/ledger/0'].map((key) =>
    fs.readFileSync(join(root, key, 'xl.meta')),
  );
  const random = seededRandom(2);
  const outcomes = new Set<string>();
  for (let n = 0; n < casesOf({ usual: 10_000, all: 2_000_000 }); n++) {
    try {
      for (const version of decodeXlMeta(mutate(files[n % files.length] ?? Buffer.of(), random))) {
        const { object } = version;
        if (object === undefined || findObstacle(object)) continue;
        if (!/^[0-9a-f-]{36}$/.test(object.dataFolder)) throw new Error(object.dataFolder);
        objectInfoOf('key', version, object);
      }
      outcomes.add('decoded');
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      outcomes.add(error.message.replace(/\d+/g, ''));
    }
  }
  expect(outcomes).toContain('decoded');
  expect(outcomes.size).toBeGreaterThan(15);
});

test("an unreadable folder is left, unless MinIO's records call it a bucket", async () => {
  const folder = fs.mkdtempSync(join(root, '.drive-'));
  execFileSync('tar', ['-xzf', join(import.meta.dirname, 'golden/drive.tar.gz'), '-C', folder]);
  fs.mkdirSync(join(folder, 'certs'));
  // No mode keeps out root, who may run this test.
  const denying = (name: string) =>
    Object.assign(new Drive(folder), {
      entriesIn: (path: string) =>
        path === name
          ? Promise.reject(Object.assign(new Error('denied'), { code: 'EACCES', errno: -13 }))
          : new Drive(folder).entriesIn(path),
    });
  expect(await checkFolder(denying('certs'), Infinity)).toEqual(['archive', 'backups']);
  expect(await readDocuments(folderConfiguration(denying('certs')), 'certs')).toContain('EACCES');
  await expect(checkFolder(denying('photos'), Infinity)).rejects.toThrow(
    withCode('import-source-failed', 'Let the user of Pileus read it'),
  );
});
