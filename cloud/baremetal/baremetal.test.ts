/** The API and the failure paths, with a simulated BMC and ramdisk. */

import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { defaultsOf, noObservers } from '#common';
import { until } from '#common/testing/until';
import type { RawHandler } from '#core/api';
import { bareMetalMigrations } from '#core/schemas/baremetal/migrations/index';
import { bareMetalSettings } from '#core/schemas/baremetal/settings';
import { updateRows } from '#core/state';
import {
  type ServiceCloud,
  startServiceCloud,
  testUserOf,
} from '../../core/api/testing/service-cloud.ts';
import { type BareMetal, createBareMetal } from './index.ts';
import type { BareMetalTables } from './tables.ts';

const password = 'hunter2';
const imageId = '00000000-0000-4000-8000-000000000001';
const settings = { ...defaultsOf(bareMetalSettings) };
const machine = { power: 'Off', isDown: false, portId: '' };
const connected = new Set<string>();
let cloud: ServiceCloud<BareMetal>;
let nodeId: string;

const bmc: RawHandler = async (request, response) => {
  const { ResetType } = JSON.parse((await text(request)) || '{}');
  if (ResetType && !machine.isDown) machine.power = ResetType === 'On' ? 'On' : 'Off';
  const system = {
    PowerState: machine.power,
    Actions: { '#ComputerSystem.Reset': { target: '/redfish/reset' } },
  };
  response
    .writeHead(machine.isDown ? 500 : 200)
    .end(JSON.stringify({ ...system, message: password }));
};

beforeAll(async () => {
  const connect = async ({ portId }: { portId: string }) => void connected.add(portId);
  const nothing = async () => undefined;
  cloud = await startServiceCloud({
    migrations: [bareMetalMigrations],
    start: async (parts) => {
      const made = createBareMetal(
        {
          ...parts,
          settings,
          ramdisk: async () => '',
          passwords: {
            encrypt: async (_, plain) => btoa(plain),
            decrypt: async (_, stored) => atob(stored),
          },
          images: {
            check: nothing,
            findDisk: async () => ({ volumeId: '', sizeBytes: 512 }),
            read: () => expect.unreachable(),
          },
          networks: {
            connect,
            connectForBoot: connect,
            disconnect: async ({ portId }) => void connected.delete(portId),
            reserve: nothing,
            release: nothing,
          },
          observers: noObservers,
        },
        async (token) => testUserOf(token),
      );
      const boot: RawHandler = (request, response) => {
        request.url = request.url?.replace('/boot', '');
        return made.serveBoot({ request, response, portId: machine.portId });
      };
      return {
        ...made,
        services: { '': made.service },
        rawHandlers: { '/redfish': bmc, '/boot': boot },
      };
    },
  });
  const driver_info = {
    redfish_address: cloud.server.url,
    redfish_system_id: '/redfish/v1/Systems/1',
    redfish_password: password,
  };
  nodeId = (await call('POST', '/nodes', { name: 'one', driver: 'redfish', driver_info })).body
    .uuid;
  machine.portId = (await call('POST', '/ports', portOf('52:54:00:00:00:01'))).body.uuid;
});
afterAll(() => cloud.close());

const call = (method: string, path: string, body?: unknown) =>
  cloud.call('admin', method, `/v1${path}`, body);
const portOf = (address: string) => ({
  node_uuid: nodeId,
  address,
  local_link_connection: { switch_info: 'host', port_id: 'eth1.101' },
});
const node = async () => (await call('GET', '/nodes/one')).body;
const provision = async (target: string) =>
  (await call('PUT', '/nodes/one/states/provision', { target })).status;
const reaches = (provision_state: string) =>
  until(async () => expect(await node()).toMatchObject({ provision_state }));
const isFree = async () => (await cloud.service.forServers.list(nodeId))[0]?.isFree;

async function report(lines: string): Promise<void> {
  await reaches('clean wait');
  await cloud.call('', 'POST', `/boot/${(await node()).reservation}/report`, lines);
  await cloud.settled();
}

test('bad input is refused without quoting the password', async () => {
  const set = (path: string, value: unknown) =>
    call('PATCH', '/nodes/one', [{ op: 'add', path, value }]);
  for (const answer of [
    await call('POST', '/nodes', { driver: 'ipmi' }),
    await call('POST', '/nodes', [{ driver_info: { redfish_password: password } }]),
    await call('PATCH', '/nodes/one', {
      op: 'add',
      path: '/driver_info/redfish_password',
      value: password,
    }),
    await set('/driver_info/ipmi_password', password),
    await set('/driver_info/redfish_password', [password]),
    await set('/driver_info/redfish_address', `https://admin:${password}@127.0.0.1`),
    await set('/properties/root_device', { name: '/dev/sda; reboot' }),
    await set('/provision_state', 'available'),
    await set('/__proto__/name', 'x'),
    await call('POST', '/ports', portOf('ff:ff:ff:ff:ff:ff')),
    await call('GET', '/nodes?sort_key=password'),
  ]) {
    expect(answer.status, answer.text).toBe(400);
    expect(answer.text).not.toContain(password);
  }
  expect((await call('POST', '/nodes', { name: 'one', driver: 'redfish' })).status).toBe(409);
  expect((await call('POST', '/ports', portOf('52:54:00:00:00:02'))).text).toContain(
    'its own VLAN',
  );
  expect((await cloud.call('member', 'GET', '/v1/nodes')).status).toBe(403);
  expect(await provision('active')).toBe(400);
});

test('listings are paged and filtered', async () => {
  await call('POST', '/nodes', { name: 'two', driver: 'redfish', description: 'rack 7' });
  const { nodes, next } = (await call('GET', '/nodes?limit=1&sort_key=name&sort_dir=desc')).body;
  expect(nodes).toMatchObject([{ name: 'two' }]);
  expect((await call('GET', `/nodes${new URL(next).search}`)).body.nodes).toMatchObject([
    { name: 'one' },
  ]);
  expect(
    (await call('GET', '/nodes?description_contains=k 7&driver=redfish&fields=name')).body.nodes,
  ).toEqual([{ name: 'two', links: expect.anything() }]);
});

test('a failed, aborted or silent cleaning leaves the node unavailable, off and unlocked', async () => {
  const endings = {
    'bad disk': () => report('error=bad disk'),
    aborted: () => reaches('clean wait').then(() => provision('abort')),
    Timeout: async () => undefined,
  };
  for (const [error, end] of Object.entries(endings)) {
    settings.callbackTimeoutS = error === 'Timeout' ? -1 : 1800;
    await provision('manage');
    await reaches('manageable');
    await provision('provide');
    await end();
    await reaches('clean failed');
    expect(await node()).toMatchObject({
      reservation: null,
      last_error: expect.stringContaining(error),
    });
    expect([machine.power, connected.size, await isFree(), await provision('active')]).toEqual([
      'Off',
      0,
      false,
      400,
    ]);
  }
  settings.callbackTimeoutS = 1800;
});

test('deleting a server in mid-deployment cleans the node, and the old ramdisk cannot report', async () => {
  await provision('manage');
  await provision('provide');
  await report('result=ok');
  const { forServers } = cloud.service;
  await forServers.deploy({
    nodeId,
    serverId: imageId,
    name: 'web',
    rootDisk: 'a',
    imageId,
    portIds: ['vif'],
  });
  await reaches('wait call-back');
  // A machine that booted before the controller started, and has not reported, is rebooted.
  await updateRows(
    cloud.state.db.$extendTables<BareMetalTables>(),
    'baremetal_node',
    { uuid: nodeId },
    { provision_updated_at_us: 1 },
  );
  await until(async () => expect((await node()).provision_updated_at).not.toMatch(/^1970/));
  const { reservation } = await node();
  await forServers.release(nodeId, imageId);
  await reaches('clean wait');
  expect((await cloud.call('', 'POST', `/boot/${reservation}/report`, 'result=ok')).status).toBe(
    404,
  );
  expect(await isFree()).toBe(false);
  await report('result=ok');
  expect([
    await isFree(),
    connected.size,
    (await call('GET', '/nodes/one/vifs')).body.vifs,
  ]).toEqual([true, 0, []]);
});

test('a node is not scheduled while its BMC fails', async () => {
  for (machine.isDown of [true, false]) {
    await cloud.service.sync.step(new AbortController().signal);
    expect(await isFree()).toBe(!machine.isDown);
    expect((await node()).last_error).toEqual(
      machine.isDown ? expect.stringContaining('(******)') : null,
    );
  }
});
