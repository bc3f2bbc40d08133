/**
 * cloud-init in a stock Debian image configures host name, keys, users, disks and networks. The
 * first run builds the image, and each emulated boot takes minutes:
 *
 *     ./pileus test --kind release cloud-image
 *
 * `PILEUS_ACCELERATOR=tcg` forces emulation on a machine with KVM.
 */
// @covers compute-hooks/metadata tools/cloud-image
// @needs root servers networks mmdebstrap fdisk e2fsprogs openssh-client python3-openstackclient

import * as fs from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { launcher, run, runOk, TestCloud } from '../../support/cloud.ts';
import { cloudImage } from '../../support/cloud-image.ts';
import { serveMirror } from '../../support/image-mirror.ts';
import { OpenStackClient } from '../../support/openstack-client.ts';
import { ProjectClient } from '../../support/project-client.ts';

const bootMsMax = 1_200_000;
const settings = {
  image: { guest: false },
  compute: { accelerator: process.env.PILEUS_ACCELERATOR ?? 'auto' },
};

const config = `#cloud-config
users:
  - default
  - name: ada
    shell: /bin/bash
fs_setup:
  - device: /dev/vdb
    filesystem: ext4
    label: data
mounts:
  - [/dev/vdb, /data, ext4]
write_files:
  - path: /var/lib/told
    content: by cloud-config
`;
const script = '#!/bin/sh\necho by a script >/var/lib/told\n';
const windows = (text: string) => text.replaceAll('\n', '\r\n');

/** Covers each metadata source and each IPv6 address mode once. */
const boots = [
  { name: 'told', six: 'slaac', data: gzipSync(windows(config)), drive: false },
  { name: 'driven', six: 'dhcpv6-stateful', data: windows(script), drive: true },
  { name: 'scripted', six: 'dhcpv6-stateless', data: gzipSync(script), drive: false },
] as const;

let cloud: TestCloud;
let client: OpenStackClient;
const file = (name: string) => join(cloud.data, '..', name);

beforeAll(async () => {
  const image = await cloudImage();
  cloud = await TestCloud.start('cloud-image', JSON.stringify(settings));
  client = new OpenStackClient(cloud, { version: '3.59' });
  await runOk('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file('key')]);
  for (const command of [
    `image create --disk-format qcow2 --container-format bare --file ${image} debian`,
    'flavor create --ram 512 --vcpus 2 --disk 3 --ephemeral 1 ordinary',
    `keypair create --public-key ${file('key')}.pub mine`,
    'security group create open',
    'security group rule create --protocol tcp --dst-port 22 open',
    'router create --external-gateway public out',
  ])
    await client.ok(command);
  await client.until('image show debian', { status: 'active' });
  // On a busy machine, creating its volume takes longer than a request's timeout.
  const first = 'server create --image debian --flavor ordinary --nic none first';
  await until(
    () => client.run(first),
    ({ code }) => code === 0,
    { timeoutMs: 600_000 },
  );
  await client.ok('server delete --wait first');
}, 3_600_000);

afterAll(async () => {
  client?.close();
  await cloud?.remove();
});

test.each(boots)(
  'a stock image that is $name, with addresses by $six',
  async ({ name, six, data, drive }) => {
    const at = boots.findIndex((one) => one.name === name) + 1;
    const range = `fd00:${at}::/64`;
    const modes = `--ip-version 6 --ipv6-ra-mode ${six} --ipv6-address-mode ${six}`;
    for (const command of [
      `network create ${name}`,
      `subnet create --network ${name} --subnet-range 10.${at}.0.0/24 ${name}4`,
      `subnet create --network ${name} --subnet-range ${range} ${modes} ${name}6`,
      `router add subnet out ${name}4`,
      `router add subnet out ${name}6`,
    ])
      await client.ok(command);
    const idOf = (kind: string, one: string) => client.ok(`${kind} show ${one} -f value -c id`);
    // Through the API, because the client does not accept compressed user data.
    await new ProjectClient(cloud).call('POST', '/compute/v2.1/servers', {
      server: {
        name,
        key_name: 'mine',
        config_drive: drive,
        imageRef: await idOf('image', 'debian'),
        flavorRef: await idOf('flavor', 'ordinary'),
        networks: [{ uuid: await idOf('network', name) }],
        security_groups: [{ name: 'open' }],
        user_data: Buffer.from(data).toString('base64'),
      },
    });
    await client.until(`server show ${name}`, { status: 'ACTIVE' });
    const began = performance.now();
    const floating = await client.json('floating ip create public');
    await client.ok(`server add floating ip ${name} ${floating.floating_ip_address}`);
    const [port] = await client.json(`port list --server ${name}`);
    const addresses = port['Fixed IP Addresses'].map(
      (one: { ip_address: string }) => one.ip_address,
    );

    const inside = async (command: string) =>
      await run('ssh', [
        ...['-i', file('key'), '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=20'],
        ...['-o', 'StrictHostKeyChecking=no', '-o', 'UserKnownHostsFile=/dev/null'],
        ...[`debian@${floating.floating_ip_address}`, command],
      ]);
    // User data runs last.
    const isReady = async () => (await inside('cloud-init status --wait; hostname')).stdout;
    await until(async () => expect(await isReady()).toContain(name), { timeoutMs: bootMsMax });
    process.stdout.write(`${name}: ${Math.round((performance.now() - began) / 1_000)} s\n`);

    const { stdout } = await inside(
      'cloud-init status --long; cat /var/lib/told; ip -o address show scope global; ip -6 route; df -k --output=size / | tail -1; findmnt /data; id ada; sudo -n id -un',
    );
    process.stdout.write(stdout);
    expect(stdout).toContain('status: done');
    expect(stdout).toContain(name === 'told' ? 'by cloud-config' : 'by a script');
    for (const address of addresses) expect(stdout).toContain(` ${address}/`);
    expect(stdout).toMatch(/^default via fe80/m);
    expect(Number(/^ *(\d+)$/m.exec(stdout)?.[1])).toBeGreaterThan(2_500_000);
    expect(stdout).toMatch(/^root$/m);
    if (name === 'told') expect(stdout).toMatch(/\/data +\/dev\/vdb[\s\S]*uid=\d+\(ada\)/);
    await client.ok(`server delete --wait ${name}`);
  },
  bootMsMax,
);

test(
  'two commands give a new tenant a shell in a distribution, with a mounted volume',
  async () => {
    const mirror = await serveMirror(fs.readFileSync(await cloudImage()));
    onTestFinished(mirror.close);
    await cloud.pileus(['user', 'create', 'ada', '--project', 'lab', '--openrc', file('openrc')]);
    const script = `. ./openrc
      "$0" server create web --image debian-12 --volume 10GiB --timeout 30min
      "$0" server ssh web 'id -un; findmnt /mnt/vdb; cloud-init status --wait'`;
    const env = { HOME: file(''), PILEUS_IMAGE_MIRROR: mirror.url };
    const options = { cwd: file(''), env, timeoutMs: 2 * bootMsMax };
    const printed = await runOk('bash', ['-ec', script, launcher], options);
    process.stdout.write(printed);
    expect(printed).toMatch(/^debian\n.*\/dev\/vdb +ext4.*status: done/ms);
  },
  2 * bootMsMax,
);
