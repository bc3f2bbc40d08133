/**
 * Every command and option of the installed `openstack` client for volumes, secrets, metrics,
 * alarms and rating. An untested command or option fails the last test.
 */
// @needs images libnbd-bin python3-libnbd python3-openstackclient python3-openstacksdk python3-aodhclient python3-barbicanclient python3-cloudkittyclient python3-gnocchiclient python3-heatclient

import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runOk, TestCloud } from '../support/cloud.ts';
import { environmentOf, OpenStackClient } from '../support/openstack-client.ts';
import { alarmVerbs } from './openstack-volume/alarms.ts';
import { attachmentVerbs } from './openstack-volume/attachments.ts';
import type { Clients } from './openstack-volume/clients.ts';
import { groupVerbs } from './openstack-volume/groups.ts';
import { metricVerbs } from './openstack-volume/metrics.ts';
import { ratingVerbs } from './openstack-volume/rating.ts';
import { secretVerbs } from './openstack-volume/secrets.ts';
import { serviceVerbs } from './openstack-volume/services.ts';
import { snapshotVerbs } from './openstack-volume/snapshots.ts';
import { typeVerbs } from './openstack-volume/types.ts';
import { volumeVerbs } from './openstack-volume/volumes.ts';

// Simulated servers are enough for attachments.
const settings = [
  'image: { guest: false }',
  'compute: { hypervisor: fake }',
  'network: { backend: none }',
  'cloud: { workers: 1 }',
  'volume: { volumesPerProject: 20 }',
  // Polling is off, so lists show only the tests' own data.
  'metering: { sweepSeconds: 0 }',
  'alarm: { actionHosts: 127.0.0.1, delayMs: 0 }',
].join('\n');
// With newer microversions this client refuses to create snapshots without --force.
const version = '3.65';

let clients: Clients | undefined;
const of = (): Clients => {
  if (clients === undefined) throw new Error('the cloud has not started');
  return clients;
};
beforeAll(async () => {
  const cloud = await TestCloud.start('openstack-volume', settings);
  const admin = new OpenStackClient(cloud, { version });
  await admin.ok('project create other');
  await admin.ok('user create ann --password secret --project other');
  await admin.ok('role add member --user ann --project other');
  const as = { username: 'ann', password: 'secret', project: 'other' };
  clients = {
    cloud,
    admin,
    member: new OpenStackClient(cloud, { version, as, calls: admin.calls }),
  };
});
afterAll(async () => {
  clients?.admin.close();
  clients?.member.close();
  await clients?.cloud.remove();
});

describe('openstack', () => {
  volumeVerbs(of);
  snapshotVerbs(of);
  typeVerbs(of);
  groupVerbs(of);
  attachmentVerbs(of);
  serviceVerbs(of);
  secretVerbs(of);
  metricVerbs(of);
  ratingVerbs(of);
  alarmVerbs(of);

  it('has no untested command or option', async () => {
    const { admin } = of();
    expect(await admin.uncalled('openstack.volume.v3')).toEqual([]);
    expect(await admin.uncalled('openstack.key_manager.v1')).toEqual([]);
    expect(await admin.uncalled('openstack.alarming.v2')).toEqual([]);
    const metrics = await admin.uncalled('openstack.metric.v1');
    // The benchmark commands only generate load with requests that are tested elsewhere.
    expect(metrics.filter((name) => !name.startsWith('metric benchmark'))).toEqual([]);
  });
});

it('every method of openstacksdk’s block_storage.v3', async () => {
  const script = join(import.meta.dirname, 'openstack-volume/sdk.py');
  await runOk('/usr/bin/python3', [script], { env: environmentOf(of().cloud) });
});
