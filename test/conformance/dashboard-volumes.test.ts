/** The volume pages of `--only storage`, as a project member with an NBD client. */
// @needs chromium

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { Client, command } from '../../block-gateway/testing/raw-nbd-client.ts';
import { TestCloud } from '../support/cloud.ts';
import { checkPage } from './dashboard/check-pages.ts';
import { DashboardUser } from './dashboard/dashboard-user.ts';

const mib = 2 ** 20;
let cloud: TestCloud;
let person: DashboardUser;
let client: Client;
let path: string;
let uri: URL;

beforeAll(async () => {
  cloud = await TestCloud.start('dashboard-volumes', '', ['--only', 'storage']);
  const user = { project: 'team', name: 'ada', password: 'correct horse', role: 'member' };
  await call(dataFolder(cloud.data), 'user-create', user);
  person = await DashboardUser.before(cloud);
  await person.logIn();
  const type = await person.page.request.post(`${person.home}api/volume/v3/types`, {
    headers: await person.sessionHeaders(),
    data: { volume_type: { name: 'retained', extra_specs: { 'pileus:retention': '3600' } } },
  });
  expect(type.status()).toBe(200);
  // The next login clears the cookies, without which the open page's requests would fail.
  await person.page.goto('about:blank');
  await person.holdUndo();
  await person.logIn(user.name, user.password);
});

afterAll(async () => {
  client?.socket.destroy();
  await person?.close();
  await cloud?.remove();
});
afterEach(() => expect(person.faults.splice(0)).toEqual([]));

const sees = (text: string | RegExp) => person.page.getByText(text).first().waitFor();
const tile = (label: string, value: string) =>
  person.page.locator('.tile', { hasText: label }).getByText(value, { exact: true }).waitFor();

async function write(mibs: number): Promise<void> {
  const request = { type: command.write, length: mibs * mib };
  expect(await client.call(request, Buffer.alloc(request.length, 7))).toHaveLength(0);
  expect(await client.call({ type: command.flush })).toHaveLength(0);
}

async function createVolume(name: string, type: string): Promise<void> {
  await person.show('volumes?new');
  await person.field('Type').selectOption({ label: type });
  await person.submit({ Name: name, Size: '1' });
  await person.row(name).getByText('Available').waitFor();
}

test('an export gives the texts for a host, whose client and I/O are shown', async () => {
  const { page } = person;
  await createVolume('ledger', 'retained');
  await person.link('ledger').click();
  await person.button('Export').click();
  path = new URL(page.url()).pathname.slice(1);
  await person.submit({ Name: 'a b' }, /Choose a name/);
  await person.submit({ Name: 'kvm1' });
  await sees(/<disk type=.network/);
  await checkPage(person, 'volume-export');
  await person.button('nbd-client').click();
  await page.locator('dialog code').getByText('nbd-client').waitFor();
  await person.button('URI').click();
  uri = new URL(String(await page.locator('dialog code').getByText(/^nbd:/).textContent()));
  await person.button('Close').click();

  client = new Client(Number(uri.port));
  await client.enter(uri.pathname.slice(1));
  await write(4);
  await person.button('Create snapshot').click();
  await person.submit({ Name: 'monday' });
  await until(async () => expect(await person.button('Clone monday').isEnabled()).toBe(true));
  await write(1);
  await tile('Used', '4 MiB');
  await tile('Snapshots only', '1 MiB');
  await tile('Stored', '5 MiB');
  const hostRows = page.locator('.rows li', { hasText: /kvm1 127\.0\.0\.1/ });
  await hostRows.filter({ hasText: 'NBD client' }).waitFor();
  // The other row names the holder.
  await hostRows.filter({ hasNotText: 'NBD client' }).waitFor();
  await page
    .locator('.field', { hasText: 'Mean latency' })
    .getByText(/\d ms$/)
    .first()
    .waitFor();
  await checkPage(person, 'volume');
});

test('the list has the figures of all its rows from one request', async () => {
  await createVolume('empty', 'Default');
  await person.show('account');
  await write(1);
  const asked = new Set<string | null>();
  person.page.on('request', (request) => {
    const { pathname, searchParams } = new URL(request.url());
    if (pathname.endsWith('/volume-statistics')) asked.add(searchParams.get('ids'));
  });
  await person.show('volumes');
  await person.row('ledger').getByText('IOPS').waitFor();
  expect([...asked].map((ids) => ids?.split(',').length)).toEqual([2]);
  const cells = await person.row('ledger').locator('td[data-label]').allTextContents();
  expect(cells.join('|')).toContain('In use|1 GiB|4 MiB|6 MiB|1 MiB|retained|1kvm1|');
  expect(await person.page.locator('main').textContent()).not.toContain('__DEFAULT__');
  await checkPage(person, 'volume-list');
});

test('a revert is refused while a client is connected', async () => {
  await person.show(path);
  await person.button('Revert to snapshot monday').click();
  await person.submit({}, /^The volume is in use by an NBD or iSCSI client\..* on its page\./);
  await person.button('Cancel').click();
  expect(person.faults.splice(0)).toEqual([expect.stringContaining('409')]);
});

test('a client that was killed still holds the volume, until it is released', async () => {
  client.socket.destroy();
  await person.show('account');
  await person.show(path);
  await sees('not connected');
  await person.button('Release').click();
  await person.submit();
  await person.button('Release').waitFor({ state: 'detached' });
  client = new Client(Number(uri.port));
  await client.enter(uri.pathname.slice(1));
});

test('removing the export disconnects its client', async () => {
  await person.show(path);
  await person.button('Remove kvm1').click();
  await person.submit();
  await client.gone();
  await sees('No client is connected.');
});

test('a late failure appears with its cause, also after a reload, until it is dismissed', async () => {
  await person.show('volumes');
  // A revert to a time is accepted, and fails when the gateway finds no history of it.
  const postData = { 'pileus-revert': { as_of: '2020-01-01T00:00:00Z' } };
  await person.page.route('**/action', (route) => route.continue({ postData }));
  await person.button('Revert to snapshot monday').click();
  await person.submit();
  const failure = person.page
    .getByRole('alert')
    .filter({ hasText: /Revert volume.*(history|retention)/s });
  await failure.waitFor();
  await person.page.unrouteAll();
  await person.page.reload();
  await failure.waitFor();
  await checkPage(person, 'volume-failure');
  // Another browser finds it on the volume's page.
  await person.page.evaluate("localStorage.removeItem('requests')");
  await person.page.goto(person.home + path);
  await failure.waitFor();
  await person.button('Dismiss').click();
  await person.page.reload();
  await tile('Used', '4 MiB');
  expect(await failure.count()).toBe(0);
});

test('the timeline clones a snapshot and a point in time', async () => {
  await person.button('Clone monday').click();
  await person.submit({ Name: 'from snapshot' });
  await person.page.getByRole('heading', { name: 'from snapshot' }).waitFor();
  await tile('Used', '4 MiB');
  await person.show(path);
  await person.button('Clone a point in time').click();
  await person.submit({ Time: '2020-01-01T00:00' }, /no history/);
  expect(person.faults.splice(0)).toEqual([expect.stringContaining('400')]);
  await person.button('Cancel').click();
  await person.button('Clone a point in time').click();
  await checkPage(person, 'volume-clone');
  await person.submit({ Name: 'from history' });
  await person.page.getByRole('heading', { name: 'from history' }).waitFor();
  await tile('Used', '4 MiB');
});

test('a revert asks first, and the timeline offers to undo it', async () => {
  await person.show(path);
  await person.button('Revert to snapshot monday').click();
  await sees(/ledger.? returns to its state of .*:\d\d:\d\d.* kept for a day/);
  await checkPage(person, 'volume-revert');
  await person.submit();
  await person.button('Undo revert Before the revert').click();
  await person.submit();
  await until(async () => expect(await person.button(/^Undo revert/).count()).toBe(2));
  await person.button('Actions for Before the revert').first().click();
  await person.page.locator(':popover-open').getByRole('button', { name: 'Delete' }).click();
  await person.submit();
  await until(async () => expect(await person.button(/^Undo revert/).count()).toBe(1));
});

test('further reverts remove no undo point', async () => {
  const undoPoints = person.button(/^Undo revert/);
  for (let count = 2; count <= 6; count++) {
    await person.click(person.button('Revert to snapshot monday'));
    await person.submit();
    await until(async () => expect(await undoPoints.count()).toBe(count));
  }
  await person.page.reload();
  await until(async () => expect(await undoPoints.count()).toBe(6));
});

test('a form sets a schedule, whose snapshot can be exported', async () => {
  await person.show('volumes');
  await person.link('from snapshot').first().click();
  await person.button('Snapshot schedule').click();
  await sees('at most 31 GiB');
  await checkPage(person, 'volume-schedule');
  await person.submit();
  await sees('Hourly: 24 · Daily: 7');
  await until(async () => expect(await person.button(/^Clone auto-/).isEnabled()).toBe(true));
  await person.button('Export').click();
  await person.field('Content').selectOption({ index: 1 });
  await person.submit();
  await person.button('Close').click();
  await sees(/Read-only · Snapshot .?auto-/);
});

test('deleting asks first, unless the volume is empty', async () => {
  await person.show('volumes');
  await person.button('Delete empty').click();
  await person.skipUndo();
  await person.button('Restore empty').waitFor();
  await person.button('Delete ledger').click();
  await sees(/holds 4 MiB of data.*snapshot is deleted too/);
  await person.submit();
  await person.button('Restore ledger').click();
  await person.link('ledger').first().waitFor();
});

test('deleting several volumes says what is deleted with them', async () => {
  await person.show('volumes');
  for (const name of ['ledger', 'from history'])
    await person.field(`Select ${name}`).first().check();
  await person.button('Delete').click();
  await sees(/These volumes hold 8 MiB of data/);
  await checkPage(person, 'volume-delete-several');
  await person.button('Cancel').click();
});

test('a clone opens its page, and a schedule keeps the change of another user', async () => {
  await person.show(path);
  await person.button('Clone').click();
  await person.submit({ Name: 'twin' });
  await person.page.getByRole('heading', { name: 'twin' }).waitFor();
  await until(async () => expect(await person.button('Export').isEnabled()).toBe(true));
  await person.button('Snapshot schedule').click();
  await person.submit();
  await sees('Hourly: 24 · Daily: 7');
  await person.button('Snapshot schedule').click();
  const id = new URL(person.page.url()).pathname.split('/').at(-1);
  await person.page.request.put(`${person.home}api/volume/v3/volumes/${id}/snapshot-schedule`, {
    headers: await person.sessionHeaders(),
    data: { schedule: { keep: 'hourly=24,daily=3' } },
  });
  await person.submit({ Hourly: '2' });
  await sees('Hourly: 2 · Daily: 3');
});

test.each(['de', 'ar'])('the pages fit a phone in the language %s', async (language) => {
  await person.page.evaluate(`localStorage.setItem('language', '${language}')`);
  for (const [name, address, last] of [
    ['list', 'volumes', '.dense progress'],
    ['page', `${path}?span=hour`, '.chart'],
  ] as const) {
    await person.page.goto(person.home + address);
    await person.page.locator(last).first().waitFor();
    await checkPage(person, `volume-${name}-${language}`);
  }
});
