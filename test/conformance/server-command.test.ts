/** `pileus server` as a new tenant, on a simulated host. `guides/first-use` logs in to guests. */
// @needs root networks openssh-client
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { OpenStackSession } from '../end-to-end/openstack-session.ts';
import { launcher, pileus, run, TestCloud } from '../support/cloud.ts';
import { serveMirror } from '../support/image-mirror.ts';

const disk = Buffer.alloc(1024 * 1024, 1);
let cloud: TestCloud;
let admin: OpenStackSession;
let mirror: Awaited<ReturnType<typeof serveMirror>>;
let cwd: string;
let userId: string;
let projectId: string;

const asTenant = (line: string) => [
  '-c',
  `. ./openrc; HOME=$PWD PATH=$PWD:$PATH PILEUS_IMAGE_MIRROR=${mirror.url} exec "$0" server ${line}`,
  launcher,
];
const server = (line: string) => run('sh', asTenant(line), { cwd });
const failed = (code: number, text: RegExp) => ({ code, stderr: expect.stringMatching(text) });

async function json(line: string) {
  const { code, stdout, stderr } = await server(`${line} --json`);
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

const all = async (path: string) =>
  Object.values(await admin.call('GET', path)).find(Array.isArray) ?? [];

async function inventory(): Promise<string[]> {
  const ofNeutron = ['networks', 'routers', 'ports', 'floatingips', 'security-groups'];
  const paths = [
    ...['compute/servers?all_tenants=1', 'volumev3/volumes?all_tenants=1', 'image/v2/images'],
    ...ofNeutron.map((name) => `network/v2.0/${name}`),
    `compute/os-keypairs?user_id=${userId}`,
  ];
  const found = (await Promise.all(paths.map(all))).flat();
  return found.filter(({ name }) => name !== 'default').map(({ id, name }) => `${name} ${id}`);
}

beforeAll(async () => {
  cloud = await TestCloud.start('server', '{image: {guest: false}, compute: {hypervisor: fake}}');
  cwd = dirname(cloud.data);
  admin = await OpenStackSession.open(cloud.info.endpoints.identity, cloud.info.admin);
  mirror = await serveMirror(disk);
  fs.writeFileSync(join(cwd, 'disk.raw'), disk);
  // No guest has the address, so ssh gets no connection.
  const ssh = '#!/bin/sh\nexec /usr/bin/ssh -o ProxyCommand=false "$@"\n';
  fs.writeFileSync(join(cwd, 'ssh'), ssh, { mode: 0o755 });
  const user = JSON.parse(await cloud.pileus('user create ann --project lab --json'.split(' ')));
  expect(user.dashboard).toBe(cloud.info.endpoints.dashboard);
  fs.writeFileSync(join(cwd, 'openrc'), user.openrc);
  userId = user.id;
  projectId = user.project_id;
});
afterAll(async () => {
  mirror?.close();
  await cloud?.remove();
});

test('an openrc replaces no file, and a chosen password is not printed', async () => {
  const create = 'user create bob --project lab --password long-and-secret'.split(' ');
  expect(await pileus([...create, '--openrc', 'openrc'], { cwd })).toMatchObject(failed(3, /new/));
  expect(await cloud.pileus(create)).toMatch(/OS_USERNAME='bob'\nunset OS_PASSWORD/);
});

test('a wrong checksum leaves nothing', async () => {
  const before = await inventory();
  const broken = await serveMirror(disk, Buffer.alloc(disk.length, 2));
  onTestFinished(broken.close);
  const ran = await server(`create web --volume 1GiB --image debian-13 --mirror ${broken.url}`);
  expect(ran).toMatchObject(failed(9, /network.outsideAccess.*does not match its checksum/s));
  expect(await inventory()).toEqual(before);
});

test('an interrupted wait for the login leaves nothing', async () => {
  const before = await inventory();
  const line = asTenant('create web --volume 1GiB --image disk.raw');
  const child = spawn('sh', line, { cwd, stdio: 'ignore' });
  const exit = once(child, 'exit');
  await until(
    () => all('network/v2.0/floatingips'),
    ([one]) => Boolean(one?.port_id),
  );
  child.kill('SIGINT');
  expect(await exit).toEqual([10, null]);
  expect(await inventory()).toEqual(before);
});

test('a server of a distribution gets its user, ports, address and volume', async () => {
  const flavor = { id: 'metal', name: 'metal', ram: 256, vcpus: 1, disk: 1 };
  await admin.call('POST', 'compute/flavors', { flavor });
  const extra_specs = { 'resources:CUSTOM_SMALL': '1' };
  await admin.call('POST', 'compute/flavors/metal/os-extra_specs', { extra_specs });
  const web = await json(
    'create web --image ubuntu-24.04 --volume 2GiB --port 22,53/udp --no-wait',
  );
  expect(web).toMatchObject({ status: 'ACTIVE', project: 'lab', user: 'ubuntu', size: 'm1.tiny' });
  expect(web.volumes).toMatchObject([{ name: 'web-data', size_gib: 2 }]);
  const rules = await all('network/v2.0/security-group-rules?remote_ip_prefix=0.0.0.0/0');
  const open = rules.map((rule) => `${rule.port_range_min}/${rule.protocol}`);
  expect(open.sort()).toEqual(['22/tcp', '53/udp']);
  const ofGroup = `network/v2.0/security-group-rules?security_group_id=${rules[0].security_group_id}`;
  expect(await all(`${ofGroup}&direction=egress`)).toEqual([]);
  expect(await json('stop web')).toMatchObject({ status: 'SHUTOFF', address: web.address });
  expect(await server('ssh web')).toMatchObject(failed(6, /server start web/));
  expect(await server('create web')).toMatchObject(failed(6, /already has/));
});

test('a refusal by a quota keeps what was there before', async () => {
  await cloud.pileus('quota set lab --servers 1'.split(' '));
  const before = await inventory();
  for (const image of ['ubuntu-24.04', `${mirror.url}/disk.img`])
    expect(await server(`create two --image ${image}`)).toMatchObject(failed(4, /quota/i));
  expect(await inventory()).toEqual(before);
});

test("an administrator does not get a tenant's image by its name", async () => {
  const line = `create web --data data --image ubuntu-24.04 --mirror ${mirror.url}/empty`;
  expect(await server(line)).toMatchObject(failed(8, /SHA256SUMS: HTTP status 404/));
});

test("an administrator's hint does not lead into the project of the loaded openrc", async () => {
  expect(await server('show web --data data')).toMatchObject({
    stderr: expect.stringContaining('server list --data '),
  });
});

test('a deletion needs a confirmation, and keeps the volume', async () => {
  expect(await server('delete web')).toMatchObject(failed(3, /--yes/));
  expect((await json('delete web --yes')).kept).toEqual([expect.stringContaining('web-data')]);
  const left = (await inventory()).filter((one) => one.includes('web'));
  expect(left).toEqual([expect.stringContaining('web-data')]);
  expect(await all('network/v2.0/floatingips')).toEqual([]);
});

/** Returns when the command waits for a login. Each name has an image of its own. */
async function startCreating(name: string) {
  await admin.call('PUT', `compute/os-quota-sets/${projectId}`, { quota_set: { instances: 10 } });
  fs.writeFileSync(join(cwd, `${name}.raw`), Buffer.concat([disk, Buffer.alloc(512, name)]));
  const line = asTenant(`create ${name} --volume 1GiB --image ${name}.raw`);
  const child = spawn('sh', line, { cwd, stdio: ['ignore', 'ignore', 'pipe'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const stderr = readText(child.stderr);
  const [{ id }] = await until(
    () => all(`compute/servers/detail?all_tenants=1&name=${name}`),
    ([one]) => JSON.stringify(one?.addresses ?? {}).includes('floating'),
  );
  return { id, child, stderr };
}

test('a rollback keeps the image and the key pair that another server uses', async () => {
  fs.rmSync(join(cwd, '.ssh'), { recursive: true, force: true });
  const { child, stderr } = await startCreating('first');
  await json('create second --image first.raw --no-wait');
  const keys = await all(`compute/os-keypairs?user_id=${userId}`);
  child.kill('SIGINT');
  await stderr;
  const left = (await inventory()).filter((one) => one.includes('first'));
  expect(left).toEqual([expect.stringContaining('first.raw')]);
  expect(await all(`compute/os-keypairs?user_id=${userId}`)).toEqual(keys);
});

test('a rollback keeps a server on which somebody has acted', async () => {
  const { id, stderr } = await startCreating('stopped');
  const before = await inventory();
  await admin.call('POST', `compute/servers/${id}/action`, { 'os-stop': null });
  expect.soft(await stderr).toMatch(`\n  server ${id}`);
  expect(await inventory()).toEqual(before);
});

test('a rollback keeps a server to which another user or key may have logged in', async () => {
  const refusing = `#!/bin/sh
case $1 in -V | -G) exec /usr/bin/ssh -o ProxyCommand=false "$@" ;; esac
echo >>refusals; echo 'root@guest: Permission denied (publickey).' >&2; exit 255`;
  fs.writeFileSync(join(cwd, 'ssh'), refusing);
  const { id, child, stderr } = await startCreating('guarded');
  await until(async () => expect(fs.statSync(join(cwd, 'refusals')).size).toBeGreaterThan(1));
  const before = await inventory();
  child.kill('SIGINT');
  expect.soft(await stderr).toMatch(`\n  server ${id}`);
  expect(await inventory()).toEqual(before);
});
