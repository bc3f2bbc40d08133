/** The first steps after any installation: an object, a volume, and a server with ssh. */

import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { type CloudInfo, run, runOk } from '../support/cloud.ts';
import { S3Client } from '../support/s3-client.ts';
import { AdminClient } from './admin-client.ts';

export async function storeAndRead(info: CloudInfo): Promise<void> {
  const s3 = new S3Client(info.endpoints.s3, info.s3);
  try {
    assert.equal((await s3.send({ method: 'PUT', path: '/first' })).status, 200);
    const put = await s3.send({ method: 'PUT', path: '/first/hello', body: 'an object' });
    assert.equal(put.status, 200);
    const got = await s3.send({ method: 'GET', path: '/first/hello' });
    assert.equal(got.body.toString(), 'an object');
  } finally {
    s3.close();
  }
}

/** `uri` is what `pileus volume create --export` printed. */
export async function writeVolume(uri: string): Promise<void> {
  const bytes = Buffer.alloc(8 * 1024 * 1024);
  for (let at = 0; at < bytes.length; at += 4096) bytes.writeUInt32LE(at, at);
  await withNbd(uri, async (disk) => {
    await disk.write(0, bytes);
    await disk.flush();
  });
  assert((await withNbd(uri, (disk) => disk.read(0, bytes.length))).equals(bytes));
}

/** With `PILEUS_ACCELERATOR=tcg`, guests are emulated even on a machine that has KVM. */
export function chooseAccelerator(data: string): void {
  const accelerator = process.env.PILEUS_ACCELERATOR ?? 'auto';
  fs.mkdirSync(data, { recursive: true });
  fs.writeFileSync(join(data, 'settings.yaml'), `compute: { accelerator: ${accelerator} }\n`);
}

/** A first start as root also installs packages and builds the guest image. */
const installing = { timeoutMs: 900_000 };

/** Creates a server, returns its reply over ssh at a floating IP, and deletes it. */
export async function serverAnswers(info: CloudInfo, scratch: string): Promise<string> {
  const admin = await AdminClient.open(info);
  const ask = admin.ask.bind(admin);
  const key = join(fs.mkdtempSync(join(scratch, 'key-')), 'key');
  await runOk('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  const keypair = { name: 'mine', public_key: fs.readFileSync(`${key}.pub`, 'utf8') };
  await ask('compute', 'POST', '/os-keypairs', { keypair });
  const port = await makePort(admin);
  const { images } = await until(
    () => ask('image', 'GET', '/v2/images?name=pileus-guest'),
    (listed) => listed.images[0]?.status === 'active',
    installing,
  );
  const { flavors } = await ask('compute', 'GET', '/flavors');
  const { id: flavorRef } = flavors.find(({ name }: { name: string }) => name === 'm1.tiny');
  const { server } = await ask('compute', 'POST', '/servers', {
    server: {
      name: 'web',
      imageRef: images[0].id,
      flavorRef,
      key_name: 'mine',
      networks: [{ port: port.id }],
    },
  });
  const { server: started } = await until(
    () => ask('compute', 'GET', `/servers/${server.id}`),
    (shown) => ['ACTIVE', 'ERROR'].includes(shown.server.status),
    installing,
  );
  assert.equal(started.status, 'ACTIVE', JSON.stringify(started.fault));
  const options = ['-i', key, ...sshOptions, `root@${port.address}`, 'echo $((6 * 7))'];
  const { stdout } = await until(
    () => run('ssh', options),
    ({ code }) => code === 0,
  );
  await ask('compute', 'DELETE', `/servers/${server.id}`);
  return stdout.trim();
}

const sshOptions = [
  'StrictHostKeyChecking=no',
  'UserKnownHostsFile=/dev/null',
  'ConnectTimeout=5',
].flatMap((option) => ['-o', option]);

/** Creates a network, a router, and a port that admits ssh at a floating IP. */
async function makePort(admin: AdminClient): Promise<{ id: string; address: string }> {
  const make = async (kind: string, values: object) => {
    const path = `/v2.0/${kind.replaceAll('_', '-')}s`;
    return (await admin.ask('network', 'POST', path, { [kind]: values }))[kind];
  };
  const { networks } = await admin.ask('network', 'GET', '/v2.0/networks?name=public');
  const outside = networks[0].id;
  const { id: network_id } = await make('network', { name: 'inside' });
  const subnet = await make('subnet', { network_id, ip_version: 4, cidr: '10.1.0.0/24' });
  const gateway = { external_gateway_info: { network_id: outside } };
  const router = await make('router', { name: 'out', ...gateway });
  const joined = { subnet_id: subnet.id };
  await admin.ask('network', 'PUT', `/v2.0/routers/${router.id}/add_router_interface`, joined);
  const group = await make('security_group', { name: 'ssh' });
  await make('security_group_rule', {
    security_group_id: group.id,
    direction: 'ingress',
    protocol: 'tcp',
    port_range_min: 22,
    port_range_max: 22,
  });
  const { id } = await make('port', { network_id, security_groups: [group.id] });
  const floating = { floating_network_id: outside, port_id: id };
  const { floating_ip_address: address } = await make('floatingip', floating);
  return { id, address };
}
