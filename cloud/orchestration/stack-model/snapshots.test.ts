/** Snapshots of a stack, and restoring one. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { type StackCloud, startStackCloud } from '../testing/cloud.ts';

let cloud: StackCloud;
beforeAll(async () => {
  cloud = await startStackCloud();
});
afterAll(() => cloud.close());

const head = 'heat_template_version: 2021-04-16\n';

test("restoring a snapshot restores the data of the stack's servers and volumes", async () => {
  const template = (name: string) =>
    `${head}resources:\n  net: {type: OS::Neutron::Net, properties: {name: ${name}}}\n  disk: {type: OS::Cinder::Volume, properties: {size: 1}}\n  server: {type: OS::Nova::Server, properties: {flavor: small, image: blank, networks: [{network: {get_resource: net}}]}}\n`;
  const created = await cloud.call('member', 'POST', '/stacks', {
    stack_name: 'kept',
    template: template('before'),
  });
  await cloud.settled('kept');
  const path = new URL(created.location ?? '').pathname;
  const taken = await cloud.call('member', 'POST', `${path}/snapshots`, { name: 'first' });
  expect(taken.body).toMatchObject({ name: 'first', status: 'IN_PROGRESS' });
  expect((await cloud.settled('kept')).stack_status).toBe('SNAPSHOT_COMPLETE');
  const { id } = taken.body;
  const { snapshot } = (await cloud.call('member', 'GET', `${path}/snapshots/${id}`)).body;
  expect(snapshot.status).toBe('COMPLETE');
  const { server, disk } = snapshot.data.resources;
  const image = server.resource_data.image_id;
  expect(disk.resource_data.backup_id).toMatch(/^backup-/);
  await cloud.call('member', 'PUT', path, { template: template('after') });
  await cloud.settled('kept');
  expect((await cloud.call('member', 'POST', `${path}/snapshots/${id}/restore`)).status).toBe(202);
  expect((await cloud.settled('kept')).stack_status).toBe('RESTORE_COMPLETE');
  const now = (await cloud.call('member', 'GET', `${path}/resources`)).body.resources;
  const physical = (name: string): string =>
    now.find((one: { resource_name: string }) => one.resource_name === name).physical_resource_id;
  const { resources } = cloud.services;
  expect(resources.get(`/v2.0/networks/${physical('net')}`)?.name).toBe('before');
  expect(resources.get(`/servers/${server.resource_id}`)?.imageRef).toBe(image);
  expect(resources.get(`/volumes/${physical('disk')}`)?.backup_id).toBe(
    disk.resource_data.backup_id,
  );
  expect(cloud.services.retired).toEqual([`/volumes/${disk.resource_id}`]);
  // The server now has the snapshot's image, and an unchanged template does not rebuild it.
  await cloud.call('member', 'PATCH', path, {});
  await cloud.settled('kept');
  expect(resources.get(`/servers/${server.resource_id}`)?.imageRef).toBe(image);
  await cloud.call('member', 'POST', `${path}/snapshots`);
  await cloud.settled('kept');
  expect((await cloud.call('member', 'DELETE', `${path}/snapshots/${id}`)).status).toBe(204);
  expect(resources.has(`/v2/images/${image}`)).toBe(false);
  const last = template('after').replace('{size: 1}}', '{size: 1}, deletion_policy: Snapshot}');
  await cloud.call('member', 'PUT', path, { template: last });
  await cloud.settled('kept');
  await cloud.call('member', 'DELETE', path);
  await until(async () =>
    expect((await cloud.call('member', 'GET', '/stacks/kept')).status).toBe(404),
  );
  const left = [...resources.keys()].filter((one) =>
    /^\/(v2\/images|backups|volumes)\/.*-\d+$/.test(one),
  );
  // The disk that the restore erased stays restorable. The deletion policy made the backup.
  expect(left.map((one) => [one.split('-')[0], resources.get(one)?.name])).toEqual([
    ['/v2/images/image', expect.stringMatching(/^kept-server-.*-before-rebuild$/)],
    ['/backups/backup', expect.stringMatching(/^kept-disk-/)],
  ]);
});
