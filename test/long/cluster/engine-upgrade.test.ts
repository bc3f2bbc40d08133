/**
 * Restarts a data folder with the Open vSwitch, OVN and QEMU of Debian 13 instead of 12. The first
 * run downloads them:
 *
 *     PILEUS_ENGINES=trixie ./pileus test --kind release engine-upgrade
 */
// @covers cloud/network/host compute-hooks/drivers/qemu tools/engines
// @needs root guest networks mmdebstrap iputils-ping python3-openstackclient

import * as fs from 'node:fs';
import { homedir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { launcher, root, run, runOk, TestCloud } from '../../support/cloud.ts';
import { OpenStackClient } from '../../support/openstack-client.ts';

const release = process.env.PILEUS_ENGINES ?? 'trixie';
const tree = join(
  process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'),
  `pileus/engines-${release}`,
);

let cloud: TestCloud;
let client: OpenStackClient;

beforeAll(async () => {
  if (!fs.existsSync(tree))
    await runOk(join(root, 'tools/engines/unpack.sh'), [tree, release], { timeoutMs: 1_800_000 });
  cloud = await TestCloud.start('engines', 'image:\n  guest: true\n');
  client = new OpenStackClient(cloud, { version: '3.59' });
}, 2_400_000);

afterAll(async () => {
  client?.close();
  if (cloud !== undefined) endAll();
  await cloud?.remove();
});

/** Ends the network daemons and guests, as a reboot would. */
function endAll(): void {
  for (const file of fs.globSync(['run/net/*/*.pid', 'guests/*/pid'], { cwd: cloud.data })) {
    const pid = Number(fs.readFileSync(join(cloud.data, file), 'utf8'));
    const line = `/proc/${pid}/cmdline`;
    // A PID file may be stale, and its PID reused.
    const mark = file.startsWith('guests/') ? basename(dirname(file)) : cloud.data;
    if (pid > 1 && fs.existsSync(line) && fs.readFileSync(line, 'latin1').includes(mark))
      process.kill(pid, 'SIGKILL');
  }
}

const reached = async (address: string) =>
  (await run('ping', ['-c', '1', '-W', '2', address])).code === 0;

/** Creates a server that responds on a floating IP. */
async function serverAt(name: string, network: string): Promise<string> {
  await client.ok(
    `server create --image pileus-guest --flavor m1.tiny --network ${network} --wait ${name}`,
  );
  const { floating_ip_address } = await client.json('floating ip create public');
  await client.ok(`server add floating ip ${name} ${floating_ip_address}`);
  await until(() => reached(floating_ip_address), Boolean);
  return floating_ip_address;
}

async function network(name: string, range: string): Promise<void> {
  await client.ok(`network create ${name}`);
  await client.ok(`subnet create --network ${name} --subnet-range ${range} ${name}`);
  await client.ok(`router add subnet out ${name}`);
}

test('networks, suspended and running servers survive an upgrade of OVN and QEMU', async () => {
  await until(
    () => client.run('image show pileus-guest -f value -c status'),
    ({ stdout }) => stdout.trim() === 'active',
  );
  await client.ok('router create --external-gateway public out');
  await client.ok('security group rule create --protocol icmp default');
  await network('before', '10.1.0.0/24');
  const suspended = await serverAt('suspended', 'before');
  const running = await serverAt('running', 'before');
  await client.ok('server suspend suspended');
  await client.until('server show suspended', { status: 'SUSPENDED' });

  await cloud.down();
  endAll();
  // The other /usr would hide a Node.js of the system.
  const programs = dirname(cloud.data);
  fs.copyFileSync(process.execPath, join(programs, 'node'));
  const up = `mount --bind ${tree}/usr /usr && PATH=${programs}:$PATH exec ${launcher} up --data ${cloud.data}`;
  await runOk('unshare', ['-m', 'sh', '-c', up]);

  await client.ok('server resume suspended');
  await client.until('server show suspended', { status: 'ACTIVE' });
  await until(() => reached(suspended), Boolean);
  await until(() => reached(running), Boolean);
  await network('after', '10.2.0.0/24');
  await serverAt('new', 'after');
  expect(await cloud.pileus(['network', 'status'])).toContain('OVN is in sync');
}, 1_800_000);
