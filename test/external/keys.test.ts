/**
 * The recipes for replacing keys and for Vault, on one machine and on three members, with kills and
 * with the real Vault. It needs `micromamba`.
 */
// @covers membership/keys server/data-plane/keys objects/encryption cli/keys

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ifThere } from '#common/if-there';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { scriptOf } from '../conformance/guides/guide-script.ts';
import { amazonS3, readObject } from '../end-to-end/amazon-sdk.ts';
import { bytesOf, md5, mib } from '../end-to-end/test-data.ts';
import { freePortBase, launcher, run, runOk, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { installPrograms } from '../support/programs.ts';
import { daemonFolder, host, startDaemon } from './daemon.ts';

const body = bytesOf(mib);
const timeoutMs = 900_000;
const input = 'a long passphrase\n';

async function startVault() {
  const bin = join(await installPrograms({ conda: ['vault'] }), 'bin');
  const [port, home] = [await freePortBase(), daemonFolder()];
  const env = { VAULT_ADDR: `http://${host}:${port}`, VAULT_TOKEN: 'root', HOME: home };
  const server = [
    'server',
    '-dev',
    '-dev-root-token-id=root',
    `-dev-listen-address=${host}:${port}`,
  ];
  const daemon = await startDaemon(port, [join(bin, 'vault'), ...server], { env });
  const vault = (args: string, input = '') =>
    runOk(join(bin, 'vault'), args.split(' '), { env, input });
  await until(() => vault('token lookup'));
  const paths = ['encrypt', 'decrypt'].map((verb) => `path "transit/${verb}/pileus"`);
  await vault(
    'policy write pileus -',
    paths.map((path) => `${path} { capabilities = ["update"] }\n`).join(''),
  );
  const tokenFile = join(home, 'token');
  const renew = async () =>
    fs.writeFileSync(tokenFile, await vault('token create -policy=pileus -field=token'));
  await renew();
  return {
    ...daemon,
    vault,
    renew,
    tokenFile,
    env: { ...env, PATH: `${bin}:${process.env.PATH}` },
  };
}

async function startSite(name: string, devices: readonly string[]) {
  const vault = await startVault();
  const disks = devices.map((device) => join(daemonFolder(), device));
  for (const disk of disks) fs.mkdirSync(disk);
  const settings = 'cloud: {replicas: 3, partPower: 4, devices: 3}\nreplicator: {settleMs: 50}';
  const onDisks = disks.flatMap((disk) => ['--device', disk]);
  const shared = disks.length > 0 ? ['--allow-shared'] : [];
  const cloud = await TestCloud.start(name, settings, ['--only', 'storage', ...onDisks, ...shared]);
  onTestFinished(() => cloud.remove());
  const cwd = dirname(cloud.data);
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  const recipe = (page: string, section?: string) => {
    const script = scriptOf(`recipes/${page}.md`, section)
      .replaceAll('/mnt/usb/', `${cwd}/`)
      .replace('https://vault.example.org:8200', vault.env.VAULT_ADDR)
      .replace('/etc/pileus/vault-token', vault.tokenFile);
    // The way back is a recipe of its own.
    const own = section === undefined ? script.replace(/^.* up --master-key .*$/m, '') : script;
    return runOk('bash', ['-ec', own], { cwd, env: vault.env, timeoutMs });
  };
  const near = (file: string) => join(cwd, file);
  return { cloud, vault, recipe, near, onDisks, first: new LoopbackMember(cloud) };
}

/** Returns the check that everything reads back through a member. */
async function fill(cloud: TestCloud, member: LoopbackMember, backups: string) {
  const s3 = amazonS3(member.url('s3'), cloud.info.s3);
  const [Bucket, Key] = ['locked', 'o'];
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const kms = {
    Bucket,
    Key,
    Body: body,
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: 'hr',
  } as const;
  await expect(s3.putObject(kms)).rejects.toMatchObject({ name: 'KMS.NotFoundException' });
  await member.pileus('data-key', 'create', 'hr');
  const locked = {
    Bucket,
    Key,
    Body: body,
    ServerSideEncryption: 'AES256',
    ObjectLockMode: 'COMPLIANCE',
    ObjectLockRetainUntilDate: new Date(Date.now() + 86_400_000),
  } as const;
  const versions = [
    await s3.putObject(locked),
    await s3.putObject(kms),
    await s3.putObject(locked),
  ];
  const user = ['user', 'create', 'app', '--bucket', Bucket, '--json'];
  const { access_key, secret_key } = JSON.parse(await member.pileus(...user)).s3;
  await member.pileus('volume', 'create', 'disk', '--size', '16MiB', '--encrypt', 'main');
  await withNbd((await member.call('volume-export', { volume: 'disk' })).uri, async (volume) => {
    await volume.write(0, body);
    await volume.flush();
  });
  let restores = 0;
  const passphrase = `${backups}.passphrase`;
  fs.writeFileSync(passphrase, input, { mode: 0o600 });
  fs.mkdirSync(backups);
  await member.pileus('volume', 'backup', 'disk', '--to', backups, '--passphrase-file', passphrase);
  return async (reader: LoopbackMember) => {
    const app = amazonS3(reader.url('s3'), { access_key, secret_key });
    expect(md5(await readObject(app, { Bucket, Key }))).toBe(md5(body));
    const admin = amazonS3(reader.url('s3'), cloud.info.s3);
    for (const { VersionId } of versions)
      expect(md5(await readObject(admin, { Bucket, Key, VersionId }))).toBe(md5(body));
    const copy = `copy-${restores++}`;
    await reader.pileus('volume', 'restore', 'disk', copy, '--from', backups);
    for (const volume of ['disk', copy]) {
      const { uri } = await reader.call('volume-export', { volume });
      expect(md5(await withNbd(uri, (disk) => disk.read(0, mib)))).toBe(md5(body));
    }
  };
}

/** The files below these folders that have the newest key of an export, in any usual encoding. */
function holdersOf(exported: string, folders: readonly string[]): string[] {
  const hex = fs.readFileSync(exported, 'utf8').slice(0, 48);
  const [raw, text] = [Buffer.from(hex, 'hex'), Buffer.from(hex)];
  const forms = [raw, text, raw.toString('base64'), text.toString('base64')];
  return folders
    .flatMap((folder) => fs.readdirSync(folder, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => {
      const content = ifThere(() => fs.readFileSync(path));
      return forms.some((form) => content?.includes(form));
    });
}

const finished = (member: LoopbackMember, generation: number) =>
  until(async () => {
    const { pending, ...state } = await member.call('master-key-show');
    expect([state.generation, pending]).toEqual([generation, undefined]);
  });

test('one machine', { timeout: timeoutMs }, async () => {
  const { cloud, vault, recipe, near, onDisks, first } = await startSite('keys', ['a', 'b', 'c']);
  const readBack = await fill(cloud, first, near('backups'));
  const disks = onDisks.filter((word) => word !== '--device');
  fs.writeFileSync(near('master-key'), await cloud.pileus(['master-key', 'export']));
  await cloud.pileus(['backup', 'create', near('old.backup')], { input });

  const printed = await recipe('replace-keys');
  expect(printed).toMatch(/old\.backup.*number 2.*retired.*current/s);
  expect(await cloud.pileus(['master-key', 'export'])).toBe(
    fs.readFileSync(near('master-key-2'), 'utf8'),
  );
  await expect(recipe('replace-keys')).rejects.toThrow('name a new file');
  await readBack(first);

  // The system disk is lost. The former key opens nothing, and the old backup needs the new one.
  await cloud.down();
  fs.renameSync(cloud.data, near('lost'));
  const withKey = (file: string) => ['--master-key', near(file)];
  await expect(cloud.restart([...withKey('master-key'), ...onDisks])).rejects.toThrow(
    'does not decrypt',
  );
  await cloud.pileus(['backup', 'restore', near('old.backup'), '--take-over'], { input });
  await expect(cloud.restart()).rejects.toThrow('up --master-key FILE');
  await cloud.restart(withKey('master-key-2'));
  await readBack(first);
  await cloud.down();
  await cloud.pileus(['backup', 'restore', near('old.backup'), '--take-over'], { input });
  await cloud.restart();

  await recipe('vault');
  expect(holdersOf(near('master-key-3'), [cloud.data, ...disks])).toEqual([]);
  vault.freeze();
  await readBack(first);
  vault.thaw();

  // A start waits while its token is revoked.
  cloud.killNine();
  await vault.vault(`token revoke ${fs.readFileSync(vault.tokenFile, 'utf8').trim()}`);
  const starting = cloud.restart();
  await until(() => expect(first.read('log/start.log')).toMatch(/waiting for Vault.* 403 .*token/));
  await vault.renew();
  await starting;
  await readBack(first);

  await cloud.down();
  await vault.vault('secrets disable transit');
  await recipe('vault', 'If Vault is lost');
  expect(holdersOf(near('master-key-3'), [cloud.data])).not.toEqual([]);

  await cloud.down();
  fs.rmSync(cloud.data, { recursive: true });
  await cloud.restart([...withKey('master-key-3'), ...onDisks]);
  await readBack(first);
});

test('three members', { timeout: timeoutMs }, async () => {
  const { cloud, vault, recipe, near, first: a } = await startSite('member-keys', []);
  const [b, c] = [await a.sibling('b'), await a.sibling('c')];
  const members = [a, b, c];
  onTestFinished(() => Promise.all(members.map((member) => member.kill())).then(() => undefined));
  const { token } = await a.call('member-invite');
  await Promise.all([b.join(token), c.join(token)]);
  const readBack = await fill(cloud, a, near('backups'));
  const healthy = () => until(async () => expect((await a.call('status')).healthy).toBe(true));
  const killAll = async () => {
    await Promise.all(members.map((member) => member.kill()));
    await Promise.all(members.map((member) => member.pileus('up')));
    await healthy();
  };

  await c.kill();
  const refused = await run(launcher, [
    'master-key',
    'replace',
    near('unused'),
    '--data',
    cloud.data,
  ]);
  expect(refused.stderr).toContain('The member is down');
  expect(fs.existsSync(near('unused'))).toBe(false);
  await c.pileus('up');
  await healthy();

  // All are killed as soon as the key and the retirement are committed.
  await b.call('key-rotate', { key: 'hr' });
  await b.call('key-retire', { key: 'hr' });
  await b.call('master-key-replace', { exported: (await b.call('master-key-propose')).key });
  await killAll();
  await finished(c, 2);
  await until(async () =>
    expect((await c.call('key-show', { key: 'hr' }))[0]?.state).toBe('retired'),
  );
  await readBack(c);

  await recipe('vault');
  expect(await recipe('replace-keys')).toMatch(/number 4\. The key transit\/pileus .*retired/s);
  const roots = members.map(({ folder }) => folder.root);
  for (const file of ['master-key-3', 'master-key-2'])
    expect(holdersOf(near(file), roots)).toEqual([]);
  await killAll();
  vault.freeze();
  for (const member of members) await readBack(member);
});
