/** The dashboard in a real browser. Simulated guests start at once and have a fake console. */
// @needs root networks images chromium python3-openstackclient

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFailed,
  type TestContext,
  test,
} from 'vitest';
import { until } from '#common/testing/until';
import { runOk, scratchFolder, TestCloud } from '../support/cloud.ts';
import { ProjectClient } from '../support/project-client.ts';
import { dropFolder, uploadMultipart, useVersions } from './dashboard/buckets.ts';
import { checkAllPages } from './dashboard/check-pages.ts';
import { DashboardUser } from './dashboard/dashboard-user.ts';
import { signOn } from './dashboard/provider.ts';
import { exerciseSecret, setPrices } from './dashboard/secrets.ts';
import { exerciseStack } from './dashboard/stacks.ts';
import { operatorTasks, type Task, userTasks } from './dashboard/tasks.ts';

const settings = `image: { guest: false }
compute: { hypervisor: fake, hosts: 2 }
cloud: { workers: 1 }
swift: { policies: default silver }
`;

let cloud: TestCloud;
let client: ProjectClient;
let person: DashboardUser;

beforeAll(async () => {
  cloud = await TestCloud.start('dashboard', settings);
  client = new ProjectClient(cloud);
  const disk = join(cloud.data, '..', 'disk.raw');
  writeFileSync(disk, Buffer.alloc(1024 * 1024));
  await cloud.pileus(['image', 'create', disk, '--name', 'empty']);
  // The smallest flavor is the default. Its disk has the image's size, so snapshots are fast.
  const flavor = { name: 's0', ram: 64, vcpus: 1, disk: 0 };
  await client.call('POST', '/compute/v2.1/flavors', { flavor });
  person = await DashboardUser.before(cloud);
  await person.holdUndo();
  await person.page.goto(person.home);
  await person.page.getByLabel('User name').waitFor();
  expect(await person.accessibilityViolations()).toEqual([]);
  await person.logIn();
});

afterAll(async () => {
  await person?.close();
  await cloud?.remove();
});
afterEach(() => expect(person.faults.splice(0)).toEqual([]));

/** Tasks depend on earlier ones, so after several failures the rest would only time out. */
const failuresMax = 3;
let failures = 0;
beforeEach(({ skip }) => skip(failures >= failuresMax, `${failures} tests failed before`));

const keepPicture = async ({ task }: TestContext) => {
  failures++;
  console.log(task.result?.errors?.[0]?.message);
  const path = join(scratchFolder('dashboard-failed'), 'page.png');
  await person.page.screenshot({ path, fullPage: true });
  console.log(`the page is in ${path}`);
  // Closes any dialog that was left open.
  await person.page.goto(person.home);
  await person.link('Home').waitFor();
};

/** Declares a test for each task, which must stay within its clicks and fields. */
function allOf(tasks: readonly Task[], way: 'mouse' | 'keys'): void {
  for (const task of tasks) {
    if (task.only !== undefined && task.only !== way) continue;
    test(`${task.name}: ${task.effort.clicks} clicks, ${task.effort.fields} fields`, async () => {
      onTestFailed(keepPicture);
      const work = () => task.run(person, way);
      expect(await person.effortOf(work, { byKeys: way === 'keys' })).toEqual(task.effort);
    });
  }
}

describe('an empty cloud', () => {
  test('guides the user to the first bucket and the first user', async () => {
    onTestFailed(keepPicture);
    await person.link('Create a bucket').waitFor();
    await person.page.getByText('0 of 10').first().waitFor();
    await person.link('Create a bucket').click();
    await person.submit({ Name: 'box' });
    await person.link('box').waitFor();
    await person.link('Users').click();
    await person.link('Create user').click();
    await person.submit({ Name: 'ada' });
    await person.page.getByRole('dialog').locator('code').waitFor();
    await person.button('Close').click();
  });
});

test('a script that fails to load is fetched again', async () => {
  onTestFailed(keepPicture);
  const { page } = person;
  await page.route('**/assets/**', (route) => route.abort(), { times: 1 });
  await person.link('Usage').click();
  await page.getByRole('heading', { name: 'Usage', exact: true }).waitFor();
  const missing = [expect.stringContaining('net::ERR_FAILED')];
  await until(async () => expect(await person.faults.splice(0)).toEqual(missing));
});

describe('by mouse', () => {
  allOf(userTasks, 'mouse');
  allOf(operatorTasks, 'mouse');
});

describe('by keyboard only', () => {
  allOf(userTasks, 'keys');
  allOf(operatorTasks, 'keys');
});

describe('other features', () => {
  test('objects are uploaded, shared, replaced on request and restored', async () => {
    onTestFailed(keepPicture);
    await useVersions(person);
    await uploadMultipart(person, join(cloud.data, '..', 'large.iso'));
    await dropFolder(person, join(cloud.data, '..', 'holiday'));
  });

  test('volume snapshots, clones and backups need no form', async () => {
    onTestFailed(keepPicture);
    const available = (name: string) => person.row(name).getByText('Available').waitFor();
    await person.show('volumes?new');
    await person.submit({ Name: 'ledger', Size: '1' });
    await available('ledger');
    await person.button('Create snapshot ledger').click();
    await person.rowAction(/ledger 2/, 'Rename');
    await person.submit({ Name: 'monday' });
    await person.button('Clone monday').click();
    await available('ledger copy');
    await person.rowAction('ledger copy', 'Clone');
    await available('ledger copy copy');
    await person.rowAction('ledger', 'Back up');
    await person.rowAction(/ledger 2/, 'Rename');
    await person.submit({ Name: 'weekly' });
    await person.button('Restore weekly').click();
    await person
      .row('weekly')
      .filter({ has: person.link('weekly') })
      .getByText('Available')
      .waitFor();
    await person.button('Delete ledger').click();
    await person.submit();
    await person.button('Restore ledger').click();
    await available('ledger');
  });

  test('networks are shown as a diagram, and changes are previewed', async () => {
    onTestFailed(keepPicture);
    const { page } = person;
    await person.link('Networks').click();
    await person.button('server mouse').click();
    await person.button('Connect mouse with keys-net').click();
    await page
      .getByText('openstack server add network mouse keys-net')
      .waitFor({ state: 'attached' });
    await person.button('Apply').click();
    await page.getByText('Planned changes').waitFor({ state: 'detached' });
    await person.button('Disconnect mouse from keys-net').waitFor();
  });

  test('stack creations, updates and deletions are previewed', async () => {
    onTestFailed(keepPicture);
    await exerciseStack(person);
  });

  test('secrets are revealed on request, and resources show their cost', async () => {
    onTestFailed(keepPicture);
    await exerciseSecret(person);
    const all = '/compute/v2.1/servers';
    const { servers } = await client.call<{ servers: { id: string }[] }>('GET', all);
    const metadata = { team: 'red' };
    await client.call('POST', `${all}/${servers[0]?.id}/metadata`, { metadata });
    await setPrices(person);
  });

  test('the console receives keystrokes, and releases the keyboard', async () => {
    onTestFailed(keepPicture);
    const { page } = person;
    await person.nav('Servers').click();
    await person.link('mouse').first().click();
    await person.button('Console').click();
    await page.getByRole('status').getByText('connected', { exact: true }).waitFor();
    const colour = () =>
      page.evaluate(
        "[...(document.querySelector('.screen canvas')?.getContext('2d')?.getImageData(9, 9, 1, 1).data ?? [])].join()",
      );
    const before = await colour();
    await page.keyboard.type('k');
    await until(async () => expect(await colour()).not.toBe(before));
    expect(await person.accessibilityViolations()).toEqual([]);
    // The guest receives all other keys, including Tab.
    for (const key of ['Control', 'Alt', 'Shift']) await page.keyboard.down(key);
    for (const key of ['Control', 'Alt', 'Shift']) await page.keyboard.up(key);
    await until(async () =>
      expect(await page.evaluate('document.activeElement.tagName')).toBe('BUTTON'),
    );
    // Another client's change appears without a reload, and markup in a name stays text.
    const id = new URL(page.url()).pathname.split('/').at(-1);
    const name = 'web <img src=x onerror=alert(1)> Žluťoučký';
    await client.call('PUT', `/compute/v2.1/servers/${id}`, { server: { name } });
    await page.getByRole('heading', { name }).waitFor();
  });

  test('the shown client configuration works when pasted', async () => {
    onTestFailed(keepPicture);
    await person.show('access/applications?new');
    await person.submit({ Name: 'pasted' });
    const shown = person.page.getByRole('dialog').getByText('export OS_AUTH_TYPE');
    const path = join(cloud.data, '..', 'program-openrc');
    writeFileSync(path, String(await shown.textContent()));
    const pasted = ['-c', `. ${path} && openstack image list -f value -c Name`];
    expect(await runOk('sh', pasted)).toContain('empty');
    await person.button('Close').click();
  });

  test('all pages pass the accessibility and layout checks', async () => {
    onTestFailed(keepPicture);
    await checkAllPages(person);
  });

  test("each login method works, in the user's language, and shows only the user's resources", async () => {
    onTestFailed(keepPicture);
    const { page } = person;
    // During a slow logout the page must not request resources without a session.
    await page.route('**/session', async (route) => {
      await sleep(1_000);
      await route.continue();
    });
    await person.logOut();
    await page.unrouteAll({ behavior: 'wait' });
    await signOn({ person, cloud, client });
    const { users } = await client.call<{ users: { id: string; name: string }[] }>(
      ...(['GET', '/identity/v3/users?name=ada'] as const),
    );
    const user = { password: 'ada’s own' };
    await client.call('PATCH', `/identity/v3/users/${users[0]?.id}`, { user });
    await person.logIn('ada', user.password);
    await page.getByText('0 of 3').waitFor();
    // A window that stayed in the old project would request resources that it cannot access.
    const other = await page.context().newPage();
    await other.goto(person.home);
    const projectIn = (one: Page) => one.getByLabel('Project', { exact: true }).inputValue();
    const before = await projectIn(page);
    await other.getByLabel('Project', { exact: true }).selectOption({ label: 'mouse-team' });
    await until(async () => expect(await projectIn(page)).not.toBe(before));
    await other.close();
    expect(await person.link('Machines').count()).toBe(0);
    await person.button('Logged in as ada').click();
    await page.getByLabel('Language').selectOption('العربية');
    await person.link('الخوادم').waitFor();
    expect(await page.evaluate('document.documentElement.dir')).toBe('rtl');
    expect(await person.accessibilityViolations()).toEqual([]);
    await person.button(/ada$/).click();
    await page.getByLabel('اللغة').selectOption('Deutsch');
    await person.link('Datenträger').waitFor();
    expect(await page.evaluate('document.documentElement.lang')).toBe('de');
  });
});
