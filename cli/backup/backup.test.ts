// @slow
import builtin, * as fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { decrypt, encrypt } from '#common/crypto/encrypted-stream';
import { withCode } from '#common/testing/failures';
import { findCluster } from '#membership/folder/cluster-file';
import { dataFolder } from '#membership/folder/data-folder';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { ensureMap } from '#membership/ring/first-map';
import { packFolder } from '#server/operator/control-archive';
import { refuseOriginalSystems } from '#server/original-systems';
import { settingsOf } from '#server/settings';
import { emptyDevices } from './device-links.ts';
import { refuseOwnEndpoint } from './own-endpoint.ts';
import { replaceDataFolder } from './replace.ts';
import { restoreFolder } from './restore-folder.ts';
import { takeOver } from './take-over.ts';
import { unpackInto } from './unpack.ts';

const scratch = fs.mkdtempSync(join(tmpdir(), 'pileus-backup-'));
afterAll(() => fs.rmSync(scratch, { recursive: true }));

const random = seededRandom(1);
const passphrase = 'grüne Wiese';

async function* of(...chunks: readonly Buffer[]) {
  yield* chunks;
}
async function all(bytes: AsyncIterable<Buffer>): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of bytes) chunks.push(chunk);
  return Buffer.concat(chunks);
}

test('decrypts an encrypted stream at any chunk size', async () => {
  const plain = random.bytes(2_500_000);
  const sealed = await all(encrypt(of(plain), { passphrase, random }));
  const pieces = [sealed.subarray(0, 3), sealed.subarray(3, 1_200_000), sealed.subarray(1_200_000)];
  expect((await all(decrypt(of(...pieces), passphrase))).equals(plain)).toBe(true);
  expect(sealed.includes(plain.subarray(0, 32))).toBe(false);
  expect((await all(decrypt(encrypt(of(), { passphrase, random }), passphrase))).length).toBe(0);
});

test('rejects a wrong passphrase, a changed byte, a truncated stream and other files', async () => {
  const sealed = await all(encrypt(of(random.bytes(1_500_000)), { passphrase, random }));
  const refused = (bytes: Buffer, code: string, words = passphrase) =>
    expect(all(decrypt(of(bytes), words))).rejects.toMatchObject({ code });
  await refused(sealed, 'wrong-passphrase', 'grune Wiese');
  const rotten = Buffer.from(sealed);
  rotten.writeUInt8(rotten.readUInt8(1_300_000) ^ 1, 1_300_000);
  await refused(rotten, 'backup-damaged');
  // Complete chunks, without the final one.
  await refused(sealed.subarray(0, 26 + 5 + 1024 * 1024 + 16), 'backup-damaged');
  await refused(Buffer.concat([sealed, Buffer.from([0])]), 'backup-damaged');
  await refused(Buffer.from('{"formatVersion": 1, "and": "more"}'), 'no-backup');
  const newer = Buffer.from(sealed);
  newer.writeUInt8(2, 8);
  await refused(newer, 'newer-backup');
});

function madeFolder(name: string, clusterId: string) {
  const folder = dataFolder(join(scratch, name));
  for (const part of ['state', 'secrets', 'devices/d1', 'kept'])
    fs.mkdirSync(folder.path(part), { recursive: true });
  const cluster = { formatVersion: 1, clusterId, portBase: 8080, host: '127.0.0.1' };
  fs.writeFileSync(folder.path('pileus.json'), JSON.stringify(cluster));
  fs.writeFileSync(folder.path('secrets/salt'), name);
  fs.writeFileSync(folder.path('devices/d1/log'), 'objects');
  fs.writeFileSync(folder.path('settings.yaml'), '');
  return folder;
}

test('a restore recreates the folder, leaves the devices alone and keeps the replaced files', async () => {
  const folder = madeFolder('one', 'cluster-1');
  // An open database with a commit that is only in its WAL, as in a running cloud.
  const database = new DatabaseSync(folder.path('state/pileus.sqlite'));
  database.exec(
    'PRAGMA journal_mode = WAL; CREATE TABLE users (name); INSERT INTO users VALUES (1)',
  );
  const packed = await all(packFolder(folder, fs.mkdtempSync(join(scratch, 'work-'))));
  database.close();
  fs.writeFileSync(folder.path('secrets/salt'), 'lost');
  fs.writeFileSync(folder.path('devices/d1/log'), 'more objects');

  const restored = dataFolder(fs.mkdtempSync(join(scratch, 'restored-')));
  await unpackInto(restored.root, of(packed));
  const aside = replaceDataFolder(folder, restored) ?? '';
  expect(fs.readFileSync(folder.path('secrets/salt'), 'utf8')).toBe('one');
  expect(fs.readFileSync(join(aside, 'secrets/salt'), 'utf8')).toBe('lost');
  expect(fs.readFileSync(folder.path('devices/d1/log'), 'utf8')).toBe('more objects');
  expect(fs.readFileSync(folder.path('settings.yaml'), 'utf8')).toBe('');
  expect(fs.readdirSync(folder.path('state'))).toEqual(['pileus.sqlite', 'restored']);
  const again = new DatabaseSync(folder.path('state/pileus.sqlite'));
  expect(again.prepare('SELECT name FROM users').all()).toMatchObject([{ name: 1 }]);
  again.close();
});

test.each(['secrets', 'secrets/salt', 'settings.yaml'])(
  'a backup has the content of a linked %s, or fails',
  async (name) => {
    const folder = madeFolder(`outside-${name.length}`, 'cluster-1');
    const fresh = () => fs.mkdtempSync(join(scratch, 'outside-'));
    const [target, restored] = [join(fresh(), 'target'), fresh()];
    const pack = () => all(packFolder(folder, fresh()));
    fs.renameSync(folder.path(name), target);
    for (const link of [name, 'unrelated']) fs.symlinkSync(target, folder.path(link));
    await unpackInto(restored, of(await pack()));
    expect(fs.readdirSync(restored)).toEqual(['pileus.json', 'secrets', 'settings.yaml']);
    expect(fs.readFileSync(join(restored, 'secrets/salt'), 'utf8')).toBe(`outside-${name.length}`);
    fs.rmSync(target, { recursive: true });
    await expect(pack()).rejects.toThrow(withCode('bad-link'));
  },
);

test('a restore survives a power loss, and an incomplete one is not a valid data folder', () => {
  const folder = madeFolder('late', 'cluster-1');
  const done: string[] = [];
  const { fsyncSync, renameSync } = builtin;
  builtin.fsyncSync = (handle) => {
    done.push(`sync ${fs.readlinkSync(`/proc/self/fd/${handle}`)}`);
    fsyncSync(handle);
  };
  builtin.renameSync = (from, to) => {
    done.push(String(to));
    renameSync(from, to);
  };
  syncBuiltinESMExports();
  const aside = replaceDataFolder(folder, madeFolder('kept', 'cluster-1'));
  Object.assign(builtin, { fsyncSync, renameSync });
  syncBuiltinESMExports();
  const synced = `sync ${folder.root}`;
  expect(done.slice(-3)).toEqual([synced, folder.path('pileus.json'), synced]);
  expect(done).toContain(`sync ${aside}`);
});

test("a restore refuses another cloud's folder and an unrelated folder", () => {
  const backup = madeFolder('backup', 'cluster-1');
  const other = madeFolder('other', 'cluster-2');
  expect(() => replaceDataFolder(other, backup)).toThrow(withCode('another-cloud'));
  const foreign = dataFolder(fs.mkdtempSync(join(scratch, 'foreign-')));
  fs.writeFileSync(foreign.path('thesis.odt'), '');
  expect(() => replaceDataFolder(foreign, backup)).toThrow(
    withCode('not-a-data-folder', 'thesis.odt'),
  );
  expect(fs.readdirSync(foreign.root)).toEqual(['thesis.odt']);
});

test.each(['127.0.0.1', '0.0.0.0'])(
  "refuses to back up to the cloud's own endpoint on %s",
  async (host) => {
    const folder = madeFolder('own', 'cluster-1');
    fs.writeFileSync(folder.path('openrc'), "export AWS_ENDPOINT_URL='https://cloud.test/s3'\n");
    const check = (url: string) => refuseOwnEndpoint(url, folder, { host, portBase: 8080 });
    for (const url of [
      'https://CLOUD.test:443',
      'http://localhost:8081/',
      'http://127.0.0.1:8082/s3',
    ])
      await expect(check(url), url).rejects.toThrow(
        withCode('bad-backup-place', 'own S3 endpoint'),
      );
    for (const url of ['http://127.0.0.1:9081', 'https://other.test']) await check(url);
  },
);

test('a restore links an added disk again, and stops while that disk is missing', async () => {
  const folder = madeFolder('linked', 'cluster-1');
  await ensureMap(
    folder,
    'cluster-1',
    settingsOf({ cloud: { devices: 2, replicas: 2, partPower: 6 } }),
  );
  const disk = join(scratch, 'added-disk');
  fs.symlinkSync(disk, folder.path('devices/d2'));
  const fresh = () => fs.mkdtempSync(join(scratch, 'links-'));
  const [restored, target] = [dataFolder(fresh()), dataFolder(fresh())];
  await unpackInto(restored.root, packFolder(folder, fresh()));
  expect(() => replaceDataFolder(target, restored)).toThrow(
    withCode('no-such-folder', `Device d2 was at ${disk}`),
  );
  expect(fs.readdirSync(target.root)).toEqual([]);
  fs.mkdirSync(disk);
  fs.writeFileSync(join(disk, 'device.json'), '{}');
  replaceDataFolder(target, restored);
  expect(fs.readlinkSync(target.path('devices/d2'))).toBe(disk);
  expect(emptyDevices(target)).toEqual([target.path('devices/d1')]);
});

/** The backup of a member whose second disk is at `disk`. */
async function lostMember(name: string) {
  const folder = madeFolder(name, 'cluster-1');
  const cloud = { devices: 2, replicas: 2, partPower: 6 };
  await ensureMap(folder, 'cluster-1', settingsOf({ cloud }));
  const disk = join(scratch, `${name}-disk`);
  fs.symlinkSync(disk, folder.path('devices/d2'));
  const files = {
    'pileus.json': JSON.stringify({ ...findCluster(folder), host: '192.0.2.77', only: 'storage' }),
    'member-id': '0123456789abcdef\n',
    'secrets/member.key': '',
    'settings.local.yaml': 'network.tunnelNic: eth7',
    'settings.yaml': `storage.indexFolder: ${disk}/index
api: { tls: true, certificateFile: ${disk}/a.pem, keyFile: /dev/null, publicHost: 192.0.2.78 }`,
  };
  const packed = await all(packFolder(folder, fs.mkdtempSync(join(scratch, 'work-'))));
  const target = dataFolder(join(scratch, `${name}-new`));
  const restore = (emptyDisks: boolean, takeOver = !emptyDisks) =>
    restoreFolder(target, of(packed), { emptyDisks, files, takeOver });
  return { folder, disk, target, packed, restore };
}

test('on empty disks, a restore keeps the keys and nothing of the lost hardware', async () => {
  const { target, restore } = await lostMember('site');
  expect((await restore(true)).join()).toContain('Removed the setting api.certificateFile');
  expect(fs.readdirSync(target.root, { recursive: true }).sort().join(' ')).toBe(
    'pileus.json restored-copy.json run secrets secrets/salt settings.local.yaml.old settings.yaml state state/new-site state/restored',
  );
  expect(fs.readFileSync(target.path('settings.yaml'), 'utf8')).toBe('api: { tls: true }\n');
  expect(findCluster(target)).toMatchObject({ host: '127.0.0.1', only: 'storage' });
  expect(findCluster(target)?.clusterId).not.toBe('cluster-1');
});

test('until the start, a restore can be repeated with or without --empty-disks', async () => {
  const { disk, target, restore } = await lostMember('again');
  fs.mkdirSync(disk);
  for (const emptyDisks of [false, true, true, false]) {
    await restore(emptyDisks);
    for (const name of ['ring', 'member-id', 'devices/d2'])
      expect(fs.existsSync(target.path(name)), name).toBe(!emptyDisks);
    expect(outgoingGateOf(target).isClosed()).toBe(emptyDisks);
  }
  await restore(true);
  fs.mkdirSync(target.path('ring'));
  await expect(restore(false)).rejects.toThrow(withCode('another-cloud'));
});

test.each(['linked', 'mounted'])(
  '--empty-disks keeps the ring of a %s disk with data',
  async (how) => {
    const { disk, target, restore } = await lostMember(`intact-${how}`);
    const used = how === 'linked' ? disk : target.path('devices/d1');
    for (const path of [disk, used]) fs.mkdirSync(path, { recursive: true });
    fs.writeFileSync(join(used, 'device.json'), '{}');
    await expect(restore(true)).rejects.toThrow(withCode('restored-copy'));
    expect(fs.existsSync(target.path('pileus.json'))).toBe(false);
    expect((await restore(true, true))[0]).toContain(`${used} holds data`);
    expect(findCluster(target)?.clusterId).toBe('cluster-1');
    expect(fs.readlinkSync(target.path('devices/d2'))).toBe(disk);
  },
);

test("--empty-disks leaves a running cluster's member in it", async () => {
  const { disk, target, restore } = await lostMember('member');
  fs.mkdirSync(disk);
  await restore(false);
  fs.rmSync(target.path('state/restored'));
  expect((await restore(true))[0]).toContain('stays a member');
  expect(fs.existsSync(target.path('member-id'))).toBe(true);
  expect(outgoingGateOf(target).isClosed()).toBe(false);
});

test('--empty-disks uses the new disks of a single machine where it had the old ones', async () => {
  const { disk, target, packed } = await lostMember('single');
  fs.mkdirSync(disk);
  const notes = await restoreFolder(target, of(packed), { emptyDisks: true });
  expect(notes).toEqual([expect.stringContaining('All devices are empty')]);
  expect(fs.readlinkSync(target.path('devices/d2'))).toBe(disk);
});

test.each([false, true])(
  "a copy does not take a single machine's disks (--empty-disks: %s)",
  async (emptyDisks) => {
    const { disk, target, packed } = await lostMember(`beside-${emptyDisks}`);
    fs.mkdirSync(disk);
    fs.writeFileSync(join(disk, 'device.json'), '{}');
    const restore = (takeOver: boolean) =>
      restoreFolder(target, of(packed), { emptyDisks, takeOver });
    await expect(restore(false)).rejects.toThrow(withCode('restored-copy', disk));
    expect(fs.existsSync(target.path('devices'))).toBe(false);
    await restore(true);
    // A folder that has the disk already is the original's own.
    await restore(false);
    expect(fs.readlinkSync(target.path('devices/d2'))).toBe(disk);
  },
);

test('a lost data folder gets its disks back at its own path, and still holds its effects', async () => {
  const { folder, disk, packed } = await lostMember('in-place');
  fs.mkdirSync(disk);
  fs.writeFileSync(join(disk, 'device.json'), '{}');
  fs.rmSync(folder.root, { recursive: true });
  const rehearsal = restoreFolder(folder, of(packed), { emptyDisks: true });
  await expect(rehearsal).rejects.toThrow(withCode('restored-copy', disk));
  await restoreFolder(folder, of(packed), {});
  expect(fs.readlinkSync(folder.path('devices/d2'))).toBe(disk);
  expect(fs.readdirSync(folder.path('ring'))).not.toContain('data-folder');
  expect(outgoingGateOf(folder).isClosed()).toBe(true);
});

test.each([
  [
    'state.url',
    'postgresql://a:one@db/pileus',
    'postgresql://a:two@db/pileus',
    'postgresql://a@db/copy',
  ],
  ['compute.libvirtUri', 'esx://root@esx', 'esx://other@esx', 'qemu:///system'],
  ['network.physicalNetworks', 'physnet1:br-data', 'physnet1:br-data', 'physnet1:br-test'],
])("a copy does not start with its original's %s", async (key, original, same, other) => {
  const [folder, copy] = [madeFolder(key, 'cluster-1'), dataFolder(join(scratch, `${key}-copy`))];
  fs.writeFileSync(folder.path('settings.yaml'), `${key}: ${original}`);
  await restoreFolder(copy, packFolder(folder, fs.mkdtempSync(join(scratch, 'work-'))), {});
  const startWith = (value: string) => {
    fs.writeFileSync(copy.path('settings.yaml'), `${key.replace('.', ':\n  ')}: ${value}`);
    return () => refuseOriginalSystems(copy);
  };
  expect(startWith(same)).toThrow(withCode('restored-copy'));
  expect(startWith(other)).not.toThrow();
  const env = { [`PILEUS_${key.replace(/\.|(?=[A-Z])/g, '_').toUpperCase()}`]: original };
  expect(() => refuseOriginalSystems(copy, env)).toThrow(withCode('restored-copy'));
  takeOver(copy);
  expect(startWith(original)).not.toThrow();
});
