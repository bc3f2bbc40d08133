/** The dashboard's full forms for networks, servers and users, checked against the APIs. */
// @covers dashboard/pages/networks dashboard/pages/servers dashboard/pages/admin
// @needs root networks images chromium

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { checkPage } from '../../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { fill } from '../../conformance/dashboard/population.ts';
import { TestCloud } from '../../support/cloud.ts';
import { ProjectClient } from '../../support/project-client.ts';

const settings = `image: { guest: false }
compute: { hypervisor: fake, instancesPerProject: -1, coresPerProject: -1 }
`;

let cloud: TestCloud;
let client: ProjectClient;
let person: DashboardUser;

beforeAll(async () => {
  cloud = await TestCloud.start('dashboard-compute', settings);
  client = new ProjectClient(cloud);
  await fill(cloud, client);
  person = await DashboardUser.before(cloud);
  await person.logIn();
});

afterAll(async () => {
  await person?.close();
  await cloud?.remove();
});
afterEach(async () => {
  await person.show('');
  expect(person.faults.splice(0)).toEqual([]);
});

const list = async (path: string): Promise<Record<string, unknown>[]> =>
  Object.values(await client.call('GET', path)).find(Array.isArray) ?? [];

const sees = (text: string | RegExp) => person.page.getByText(text).first().waitFor();
const choose = (name: string | RegExp) => person.page.getByRole('radio', { name }).check();

test('a network gets the chosen CIDR and DNS servers; those of other projects are not listed', async () => {
  const [other] = await list('/identity/v3/projects?name=service');
  await client.call('POST', '/network/v2.0/networks', {
    network: { name: 'foreign', project_id: other?.id },
  });
  await person.show('networks?new');
  await person.submit({ Name: 'office', CIDR: '192.168.7.0/24', 'DNS servers': '192.168.7.53' });
  await person.link('office').waitFor();
  expect(await person.link('foreign').count()).toBe(0);
  await person.link('office').click();
  expect(await person.page.getByRole('row', { name: '192.168.7.53' }).textContent()).toContain(
    '192.168.7.0/24',
  );
  expect(await person.accessibilityViolations()).toEqual([]);
});

test('a security group allows SSH from one range', async () => {
  await person.show('security-groups?new');
  await person.submit({ Name: 'ssh' });
  await person.link('ssh').click();
  await person.link('Add rule').click();
  await person.submit({ 'Port range': 'ssh', CIDR: '203.0.113.0/24' }, 'Enter a port');
  await person.submit({ 'Port range': '22' });
  expect(
    await list('/network/v2.0/security-group-rules?remote_ip_prefix=203.0.113.0/24'),
  ).toMatchObject([
    { direction: 'ingress', protocol: 'tcp', port_range_min: 22, port_range_max: 22 },
  ]);
  expect(await person.accessibilityViolations()).toEqual([]);
});

test('the full server form sets count, group, boot volume, user data and a generated key', async () => {
  await person.show('servers?new');
  await choose('office');
  await choose('Generate');
  await person.page.getByText('Advanced options').click();
  await person.field('Security group').selectOption({ label: 'ssh' });
  const [key] = await Promise.all([
    person.page.waitForEvent('download'),
    person.submit({ Name: 'web', Count: '2', 'Boot volume': '1', 'User data': '# größe' }),
  ]);
  expect(readFileSync(await key.path(), 'utf8')).toContain('PRIVATE KEY');
  for (const name of ['web-1', 'web-2'])
    await person.row(name).getByText('Active', { exact: true }).waitFor();
  expect(await list('/compute/v2.1/servers/detail?name=web-1')).toMatchObject([
    {
      image: '',
      key_name: 'web-key',
      security_groups: [{ name: 'ssh' }],
      'OS-EXT-SRV-ATTR:user_data': Buffer.from('# größe').toString('base64'),
    },
  ]);
  await person.rowAction('web-2', 'Rename');
  await person.submit({ Name: 'db' });
  await person.link('db').click();
  await person.button('Edit').click();
  await person.field('default').check();
  // Another user adds a group while the form is open.
  await client.call('POST', '/network/v2.0/security-groups', { security_group: { name: 'late' } });
  const [db] = await list('/compute/v2.1/servers?name=db');
  await client.call('POST', `/compute/v2.1/servers/${db?.id}/action`, {
    addSecurityGroup: { name: 'late' },
  });
  await person.submit();
  for (const name of ['ssh', 'default', 'late']) await person.link(name).waitFor();
});

test('the volume and the floating IP of a deleted server can be used again', async () => {
  await person.show('floating-ips?new');
  await person.submit();
  await person.button(/^Associate 172/).click();
  await person.field('Server').selectOption({ label: 'db (office)' });
  await person.submit();
  await person.show('volumes');
  await person.rowAction('ledger', 'Attach');
  await person.field('Server').selectOption({ label: 'db' });
  await person.submit();
  await person.row('ledger').getByText('In use').waitFor();
  await person.rowAction('ledger', 'Detach');
  await sees(/The server .db. is running and loses this disk/);
  await checkPage(person, 'detach');
  await person.button('Cancel').click();
  await person.show('servers');
  await person.button('Delete db').click();
  await person.skipUndo();
  await person.show('volumes');
  await sees('db (deleted)');
  await person.rowAction('ledger', 'Detach');
  await person.submit();
  await person.row('ledger').getByText('Available').waitFor();
  await person.show('floating-ips');
  await sees('Unassociated');
  await person.show('servers');
  await person.link('web-1').click();
  await person.button('Associate floating IP').click();
  await person.button(/^Release 172/).click();
  await person.submit();
  expect(await list('/network/v2.0/floatingips')).toEqual([]);
});

test('refusals are in the words of the page, at their fields', async () => {
  const refuses = async (fields: Record<string, string>, label: string, text: RegExp) => {
    await person.submit(fields, text);
    expect(await person.field(label).getAttribute('aria-invalid')).toBe('true');
  };
  await person.show('networks?new');
  await refuses({ Name: 'tiny', CIDR: '10.9.0.0/31' }, 'CIDR', /^This address range is too small/);
  const CIDR = String(
    (await list('/network/v2.0/subnets')).find(({ cidr }) => String(cidr).startsWith('172.'))?.cidr,
  );
  await refuses({ CIDR }, 'CIDR', RegExp(`^The range ${CIDR} overlaps ${CIDR}, to`));
  await checkPage(person, 'network-refused');
  await person.show('security-groups');
  await person.link('ssh').click();
  await person.link('Add rule').click();
  await refuses(
    { 'Port range': '90-80', CIDR: '10.0.0.0/8' },
    'Port range',
    /^The first port is higher/,
  );
  await person.show('projects?new');
  await refuses({ Name: 'admin' }, 'Name', /^This name is already in use/);
  expect(person.faults.splice(0).filter((one) => !/^Failed to load/.test(one))).toEqual([]);
});

test('a server whose boot volume has snapshots is reverted, and keeps them', async () => {
  const [server] = await list('/compute/v2.1/servers/detail?name=web-1');
  const [attached] = await list(`/compute/v2.1/servers/${server?.id}/os-volume_attachments`);
  const id = String(attached?.volumeId);
  const isDone = (button: string) =>
    until(async () => {
      // The page may show a new row before it learns that the server is busy.
      expect(await list('/compute/v2.1/servers/detail?name=web-1')).toMatchObject([
        { status: 'ACTIVE', 'OS-EXT-STS:task_state': null },
      ]);
      expect(await person.button(button).first().isEnabled()).toBe(true);
    });
  await client.call('PUT', `/volume/v3/volumes/${id}/snapshot-schedule`, {
    schedule: { keep: 'hourly=2' },
  });
  const snapshots = () => list(`/volume/v3/snapshots/detail?volume_id=${id}`);
  await until(async () => expect(await snapshots()).toMatchObject([{ status: 'available' }]));
  await person.show(`volumes/${id}`);
  await person.button('Extend').waitFor();
  expect(await person.button('Detach').count()).toBe(0);
  await person.show(`servers/${server?.id}`);
  await person.button('Create snapshot').click();
  for (const [at, button] of ['Revert to snapshot', 'Undo revert'].entries()) {
    await isDone(button);
    await person.button(button).click();
    await person.submit();
    await person.button('Undo revert').nth(at).waitFor();
    await isDone('Undo revert');
  }
  expect(await list(`/control/v1/operations?resource_id=${id}`)).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ workflow: 'volume.revert', state: 'succeeded' }),
    ]),
  );
  expect(await snapshots()).toContainEqual(expect.objectContaining({ status: 'available' }));
});

test("editing a firewall's ports keeps those that another user has added", async () => {
  const path = '/network/v2.0/fwaas/firewall_groups';
  const [network] = await list('/network/v2.0/networks?name=office');
  for (const name of ['mine', 'theirs'])
    await client.call('POST', '/network/v2.0/ports', { port: { name, network_id: network?.id } });
  const idOf = async (name: string) => (await list(`/network/v2.0/ports?name=${name}`))[0]?.id;
  await person.show('firewalls?new');
  await person.submit({ Name: 'edge' });
  await person.button('Edit ports edge').click();
  await person.page.getByLabel(/^mine /).check();
  await checkPage(person, 'firewall-ports');
  const [firewall] = await list(`${path}?name=edge`);
  const firewall_group = { ports: [await idOf('theirs')] };
  await client.call('PUT', `${path}/${firewall?.id}`, { firewall_group });
  await person.submit();
  expect(await list(`${path}?name=edge`)).toMatchObject([
    { ports: expect.arrayContaining([await idOf('mine'), await idOf('theirs')]) },
  ]);
});

test('a refused volume size is explained at its field', async () => {
  await person.show('volumes?new');
  await person.submit({ Name: 'huge', Size: '5000' }, /quota of volume storage is [\d.,]+ [GT]iB/);
  expect(await person.field('Size').getAttribute('aria-invalid')).toBe('true');
  expect(person.faults.splice(0)).toEqual([expect.stringContaining('413')]);
});

test('a firing alarm names its server and appears on the home page', async () => {
  await person.show('alarms?new');
  await person.field('Server').selectOption({ label: 'small' });
  await person.submit();
  await person.row('High CPU on small').getByRole('link', { name: 'small' }).waitFor();
  // No evaluation changes the state of an event alarm back.
  await client.call('POST', '/alarming/v2/alarms', {
    name: 'outage',
    type: 'event',
    event_rule: { event_type: 'none' },
    state: 'alarm',
  });
  await person.row('outage').getByText('In alarm').waitFor();
  await person.show('');
  await sees('has been in alarm since');
  await person.show('overview');
  await person.row('outage').getByText('admin').waitFor();
});

test("the form for a server preselects neither another project's image nor its network", async () => {
  const [other] = await list('/identity/v3/projects?name=service');
  const image = {
    name: 'a-foreign',
    owner: other?.id,
    disk_format: 'raw',
    container_format: 'bare',
  };
  const { id } = await client.call('POST', '/image/v2/images', image);
  await client.call('PUT', `/image/v2/images/${id}/file`, Buffer.alloc(1024 * 1024));
  await until(async () => (await client.call('GET', `/image/v2/images/${id}`)).status === 'active');
  const network = { name: 'offered', project_id: other?.id, shared: true };
  await client.call('POST', '/network/v2.0/networks', { network });
  const [offered] = await list('/network/v2.0/networks?name=offered');
  const subnet = { network_id: offered?.id, cidr: '10.8.0.0/24', ip_version: 4 };
  await client.call('POST', '/network/v2.0/subnets', { subnet });
  await person.show('servers?new');
  for (const name of [image.name, network.name])
    expect.soft(await person.page.getByRole('radio', { name }).isChecked(), name).toBe(false);
  await client.call('DELETE', `/image/v2/images/${id}`);
  await client.call('DELETE', `/network/v2.0/networks/${offered?.id}`);
});

test('a new tenant gets a server with a login and a volume by four clicks and a name', async () => {
  const { page } = person;
  const create = async (kind: string, fields: object) => {
    await client.call('POST', `/identity/v3/${kind}s`, { [kind]: { name: 'tenant', ...fields } });
    return (await list(`/identity/v3/${kind}s?name=tenant`))[0]?.id;
  };
  const password = 'a tenant of few clicks';
  const project = await create('project', {});
  const user = await create('user', { password, default_project_id: project });
  const [role] = await list('/identity/v3/roles?name=member');
  await client.call('PUT', `/identity/v3/projects/${project}/users/${user}/roles/${role?.id}`);
  const disk = join(cloud.data, '..', 'public.raw');
  writeFileSync(disk, Buffer.alloc(1024 * 1024));
  await cloud.pileus(['image', 'create', disk, '--name', 'common', '--public']);
  await person.logOut();
  await person.logIn('tenant', password);

  const work = async () => {
    await person.click(person.link('Create server'));
    await person.fill(person.field('Name'), 'first');
    await Promise.all([
      page.waitForEvent('download'),
      person.click(person.button('Create server')),
    ]);
    await person.row('first').getByText('Active', { exact: true }).waitFor();
    await person.click(person.link('first'));
    await person.click(person.button('Add volume'));
  };
  expect(await person.effortOf(work, { byKeys: false })).toEqual({ clicks: 4, fields: 1 });
  await sees('/dev/vdb');
  await sees(/ssh -i \.\/first-key\.pem root@172\./);
  await sees('network.outsideAccess');
  await person.button('Close tcp 22').waitFor();
  const id = new URL(page.url()).pathname.split('/').at(-1);
  const locking = await page.request.post(`${person.home}api/compute/v2.1/servers/${id}/action`, {
    headers: await person.sessionHeaders(),
    data: { lock: null },
  });
  expect(locking.status()).toBe(202);
  await page.reload();
  await person.button('Unlock').waitFor();
  await checkPage(person, 'server-locked');
  await person.button('Unlock').click();
  await person.button('Unlock').waitFor({ state: 'detached' });
  await person.logOut();
  await person.logIn();
});

test('large: 500 servers are paged, sorted and filtered by the API', async () => {
  const [image] = await list('/image/v2/images');
  const flavor = (await list('/compute/v2.1/flavors')).find(({ name }) => name === 'small');
  await client.call('POST', '/compute/v2.1/servers', {
    server: {
      name: 'many',
      imageRef: image?.id,
      flavorRef: flavor?.id,
      networks: 'none',
      min_count: 500,
      max_count: 500,
    },
  });
  await until(async () =>
    expect(await list('/compute/v2.1/servers?status=BUILD&limit=1')).toEqual([]),
  );
  await person.show('servers?name=many');
  await person.button('Name').click();
  const names = new Set<string>();
  for (let page = 0; page < 5; page++) {
    if (page > 0) await person.button('Next page').click();
    await person.page.locator('.table[aria-busy=false]').waitFor();
    for (const name of await person.page.locator('tbody th').allInnerTexts()) names.add(name);
  }
  expect([names.size, await person.button('Next page').isEnabled()]).toEqual([500, false]);
});

test('a user gets a role, a quota and a reset password, and changes it', async () => {
  await person.show('projects?new');
  await person.submit({ Name: 'lab' });
  await person.button('Quotas lab').click();
  await person.submit({ 'Object storage': '5' });
  await person.show('users?new');
  await person.submit({ Name: 'mia' });
  await person.button('Close').click();
  await person.rowAction('mia', 'Reset password');
  await person.submit();
  const password = await person.page.locator('dialog code').textContent().then(String);
  await person.show('projects');
  await person.button('Members lab').click();
  await person.field('User').selectOption({ label: 'mia' });
  await person.field('Role').selectOption('manager');
  await person.button('Add').click();
  await person.row('mia').getByText('manager').waitFor();
  await person.button('Close').click();
  await person.logOut();
  await person.logIn('mia', password);
  await sees('0 B of 5 GiB');
  await person.show('account');
  for (const label of ['Current password', 'New password', 'Confirm password'])
    await person.field(label).fill('a new password');
  await person.button('Change password').click();
  await sees('current password is incorrect');
  await person.field('Current password').fill(password);
  await person.button('Change password').click();
  await person.field('User name').waitFor();
  await person.logIn('mia', 'a new password');
});
