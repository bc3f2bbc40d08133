/** Maintenance and a rolling restart on three members with PostgreSQL and the fake hypervisor. */
// @covers membership/maintenance
// @needs root namespaces procps failover images

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { TestMachines } from '../../support/machines/test-machines.ts';
import { controllerOf, say, untilHealthy } from '../failover/cluster-state.ts';
import { CloudApi } from '../guests/cloud-api.ts';
import { createServer, TestServer } from '../guests/test-server.ts';

const settings = {
  cloud: { partPower: 6 },
  image: { guest: false },
  compute: { hypervisor: 'fake' },
  network: { backend: 'none' },
};
/** Longer than a host's lease. */
const outageMs = 45_000;

let machines: TestMachines;
let api: CloudApi;
let server: TestServer;

const pileus = (on: string, command: string) =>
  machines.get(on).pileus(command.split(' '), { timeoutMs: 800_000 });

beforeAll(async () => {
  machines = await TestMachines.start('full-maintenance');
  await machines.formCluster(settings);
  api = new CloudApi(machines, await machines.get('m1').info());
  const image = { name: 'pileus-guest', disk_format: 'raw', container_format: 'bare' };
  const { id } = await api.call<{ id: string }>('POST', '/image/v2/images', image);
  await api.call('PUT', `/image/v2/images/${id}/file`, Buffer.alloc(65_536, 1));
  const values = { name: 'web', networks: 'none', host: 'm1' };
  server = new TestServer({ api, machines }, await createServer(api, values));
  await server.reaches('ACTIVE');
  await untilHealthy(machines.all);
});
afterEach(({ task }) => {
  if (task.result?.state === 'fail') say(`logs are in ${machines.keepLogs()}`);
});
afterAll(() => machines?.remove());

test('maintenance moves the controller and the servers, and admits none', async () => {
  const path = '/control/v1/cloud/machines/m1/maintenance';
  expect(await api.call('PUT', path, {})).toMatchObject({ maintenance: { state: 'entering' } });
  say(await pileus('m3', 'maintenance start m1'));
  expect(await controllerOf(machines.get('m1'))).not.toBe('m1');
  expect(await server.host()).not.toBe('m1');
  await expect(server.moveTo('m1')).rejects.toThrow(/valid host|did not move/);
  await api.call('DELETE', path);
  await server.moveTo('m1');
});

test('a machine in maintenance is not evacuated', async () => {
  await untilHealthy(machines.all);
  await pileus('m3', 'maintenance start m1 --leave-servers');
  await machines.get('m1').powerOff();
  await sleep(outageMs);
  expect(await server.host()).toBe('m1');
  await machines.get('m1').boot();
  await pileus('m3', 'maintenance end m1');
  await untilHealthy(machines.all);
});

test('a rolling restart applies changed settings, and moves no server', async () => {
  const compute = { ...settings.compute, instancesPerProject: 77 };
  machines.get('m1').writeSettings({ ...settings, compute });
  say(await pileus('m1', 'restart'));
  expect(await api.call('GET', '/compute/v2.1/limits')).toMatchObject({
    limits: { absolute: { maxTotalInstances: 77 } },
  });
  expect(await server.host()).toBe('m1');
  await server.reaches('ACTIVE');
});

test('the control API invites no machines by default', async () => {
  await expect(api.call('POST', '/control/v1/cloud/invitations', { machines: 1 })).rejects.toThrow(
    '403',
  );
});
