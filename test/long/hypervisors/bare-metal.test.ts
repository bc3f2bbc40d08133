/** A bare-metal node's life cycle, on QEMU behind a Redfish emulator. The tests run in order. */
// @covers cloud/baremetal compute-hooks/drivers/bare-metal tools/deploy-ramdisk
// @needs root servers networks guest libvirt libvirt-daemon libvirt-daemon-driver-qemu python3-libvirt python3-venv python3-ironicclient ipxe-qemu python3-openstackclient chromium

import * as fs from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { checkPage } from '../../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { freePortBase, run, TestCloud } from '../../support/cloud.ts';
import { column, OpenStackClient } from '../../support/openstack-client.ts';
import { unpackDebianPackage } from '../../support/programs.ts';
import { Libvirtd } from './libvirtd.ts';
import {
  enrollUncleaned,
  followGuide,
  type RedfishMachine,
  startRedfishMachine,
} from './redfish-machine.ts';

let libvirtd: Libvirtd;
let machine: RedfishMachine;
let cloud: TestCloud;
let client: OpenStackClient;

beforeAll(async () => {
  libvirtd = await new Libvirtd().start();
  machine = await startRedfishMachine(libvirtd);
  cloud = await TestCloud.start('bare-metal', 'image: { guest: true }\ncloud: { partPower: 6 }');
  client = new OpenStackClient(cloud, { version: '3' });
});

afterAll(async () => {
  client.close();
  await cloud.pileus(['down', '--all']);
  await cloud.remove();
  await machine.remove();
  await libvirtd.remove();
});

const patiently = { timeoutMs: 400_000 };
const node = () => client.json('baremetal node show metal1');
const reaches = (provision_state: string) =>
  until(
    async () => expect(await node()).toMatchObject({ provision_state, last_error: null }),
    patiently,
  );
const create = (name: string) =>
  client.json(`server create --image pileus-guest --flavor metal.small --network inside ${name}`);
const serverIs = (name: string, status: string) =>
  until(
    async () => expect(await client.json(`server show ${name}`)).toMatchObject({ status }),
    patiently,
  );

/** Waits for text that the machine prints from now on. */
async function prints(text: string): Promise<void> {
  const before = machine.console().length;
  await until(() => expect(machine.console().slice(before)).toContain(text), patiently);
}

test('the guide enrolls, inspects and erases a machine', async () => {
  expect(machine.isErased()).toBe(false);
  await followGuide(cloud, machine, 'Enroll a node');
  expect(await node()).toMatchObject({
    provision_state: 'available',
    power_state: 'power off',
    properties: { cpus: 1, memory_mb: 256, cpu_arch: 'x86_64' },
  });
  expect(machine.isErased()).toBe(true);
});

test('the empty machine boots the image of a server', async () => {
  // This test can also run alone.
  if ((await client.json('baremetal node list')).length === 0)
    await enrollUncleaned(cloud, machine);
  await client.ok('network create inside');
  await client.ok('subnet create --network inside --subnet-range 10.1.0.0/24 inside');
  await client.until('image show pileus-guest', { status: 'active' });
  const startedMs = performance.now();
  const { id } = await create('web');
  // The ID comes from the metadata service.
  await prints(`instance=${id}`);
  const seconds = (performance.now() - startedMs) / 1_000;
  console.log(`server create to a booted image: ${seconds.toFixed(0)} s`);
  await serverIs('web', 'ACTIVE');
  expect(await client.json('port list --server web')).toMatchObject([
    { 'MAC Address': machine.mac, Status: 'ACTIVE' },
  ]);
  expect(await client.refused('baremetal node undeploy metal1')).toContain(
    'associated with instance',
  );
});

test('a rebuild survives kill -9 of the cloud while the ramdisk runs', async () => {
  await client.ok('server rebuild --image pileus-guest web');
  await prints('pileus-ramdisk: deploy');
  cloud.killNine();
  await cloud.restart();
  await prints('pileus-guest ready');
  await serverIs('web', 'ACTIVE');
  await client.ok('server stop web');
  await serverIs('web', 'SHUTOFF');
  expect(await libvirtd.virsh('domstate', 'metal')).toContain('shut off');
});

test('the node is not reassigned before its disks are erased, despite a power loss', async () => {
  expect(machine.isErased()).toBe(false);
  await client.ok('server delete --wait web');
  await reaches('clean wait');
  await libvirtd.virsh('destroy', 'metal');
  await create('early');
  await serverIs('early', 'ERROR');
  await reaches('available');
  expect(machine.isErased()).toBe(true);
});

test('the dashboard lists the node and sets maintenance', async () => {
  const person = await DashboardUser.before(cloud);
  onTestFinished(() => person.close());
  await person.logIn();
  await person.show('bare-metal');
  await person.row('metal1').getByText('available').waitFor();
  await person.row('metal1').getByRole('button').last().click();
  await person.button('Start maintenance').click();
  await person.row('metal1').getByText('Maintenance', { exact: true }).waitFor();
  await checkPage(person, 'bare-metal');
  await client.ok('baremetal node maintenance unset metal1');
});

test('the guide deploys without a server, by virtual media', async () => {
  const folder = fs.mkdtempSync(join(dirname(cloud.data), 'ipxe-'));
  await unpackDebianPackage('ipxe', folder);
  const port = await freePortBase();
  const web = createServer((_, response) =>
    response.end(fs.readFileSync(join(folder, 'usr/lib/ipxe/ipxe.iso'))),
  ).listen(port, '127.0.0.1');
  onTestFinished(() => void web.close());
  await followGuide(
    cloud,
    machine,
    'Machines without iPXE',
    `ISO_URL=http://127.0.0.1:${port}/ipxe.iso`,
  );
  await followGuide(cloud, machine, 'Deploy without a server');
  await reaches('wait call-back');
  expect(await client.json('baremetal node boot device show metal1')).toMatchObject({
    boot_device: 'cdrom',
  });
  await reaches('active');
  await client.until('port show metal1', { status: 'ACTIVE', mac_address: machine.mac });
  await client.ok('baremetal node set metal1 --no-automated-clean');
  await client.ok('baremetal node undeploy metal1');
  await reaches('available');
  expect(machine.isErased()).toBe(false);
});

test('a wrong BMC password is reported, and no password is shown or stored as text', async () => {
  await client.ok(
    `baremetal node set metal1 --driver-info redfish_password=${machine.password}-wrong`,
  );
  expect(await client.refused('baremetal node boot device show metal1')).toContain(
    'rejected the user name or password',
  );
  expect(await client.ok('baremetal node list --long')).not.toContain(machine.password);
  expect((await run('grep', ['-rlF', '--devices=skip', machine.password, cloud.data])).stdout).toBe(
    '',
  );
});

test('deleting the node leaves no host, port or bridge', async () => {
  const { uuid } = await node();
  await client.ok('baremetal node delete metal1');
  expect(column(await client.json('hypervisor list'), 'Hypervisor Hostname')).not.toContain(uuid);
  expect(await client.json('port list --device-owner baremetal:none')).toEqual([]);
  expect(fs.existsSync(`/sys/class/net/${machine.tap}/master`)).toBe(false);
});
