/**
 * Every compute command of the installed `openstack` client. An untested command fails the last
 * test. The servers are simulated; openstack-server.test.ts uses real ones.
 */
// @covers compute-hooks
// @needs root networks images python3-openstackclient python3-heatclient python3-osc-placement

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestCloud } from '../../support/cloud.ts';
import { OpenStackClient } from '../../support/openstack-client.ts';
import type { Clients } from './openstack-server-verbs/clients.ts';
import { hostVerbs } from './openstack-server-verbs/hosts.ts';
import { kindVerbs } from './openstack-server-verbs/kinds.ts';
import { moveVerbs } from './openstack-server-verbs/moves.ts';
import { olderCalls } from './openstack-server-verbs/older.ts';
import { partVerbs } from './openstack-server-verbs/parts.ts';
import { placementVerbs } from './openstack-server-verbs/placement.ts';
import { quotaVerbs } from './openstack-server-verbs/quotas.ts';
import { serverVerbs } from './openstack-server-verbs/servers.ts';
import { stackVerbs } from './openstack-server-verbs/stacks.ts';

const settings = [
  'image: { guest: false }',
  // Soft deletion, so that `server restore` can be tested.
  'compute: { hypervisor: fake, hosts: 2, reclaimAfterMs: 3600000 }',
].join('\n');

let clients: Clients | undefined;
const of = (): Clients => {
  if (clients === undefined) throw new Error('the cloud has not started');
  return clients;
};
beforeAll(async () => {
  const cloud = await TestCloud.start('openstack-server-verbs', settings);
  const more = ['--os-placement-api-version', '1.39'];
  const admin = new OpenStackClient(cloud, { version: '3.65', more });
  const older = new OpenStackClient(cloud, {
    version: '3.65',
    more: ['--os-compute-api-version', '2.42'],
    calls: admin.calls,
  });
  clients = { cloud, admin, older };
  const blank = join(cloud.data, '..', 'blank.raw');
  fs.writeFileSync(blank, Buffer.alloc(1024 * 1024));
  await admin.ok(`image create blank --disk-format raw --file ${blank}`);
  await admin.ok('flavor create small --ram 64 --vcpus 1 --disk 1');
  await admin.ok('flavor create more --ram 128 --vcpus 1 --disk 2');
  await admin.ok('network create red');
  await admin.ok('subnet create red --network red --subnet-range 10.9.0.0/24');
  await admin.ok('router create out --external-gateway public');
  await admin.ok('router add subnet out red');
  await admin.ok('server create uno --image blank --flavor small --network red');
  await admin.until('server show uno', { status: 'ACTIVE' });
});
afterAll(async () => {
  clients?.admin.close();
  clients?.older.close();
  await clients?.cloud.remove();
});

describe('openstack', () => {
  serverVerbs(of);
  moveVerbs(of);
  partVerbs(of);
  olderCalls(of);
  kindVerbs(of);
  hostVerbs(of);
  quotaVerbs(of);
  placementVerbs(of);
  stackVerbs(of);

  it('has no untested command', async () => {
    const { admin } = of();
    const groups = ['openstack.compute.v2', 'openstack.placement.v1', 'openstack.common'];
    const left: string[] = [];
    for (const group of groups) left.push(...(await admin.uncalled(group)));
    // It only runs ssh, which openstack-server.test.ts tests with a real guest.
    expect(left.filter((verb) => !verb.includes(' -'))).toEqual(['server ssh']);
  });
});
