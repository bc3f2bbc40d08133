/** The dashboard's tasks end whole, ask before they destroy, and show what is stored. */
// @covers dashboard/pages/servers dashboard/pages/admin dashboard/pages/costs
// @needs root networks images chromium

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { checkPage } from '../../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { TestCloud } from '../../support/cloud.ts';
import { ProjectClient } from '../../support/project-client.ts';
import { endDisabledUser, labelNewBucket } from './dashboard/truths.ts';

const settings = `image: { guest: false }
compute: { hypervisor: fake }
`;
const servers = '/compute/v2.1/servers';
const password = 'a member of the shop';

let cloud: TestCloud;
let client: ProjectClient;
let person: DashboardUser;

beforeAll(async () => {
  cloud = await TestCloud.start('dashboard-outcomes', settings);
  client = new ProjectClient(cloud);
  await client.uploadImage('plain', Buffer.alloc(1024 * 1024));
  person = await DashboardUser.before(cloud);
  await person.logIn();
});
afterAll(async () => {
  await person?.close();
  await cloud?.remove();
});
afterEach(async () => {
  await person.page.unrouteAll();
  await person.show('');
  // The browser logs every refusal, and these tests provoke them.
  expect(person.faults.splice(0).filter((one) => !/^Failed to load/.test(one))).toEqual([]);
});

const list = async (path: string): Promise<Record<string, unknown>[]> =>
  Object.values(await client.call('GET', path)).find(Array.isArray) ?? [];
const idOf = async (path: string, name: string) =>
  String((await list(path)).find((one) => one.name === name)?.id);
const sees = (text: string | RegExp) => person.page.getByText(text).first().waitFor();
const radio = (name: string | RegExp) => person.page.getByRole('radio', { name });
/** Without the characters that isolate names. */
const plain = (text: string) => text.replace(/[\u2066-\u2069]/g, '');
const asks = (text: string | RegExp) =>
  until(async () =>
    expect(plain(await person.page.getByRole('dialog').last().innerText())).toMatch(text),
  );
const open = async (name: string) => person.show(`servers/${await idOf(servers, name)}`);
const isIdle = (name: string, status = 'ACTIVE') =>
  until(async () =>
    expect(await list(`${servers}/detail?name=${name}`)).toMatchObject([
      { status, 'OS-EXT-STS:task_state': null },
    ]),
  );

test('a server whose answer was lost is created once, and gets its address after a reload', async () => {
  const { page } = person;
  await person.show('servers?new');
  await radio('None').check();
  await page.route('**/v2.1/servers', (route) => route.fetch().then(() => route.abort()));
  await page.route('**/v2.0/floatingips', (route) => route.abort());
  await person.submit({ Name: 'db' }, 'unreachable');
  await page.unroute('**/v2.1/servers');
  await person.submit();
  await isIdle('db');
  expect(await list('/network/v2.0/floatingips')).toEqual([]);
  await page.goto('about:blank');
  await page.unrouteAll();
  await page.goto(`${person.home}servers`);
  await person
    .row('db')
    .getByText(/^172\./)
    .waitFor();
  await until(async () => expect(await list(`${servers}/detail`)).toMatchObject([{ tags: [] }]));
});

test('closing a port names the servers, and Allow SSH then opens it only for the new one', async () => {
  await open('db');
  await person.button('Close tcp 22').click();
  await asks('Servers (1): db');
  await person.submit();
  await sees('No security group of this server opens port 22');
  await person.button(/^Release 172/).click();
  await asks('Servers (1): db');
  await person.button('Cancel').click();
  await person.button('Create snapshot').click();
  await person.button('Revert to snapshot').waitFor();

  await person.show('servers?new');
  expect([await radio(/^db /).isChecked(), await radio('plain').isChecked()]).toEqual([
    false,
    true,
  ]);
  await radio('None').check();
  await person.submit({ Name: 'web' });
  await isIdle('web');
  await open('web');
  await person.button('Close tcp 22').waitFor();
  await open('db');
  await sees('No security group of this server opens port 22');
});

test('a server whose answer was lost is not created again after it has got its address', async () => {
  const { page } = person;
  await person.show('servers?new');
  await page.route('**/v2.1/servers', (route) => route.fetch().then(() => route.abort()));
  await person.submit({ Name: 'once' }, 'unreachable');
  const path = `${servers}/detail?name=once`;
  await until(async () => expect(await list(path)).toMatchObject([{ tags: [] }]));
  await page.unrouteAll();
  await person.submit();
  expect(await list(path)).toHaveLength(1);
});

test('a resize offers flavors that fit, and its revert asks and restores the disk', async () => {
  await client.call('POST', '/compute/v2.1/flavors', {
    flavor: { name: 'diskless', ram: 64, vcpus: 1, disk: 0 },
  });
  await open('db');
  await person.button('Resize').click();
  await until(async () => expect(await radio('m1.small').isChecked()).toBe(true));
  expect(await radio('diskless').count()).toBe(0);
  await person.submit();
  await isIdle('db', 'VERIFY_RESIZE');
  await person.button('Revert resize').click();
  await asks('is discarded');
  await person.submit();
  await isIdle('db');
  await person.button('Create snapshot').click();
  await person.button('Revert to snapshot').nth(1).waitFor();
  await person.button('Revert to snapshot').first().click();
  await person.submit();
  await person.button('Undo revert').waitFor();
  await isIdle('db');
  const point = person.page.getByRole('listitem').filter({ hasText: 'Before the revert' });
  await point.getByRole('button', { name: 'Delete' }).click();
  await person.submit();
  await point.waitFor({ state: 'detached' });
  const images = await list('/image/v2/images');
  expect(Math.max(...images.map((one) => Number(one.virtual_size)))).toBe(2 ** 30);
});

test('an empty image is refused at the upload, and one from the API at the boot', async () => {
  await person.show('images');
  await person.upload({ name: 'void.img', mimeType: 'text/plain', buffer: Buffer.alloc(0) });
  await sees('The file is empty');
  await person.button('Cancel all').click();
  const imageRef = await client.uploadImage('hollow', Buffer.alloc(0));
  const server = { name: 'never', imageRef, flavorRef: '1', networks: 'none' };
  await expect(client.call('POST', servers, { server })).rejects.toThrow(/400 .*is empty/);
  expect(await list('/image/v2/images?name=void')).toEqual([]);
});

test('an image is private until it has a member, and its deletion names its servers', async () => {
  await person.show('images');
  await person.row('plain').getByText('Private', { exact: true }).waitFor();
  await person.button('Delete plain').click();
  await asks(/can no longer be rescued.*Servers \(\d\): .*web/s);
  await checkPage(person, 'image-in-use');
  await person.button('Cancel').click();
  const member = await idOf('/identity/v3/projects', 'service');
  await client.call('POST', `/image/v2/images/${await idOf('/image/v2/images', 'plain')}/members`, {
    member,
  });
  await person.page.reload();
  await person.row('plain').getByText('Shared', { exact: true }).waitFor();
});

test('a bucket is private until it has a link or a public object', () =>
  labelNewBucket(person, cloud));

test("a disabled user's page hides its data, and the audit log finds a deleted user", () =>
  endDisabledUser(person, cloud));

test('a message without words of the page is quoted whole, so that its command works', async () => {
  const id = await idOf(servers, 'web');
  const message = `Stop it with: openstack server stop ${id}`;
  await open('web');
  await person.page.route('**/action', (route) =>
    route.request().postData()?.includes('createImage')
      ? route.fulfill({ status: 409, json: { conflictingRequest: { message } } })
      : route.continue(),
  );
  await person.button('Create snapshot').click();
  const toast = person.page.locator('.toast', { hasText: 'was refused' });
  expect(await toast.textContent()).toContain(`“${message}”`);
  await toast.getByRole('button').click();
});

test('a volume that the server refuses does not remain, and the error has no ID', async () => {
  const id = await idOf(servers, 'web');
  await open('web');
  const message = `Instance ${id} is locked`;
  const headers = { 'X-Pileus-Error': 'code=locked' };
  await person.page.route('**/os-volume_attachments', (route) =>
    route.request().method() === 'POST'
      ? route.fulfill({ status: 409, headers, json: { conflictingRequest: { message } } })
      : route.continue(),
  );
  await person.button('Add volume').click();
  await sees(/^The server is locked\./);
  await until(async () => expect(await list('/volume/v3/volumes')).toEqual([]));
});

test('a deleted server says how long it can be restored, and is restored on its page', async () => {
  const id = await idOf(servers, 'web');
  await client.call('POST', `${servers}/${id}/action`, { 'os-stop': null });
  await isIdle('web', 'SHUTOFF');
  await client.call('DELETE', `${servers}/${id}?restorable=true`);
  await person.show(`servers/${id}`);
  await sees(/It can be restored until \w+ \d/);
  expect(await person.page.locator('main form').count()).toBe(0);
  await person.button('Restore').click();
  await person.button('Start').click();
  await person.button('Shut down').waitFor();
});

test('a port is opened for one server alone, and Allow SSH opens no other', async () => {
  const portsOf = async (name: string) => {
    await open(name);
    await person.button('Close tcp 22').waitFor();
    return await person.page.getByRole('button', { name: /^Close tcp/ }).count();
  };
  const create = async (Name: string) => {
    await person.show('servers?new');
    await radio('None').check();
    await person.submit({ Name });
    await isIdle(Name);
  };
  await create('shop');
  await create('twin');
  await open('shop');
  for (const port of ['443', '80']) {
    await person.field('Port').fill(port);
    await person.button('Open port').click();
    await person.button(`Close tcp ${port}`).waitFor();
  }
  expect([await portsOf('shop'), await portsOf('twin')]).toEqual([3, 1]);
  const ofShop = await list(`${servers}/${await idOf(servers, 'shop')}/os-security-groups`);
  expect(ofShop).toHaveLength(3);
  for (const { id } of ofShop.filter(({ name }) => name !== 'default')) {
    const rules = await list(`/network/v2.0/security-group-rules?security_group_id=${id}`);
    expect(new Set(rules.map(({ direction }) => direction))).toEqual(new Set(['ingress']));
  }
  const groups = await list(`${servers}/${await idOf(servers, 'twin')}/os-security-groups`);
  const security_group_id = groups.find(({ name }) => name !== 'default')?.id;
  const range = { port_range_min: 443, port_range_max: 443 };
  await client.call('POST', '/network/v2.0/security-group-rules', {
    security_group_rule: { security_group_id, direction: 'ingress', protocol: 'tcp', ...range },
  });
  await create('third');
  expect(await portsOf('third')).toBe(1);
  for (const name of ['shop', 'twin', 'third'])
    await client.call('POST', `${servers}/${await idOf(servers, name)}/action`, {
      forceDelete: null,
    });
});

test('quotas are checked before one is saved, and sizes come back as typed', async () => {
  await person.show('projects?new');
  await person.submit({ Name: ' ' }, /^Enter a value that is not blank\.$/);
  await person.submit({ Name: 'shop' });
  const path = `/compute/v2.1/os-quota-sets/${await idOf('/identity/v3/projects', 'shop')}`;
  const before = await client.call('GET', path);
  await person.button('Quotas shop').click();
  await person.submit({ Servers: '7', 'Volume storage': '2.5' }, 'Enter a whole number of GiB');
  expect(await client.call('GET', path)).toEqual(before);
  await person.page.route('**/volume/v3/*/os-quota-sets/*', (route) => route.abort());
  const fields = { 'Volume storage': '2 TiB', 'Object storage': '1.2345' };
  await person.submit(fields, 'Done: Servers. Not done: Volumes, Object storage.');
  await person.page.unrouteAll();
  await person.submit();
  await person.button('Quotas shop').click();
  for (const [label, text] of Object.entries({ ...fields, 'Object storage': '1.2345 GiB' }))
    expect(await person.field(label).inputValue()).toBe(text);
  await person.show('audit');
  await person.page
    .getByRole('row', { name: /update quota set shop.*servers: 7/ })
    .first()
    .waitFor();
  for (const name of [/shop.*object storage: 1.2345 GiB/, /shop.*volume storage: 2 TiB/])
    await person.page.getByRole('row', { name }).waitFor();
  expect(await person.page.getByRole('row', { name: /identity:|AUTH_/ }).allInnerTexts()).toEqual(
    [],
  );
});

test('scheduled prices are corrected and withdrawn, and amounts keep their currency', async () => {
  await person.show('costs?new');
  await person.submit({ vCPUs: '500' });
  const inForce = person.page.getByRole('row', { name: 'In force' });
  await inForce.getByRole('button', { name: /^Correct prices/ }).click();
  await person.submit({ vCPUs: '1000' });
  expect(JSON.stringify(await list('/rating/v1/price_books'))).toMatch(/"price":"?1000\b/);
  await person.show('costs?new');
  await person.submit({ Currency: 'USD', 'Tax in percent': '190' });
  const scheduled = person.page.getByRole('row', { name: 'Scheduled' });
  await scheduled.getByRole('button', { name: /^Correct prices/ }).click();
  await person.submit({ 'Tax in percent': '19' });
  await scheduled.getByRole('cell', { name: '19', exact: true }).waitFor();
  // For the page, the second price book is in force.
  await person.page.route('**/v1/price_books', async (route) => {
    const text = await (await route.fetch()).text();
    await route.fulfill({
      contentType: 'application/json',
      body: text.replace(/"valid_from":"\d{4}/g, '"valid_from":"2020'),
    });
  });
  await person.page.reload();
  await sees('Past');
  await person.page.getByRole('cell', { name: /^€/ }).first().waitFor();
  expect(await person.page.getByRole('cell', { name: /^\$/ }).count()).toBe(0);
  await person.page.unrouteAll();
  await person.page.reload();
  await scheduled.getByRole('button', { name: /^Withdraw prices/ }).click();
  await person.submit();
  await scheduled.waitFor({ state: 'detached' });
  expect(await list('/rating/v1/price_books')).toHaveLength(1);
});

test('a budget counts the projects whose costs are shown', async () => {
  for (const [path, Name, scope] of [
    ['costs', 'cloud', 'All projects'],
    ['costs?own', 'own', 'admin'],
  ] as const) {
    await person.show(path);
    await person.button('Create budget').click();
    await asks(scope);
    await checkPage(person, `budget-${Name}`);
    await person.submit({ Name, 'Monthly amount': '10' });
    await person.row(Name).getByText(scope).waitFor();
  }
  expect(await list('/rating/v1/budgets')).toMatchObject([
    { all_projects: true },
    { all_projects: false },
  ]);
});

test('removing a role and deleting a project ask, and its invoices keep its name', async () => {
  const project = await idOf('/identity/v3/projects', 'shop');
  await cloud.pileus(['bucket', 'create', 'orders', '--project', 'shop']);
  await cloud.pileus(['volume', 'create', 'stock', '--size', '1GiB', '--project', 'shop']);
  await client.call('POST', '/rating/v1/invoices', { project_id: project, month: '2025-01' });
  await person.show('projects');
  await person.button('Members shop').click();
  await person.field('User').selectOption({ label: 'admin' });
  await person.button('Add').click();
  await person.button('Remove admin').click();
  await asks('This is your own role');
  await person.submit();
  await person.button('Close').click();
  await person.button('Delete shop').click();
  await asks(/Buckets \(1\): orders\s+Volumes \(1\): stock/);
  await person.submit();
  await person.show('costs');
  await person.page.getByRole('row', { name: /shop \(deleted\) January 2025/ }).waitFor();
  const url = `${person.home}api/rating/v1/invoices/draft/2025-01?project_id=${project}&format=html`;
  const bill = await person.page.request.get(url, { headers: await person.sessionHeaders() });
  expect(await bill.text()).toMatch(/>shop</);
  await person.button('Bill admin').click();
  const [draft] = await Promise.all([
    person.page.waitForEvent('download'),
    person.button('CSV').click(),
  ]);
  expect(draft.suggestedFilename()).toMatch(/^draft-admin-\d{4}-\d\d\.csv$/);
});

test('one action adds a device and one removes it, and the audit log names it', async () => {
  const states = async () =>
    (await list('/control/v1/cloud/devices')).map(({ weight }) => Number(weight) > 0);
  const isSettled = () =>
    until(
      async () =>
        expect(await client.call('GET', '/control/v1/cloud/ring')).toMatchObject({
          ring: { state: 'done' },
        }),
      { timeoutMs: 300_000 },
    );
  const before = await states();
  await person.show('machines?device');
  await person.submit();
  await asks('The device was added');
  await person.button('Close').click();
  await isSettled();
  expect(await states()).toEqual([...before, true]);
  const name = `d${before.length + 1}`;
  await person.button(`Remove ${name}`).click();
  await asks(`Remove ${name}`);
  await person.submit();
  await until(async () => expect(await states()).toEqual(before), { timeoutMs: 300_000 });
  await person.show('audit');
  await person.page.getByRole('row', { name: `remove: ${name}` }).waitFor();
}, 900_000);

test('a member sees that a server is locked, and cannot choose a short password', async () => {
  const id = await idOf(servers, 'db');
  await client.call('POST', `${servers}/${id}/action`, { lock: null });
  const project = await idOf('/identity/v3/projects', 'admin');
  await client.call('POST', '/identity/v3/users', { user: { name: 'mia', password } });
  const [user, role] = [
    await idOf('/identity/v3/users', 'mia'),
    await idOf('/identity/v3/roles', 'member'),
  ];
  await client.call('PUT', `/identity/v3/projects/${project}/users/${user}/roles/${role}`);
  await person.logOut();
  expect(await person.page.getByText('openrc').count()).toBe(1);
  await person.logIn('mia', password);
  await person.show(`servers/${id}`);
  await sees('This server is locked');
  expect(await person.button('Add volume').isDisabled()).toBe(true);
  await person.show('account');
  await person.field('Current password').fill(password);
  for (const label of ['New password', 'Confirm password']) await person.field(label).fill('a');
  await person.button('Change password').click();
  await person.page.getByRole('alert').getByText('Use at least 8 characters').waitFor();
});
