/** The real `openstack` client with a real guest under QEMU. */
// @needs root guest networks openssh-client python3-openstackclient python3-gnocchiclient python3-heatclient python3-osc-placement

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { run, runOk, TestCloud } from '../support/cloud.ts';
import { ConsoleClient } from '../support/console-client.ts';
import { OpenStackClient } from '../support/openstack-client.ts';

let cloud: TestCloud;
let client: OpenStackClient;
beforeAll(async () => {
  const settings = 'image:\n  guest: true\nmetering:\n  sweepSeconds: 2\n';
  cloud = await TestCloud.start('openstack-server', settings);
  const more = ['--os-placement-api-version', '1.28'];
  client = new OpenStackClient(cloud, { version: '3.65', more });
});
afterAll(async () => {
  client.close();
  await cloud.remove();
});

/** The last line that each command prints. */
async function openstack(commands: readonly string[]): Promise<string[]> {
  const answers: string[] = [];
  for (const command of commands) {
    const { stdout, stderr } = await client.run(command);
    answers.push(`${stdout}${stderr}`.trim().split('\n').at(-1) ?? '');
  }
  return answers;
}

/** Repeats the command until its output matches. */
async function untilPrints(command: string, wanted: RegExp): Promise<void> {
  const request = async () => (await openstack([command]))[0];
  await until(async () => expect(await request()).toMatch(wanted));
}

/** Logs in on the serial console and runs a command. The URL works only once. */
async function logsIn(address: string): Promise<void> {
  const line = new ConsoleClient(address);
  // An empty line repeats the prompt, in case it was printed earlier.
  await until(() => expect(line.ready).toBe(true));
  line.write('\n');
  await line.receive(/login: /);
  line.write('root\n');
  await line.receive(/# /);
  line.write('echo $((6 * 7))\n');
  await line.receive(/\n42\r/);
  line.close();
  await line.closed;
  expect(await new ConsoleClient(address).closed).toBe(1006);
}

const oneKind = new RegExp(`${String.fromCharCode(1)}{2}`);

/** Performs a viewer's RFB handshake with the guest's console. */
async function showsScreen(address: string): Promise<void> {
  expect(await (await fetch(address)).text()).toMatch(/console\.js/);
  const { protocol, host, searchParams } = new URL(address);
  const scheme = protocol === 'https:' ? 'wss:' : 'ws:';
  const screen = new ConsoleClient(
    `${scheme}//${host}/compute-console/websockify${searchParams.get('path')}`,
  );
  await screen.receive(/RFB 003\.008\n/);
  screen.write('RFB 003.008\n');
  // Security type None, because the token authenticates. Then the result and the desktop name.
  await screen.receive(oneKind);
  screen.write('\x01');
  await screen.receive(/\0{4}/);
  screen.write('\x01');
  await screen.receive(/QEMU/);
  screen.close();
}

/** The network has no router, so the guest signals through the metadata address. */
const setUp = `heat_template_version: 2021-04-16
resources:
  net: {type: OS::Neutron::Net}
  subnet: {type: OS::Neutron::Subnet, properties: {network: {get_resource: net}, cidr: 10.8.0.0/24}}
  handle: {type: OS::Heat::WaitConditionHandle}
  ready: {type: OS::Heat::WaitCondition, properties: {handle: {get_resource: handle}, timeout: 1200}}
  server:
    type: OS::Nova::Server
    properties:
      image: pileus-guest
      flavor: m1.tiny
      networks: [{network: {get_resource: net}}]
      user_data_format: SOFTWARE_CONFIG
      user_data:
        str_replace:
          params: {notify: {get_attr: [handle, curl_cli]}}
          template: |
            #!/bin/sh
            notify --data-binary '{"status": "SUCCESS", "id": "1", "data": "up"}'
  hello:
    type: OS::Heat::SoftwareConfig
    properties: {group: script, outputs: [{name: said}], config: 'echo "hello $who" >$heat_outputs_path.said'}
  greeting:
    type: OS::Heat::SoftwareDeployment
    properties: {config: {get_resource: hello}, server: {get_resource: server}, input_values: {who: world}}
outputs:
  all: {value: {list_join: [' ', [{get_attr: [ready, data]}, {get_attr: [greeting, said]}]]}}
`;

describe('openstack server', () => {
  it('key pairs, flavors and a guest from creation to deletion', async () => {
    await untilPrints('image show pileus-guest -f value -c status', /active/);
    await openstack(['volume create --size 1 data']);
    await untilPrints('volume show data -f value -c status', /available/);
    const answers = await openstack([
      'flavor create --ram 128 --vcpus 1 --disk 1 small -f value -c name',
      'flavor set --property hw:x=y small',
      'flavor show small -f value -c properties',
      'keypair create mine --private-key /dev/null -f value -c name',
      'keypair list -f value -c Name',
      'server create --image pileus-guest --flavor small --nic none --config-drive True --wait web -f value -c status',
      'server show web -f value -c addresses -c status',
      'server add volume web data -f value -c Device',
      'volume show data -f value -c status',
      'server pause web',
    ]);
    expect(answers.slice(0, 1)).toEqual(['small']);
    expect(answers[2]).toMatch(/hw:x.*y/);
    expect(answers[4]).toBe('mine');
    expect(answers[5]).toBe('ACTIVE');
    expect(answers[7]).toBe('/dev/vdb');
    expect(answers[8]).toBe('in-use');
    await untilPrints('server show web -f value -c status', /PAUSED/);
    const more = await openstack([
      'server unpause web',
      'server set --property a=b web',
      'server show web -f value -c properties',
      'server event list web -f value -c Action',
      'hypervisor list -f value -c State',
      'availability zone list --compute -f value',
      'compute service list -f value -c Status',
      'aggregate create --zone here rack -f value -c name',
      'server group create --policy anti-affinity apart -f value -c name',
    ]);
    expect(more[2]).toMatch(/a.*b/);
    expect(more[4]).toBe('up');
    expect(more[5]).toMatch(/nova available/);
    expect(more[6]).toBe('enabled');
    expect(more.slice(7, 9)).toEqual(['rack', 'apart']);

    const [provider = '', id = ''] = await openstack([
      'resource provider list -f value -c uuid',
      'server show web -f value -c id',
    ]);
    const placed = await openstack([
      `resource provider inventory list ${provider} -f value -c resource_class -c used --sort-column resource_class --sort-descending`,
      'allocation candidate list --resource VCPU=1 --resource MEMORY_MB=128 -f value',
      'allocation candidate list --resource VCPU=1000000 -f value',
      `resource provider allocation show ${id} -f value -c resources`,
    ]);
    expect(placed[0]).toMatch(/DISK_GB 1$/);
    expect(placed[1]).toContain(`VCPU=1,MEMORY_MB=128 ${provider}`);
    expect(placed[2]).toBe('');
    expect(placed[3]).toMatch(/'MEMORY_MB': 128, 'VCPU': 1/);

    await untilPrints('console log show web', /login:/);
    const consoles = await openstack([
      'console url show --serial web -f value -c url',
      'console url show --novnc web -f value -c url',
      'console url show --spice web',
    ]);
    await logsIn(consoles[0] ?? '');
    await showsScreen(consoles[1] ?? '');
    expect(consoles[2]).toMatch(/Unavailable console type spice-html5/);
    const end = await openstack([
      'server delete --wait web',
      'server list -f value',
      'limits show --absolute -f value',
    ]);
    expect(end[1]).toBe('');
    await untilPrints('volume show data -f value -c status', /available/);
  });

  it('is reachable by ssh at its floating IP, reads its metadata and has outbound access', async () => {
    const key = join(cloud.data, 'guest-key');
    await runOk('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
    await untilPrints('image show pileus-guest -f value -c status', /active/);
    const answers = await openstack([
      'flavor create --ram 128 --vcpus 1 --disk 1 tiny -f value -c name',
      `keypair create --public-key ${key}.pub reached -f value -c name`,
      'network create inside -f value -c name',
      'subnet create --network inside --subnet-range 10.9.0.0/24 inside -f value -c gateway_ip',
      'router create --external-gateway public out -f value -c name',
      'router add subnet out inside',
      'security group create ssh -f value -c name',
      'security group rule create --protocol tcp --dst-port 22 ssh -f value -c port_range_max',
      'server create --image pileus-guest --flavor tiny --network inside --security-group ssh --key-name reached --wait reached -f value -c status',
      'port list --server reached -f value -c ID',
      'floating ip create public -f value -c floating_ip_address',
    ]);
    expect([answers[3], answers[8]]).toEqual(['10.9.0.1', 'ACTIVE']);
    const address = answers[10] ?? '';
    await openstack([`server add floating ip reached ${address}`]);
    const inGuest = (command: string) =>
      run('ssh', [
        ...['-i', key, '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=30'],
        ...['-o', 'StrictHostKeyChecking=no', '-o', 'UserKnownHostsFile=/dev/null'],
        ...[`root@${address}`, command],
      ]);
    const hostname = async () => (await inGuest('cat /etc/hostname')).stdout.trim();
    await until(async () => expect(await hostname()).toBe('reached'));
    const gateway = address.replace(/\d+$/, '1');
    const found = await inGuest(
      `wget -qO- http://169.254.169.254/openstack/latest/meta_data.json; ping -c 1 -W 5 ${gateway}`,
    );
    expect(found.stdout).toMatch(/"name": ?"reached"/);
    expect(found.stdout).toMatch(/ 0% packet loss/);
    // Metering has recorded this activity.
    const [id = ''] = await openstack(['server show reached -f value -c id']);
    const measured = async (resource: string, metric: string) =>
      await untilPrints(
        `metric measures show -r ${resource} --granularity 60 --aggregation max ${metric} -f value -c value`,
        /^[1-9]/,
      );
    await measured(id, 'cpu');
    for (const metric of ['network.incoming.bytes', 'network.outgoing.bytes'])
      await measured(answers[9] ?? '', metric);
    await openstack([`floating ip delete ${address}`, 'server delete --wait reached']);
    expect((await inGuest('true')).code).not.toBe(0);
  });

  it('is configured by a stack, and signals the result', async () => {
    await untilPrints('image show pileus-guest -f value -c status', /active/);
    const file = join(cloud.data, 'set-up.yaml');
    fs.writeFileSync(file, setUp);
    await openstack([`stack create -t ${file} set-up`]);
    await untilPrints('stack show set-up -f value -c stack_status', /_COMPLETE|_FAILED/);
    const answers = await openstack([
      'stack show set-up -f value -c stack_status_reason',
      'stack output show set-up all -f value -c output_value',
      'stack delete --yes set-up',
    ]);
    expect(answers.slice(0, 2)).toEqual([
      'Stack CREATE completed successfully',
      '{"1": "up"} hello world',
    ]);
    await untilPrints('stack list -f value', /^$/);
  });
});
