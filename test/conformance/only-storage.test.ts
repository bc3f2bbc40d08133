/** `pileus up --only storage`, as in a container, and with more services added later. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import {
  freePortBase,
  launcher,
  pileus,
  root,
  runOk,
  scratchFolder,
  TestCloud,
  testWorkers,
} from '../support/cloud.ts';
import { S3Client } from '../support/s3-client.ts';
import { VolumeApi } from '../support/volume-api.ts';
import { isOptional } from '../tidy/layers.ts';

const scratch = scratchFolder('only-storage');
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

const secret = 'not/in+any=lög';
const first = { PILEUS_ACCESS_KEY: 'minioadmin', PILEUS_SECRET_KEY: secret };

const noting = (file: string) => ({
  NOTED_MODULES: file,
  NODE_OPTIONS: `--import ${join(root, 'test/support/note-modules.ts')}`,
});

/** Runs in the foreground until `meanwhile` is done, then sends SIGTERM. */
async function inForeground(
  [program = '', ...main]: readonly string[],
  { args, env }: { readonly args: readonly string[]; readonly env: Record<string, string> },
  meanwhile: () => Promise<void>,
) {
  const noted = join(fs.mkdtempSync(join(scratch, 'run-')), 'modules');
  const child = spawn(program, [...main, 'up', '--foreground', ...args], {
    env: { ...process.env, ...env, ...noting(noted) },
  });
  const ended = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  try {
    await until(
      async () => output,
      () => output.includes('Pileus is up') || child.exitCode !== null,
    );
    expect(child.exitCode, output).toBeNull();
    await meanwhile();
  } finally {
    child.kill('SIGTERM');
  }
  const [code] = await ended;
  const urls = fs.readFileSync(noted, 'utf8').split('\n');
  const isBundled = urls.some((url) => url.endsWith('/cli/main.js'));
  return { code, output, isBundled, sources: sourcesIn(urls) };
}

function sourcesIn(urls: readonly string[]): string[] {
  const paths = urls.filter((url) => url.startsWith('file:')).map((url) => fileURLToPath(url));
  const main = paths.find((path) => path.endsWith('/cli/main.js'))?.replace('/light/', '/');
  const bundled: [file: string, sources: string[]][] =
    main === undefined ? [] : JSON.parse(fs.readFileSync(join(main, '../../sources.json'), 'utf8'));
  return paths.flatMap((path) =>
    path.endsWith('.js') && !path.includes('/node_modules/')
      ? bundled.flatMap(([file, sources]) =>
          path === join(main ?? '', '../..', file) ? sources : [],
        )
      : [relative(root, path)],
  );
}

describe('in the foreground, with a key and buckets from the environment', () => {
  const data = join(scratch, 'data');
  let portBase: number;
  const s3 = () =>
    new S3Client(`http://127.0.0.1:${portBase + 1}`, {
      access_key: 'minioadmin',
      secret_key: secret,
    });

  test('a bad variable is refused before anything is created', async () => {
    const env = { ...first, PILEUS_BUCKETS: 'fine,Not_Fine' };
    const ran = await pileus(['up', '--only', 'storage', '--data', data], { env });
    expect(ran.stderr).toMatch(/^pileus: PILEUS_BUCKETS: "Not_Fine" is not a valid bucket name/);
    expect(fs.existsSync(data)).toBe(false);
  });

  test('a failed first start is resumed, and the bundle loads no other service', async () => {
    portBase = await freePortBase();
    fs.mkdirSync(data);
    fs.writeFileSync(join(data, 'settings.yaml'), `cloud: { workers: ${testWorkers} }`);
    // This file is read after the devices are created, and before the key and the buckets.
    fs.writeFileSync(join(data, 'policy.yaml'), '[]');
    const args = ['--only', 'storage', '--replicas', '1', '--port-base', String(portBase)];
    const env = { ...first, PILEUS_BUCKETS: 'uploads,cache' };
    expect((await pileus(['up', '--data', data, ...args], { env })).stderr).toContain(
      'policy.yaml',
    );
    fs.rmSync(join(data, 'policy.yaml'));

    await runOk(launcher, ['--version'], { env: { PILEUS_BUNDLE: 'now' } });
    const ran = await inForeground([launcher], { args: ['--data', data], env: first }, async () => {
      const client = s3();
      const listed = await client.send({ method: 'GET', path: '/' });
      expect(listed.body.toString().match(/(?<=<Name>)\w+/g)).toEqual(['cache', 'uploads']);
      expect((await client.send({ method: 'PUT', path: '/uploads/a', body: 'kept' })).status).toBe(
        200,
      );
      expect((await client.send({ method: 'DELETE', path: '/cache' })).status).toBe(204);
      client.close();
      const status = await pileus(['status', '--json', '--data', data]);
      expect(JSON.parse(status.stdout)).toMatchObject({
        healthy: true,
        replicas: 1,
        missingRequirements: [],
      });
      const noted = join(scratch, 'doctor-modules');
      await pileus(['doctor', '--data', data], { env: noting(noted) });
      const ofDoctor = sourcesIn(fs.readFileSync(noted, 'utf8').split('\n'));
      expect(ofDoctor).toContain('cli/doctor/findings.ts');
      expect(ofDoctor.filter(isOptional)).toEqual([]);
    });
    expect(ran).toMatchObject({ code: 0, isBundled: true });
    expect(ran.output).not.toMatch(/warning|copies/);
    expect(ran.output + fs.readFileSync(join(data, 'log/pileus.log'), 'utf8')).not.toContain(
      secret,
    );
    expect(ran.sources).toContain('core/volume/service.ts');
    expect(ran.sources.filter(isOptional)).toEqual([]);
  });

  test('a later start keeps the key and buckets with a note, and the sources load no other service', async () => {
    const env = { ...first, PILEUS_SECRET_KEY: 'another-one', PILEUS_BUCKETS: 'uploads,cache' };
    const args = ['--data', data, '--replicas', '2'];
    const ran = await inForeground(
      [process.execPath, join(root, 'cli/main.ts')],
      { args, env },
      async () => {
        const client = s3();
        expect((await client.send({ method: 'GET', path: '/uploads/a' })).body.toString()).toBe(
          'kept',
        );
        client.close();
      },
    );
    expect(ran.output).toMatch(/^warning: PILEUS_ACCESS_KEY .* Its key is unchanged/m);
    expect(ran.output).toMatch(/^warning: PILEUS_BUCKETS .* were not created: cache\./m);
    expect(ran.output).toMatch(/^warning: --replicas .* this cloud keeps 1\./m);
    expect(ran.output).not.toContain('another-one');
    expect(ran.sources).toContain('core/volume/service.ts');
    expect(ran.sources.filter(isOptional)).toEqual([]);
  });
});

test('a storage-only cloud encrypts volumes, explains missing services, is restored, and adds services', async () => {
  const settings =
    'image: { guest: false }\ncompute: { hypervisor: fake }\nnetwork: { backend: none }';
  const cloud = await TestCloud.start('storage', settings, ['--only', 'storage']);
  onTestFinished(() => cloud.remove());
  const volumes = await VolumeApi.open(cloud);
  const get = (path: string) =>
    fetch(`${cloud.info.endpoints.api}${path}`, { headers: { 'x-auth-token': volumes.token } });
  const catalog = async (): Promise<string[]> =>
    JSON.parse(await (await get('/identity/v3/auth/catalog')).text()).catalog.map(
      ({ name }: { name: string }) => name,
    );
  const command = (...args: string[]) => pileus([...args, '--data', cloud.data]);
  const stored = ['barbican', 'cinder', 'cinderv3', 'glance', 'keystone', 'pileus', 's3', 'swift'];
  expect((await catalog()).toSorted()).toEqual(stored);
  expect(cloud.info.endpoints).not.toHaveProperty('compute');

  const { volume_type: type } = await volumes.ok('POST', '/types', {
    volume_type: { name: 'luks' },
  });
  const encryption = { provider: 'luks', cipher: 'aes-xts-plain64', key_size: 512 };
  await volumes.ok('POST', `/types/${type.id}/encryption`, {
    encryption: { ...encryption, control_location: 'back-end' },
  });
  const { volume } = await volumes.ok('POST', '/volumes', {
    volume: { size: 1, volume_type: 'luks' },
  });
  const isReady = () =>
    until(
      () => volumes.ok('GET', `/volumes/${volume.id}`),
      (found) => found.volume.status === 'available' && found.volume.encrypted,
    );
  await isReady();

  const remedy = /not enabled: .* up --only all/;
  const servers = await get('/compute/v2.1/servers');
  expect([servers.status, await servers.text()]).toEqual([501, expect.stringMatching(remedy)]);
  expect([(await get('/image')).status, (await get('/image/v2/images')).status]).toEqual([
    300, 501,
  ]);
  const fromImage = await volumes.call('POST', '/volumes', {
    volume: { size: 1, imageRef: volume.id },
  });
  expect(fromImage.body.badRequest.message).toMatch(remedy);
  expect(await (await get('/control/v1/search?q=luks')).json()).toMatchObject({ failed: [] });
  const file = join(scratch, 'backup');
  const input = 'a passphrase for the test\n';
  const [images, hosts, doctor, up, all] = await Promise.all([
    command('image', 'list'),
    command('host', 'list'),
    command('doctor'),
    command('up', '--verbose'),
    command('up', '--only', 'all'),
    cloud.pileus(['backup', 'create', file], { input }),
  ]);
  for (const { stderr } of [images, hosts]) expect(stderr).toMatch(remedy);
  expect(doctor.stdout).not.toMatch(/service|Unavailable/);
  expect(up.stdout).toMatch(/A bad block destroys the object that it hits/);
  expect(all.stderr).toMatch(/runs with --only storage: stop it first/);
  expect((await command('status')).stdout).toMatch(
    /^backup: last made .* ago, to \/.* \(users, keys/m,
  );

  await cloud.down();
  await cloud.pileus(['backup', 'restore', file], { input });
  await cloud.restart();
  expect(JSON.parse(await cloud.pileus(['backup', 'review', 'list', '--json']))).toMatchObject({
    cause: 'command',
    differences: [],
  });
  await cloud.pileus(['backup', 'review', 'finish']);

  await cloud.down();
  await cloud.restart(['--only', 'all']);
  expect(await catalog()).toContain('nova');
  expect((await get('/compute/v2.1/servers')).status).toBe(200);
  await isReady();
  await cloud.down();
  expect((await command('up', '--only', 'storage')).stderr).toMatch(
    /cannot go back to --only storage/,
  );
});
