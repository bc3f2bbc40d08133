/** The common tasks of the recipes, done in the dashboard, with their clicks from Home. */
// @needs chromium awscli

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { runOk, TestCloud } from '../support/cloud.ts';
import { Keystone } from '../support/keystone.ts';
import { S3Client } from '../support/s3-client.ts';
import { fillAwkwardBucket } from './dashboard/awkward.ts';
import { checkPage } from './dashboard/check-pages.ts';
import { DashboardUser } from './dashboard/dashboard-user.ts';
import { forbiddenIn, offersOn } from './dashboard/offers.ts';
import { put } from './dashboard/showcase.ts';

let cloud: TestCloud;
let person: DashboardUser;
let s3: S3Client;

beforeAll(async () => {
  cloud = await TestCloud.start('dashboard-tasks', '', ['--only', 'storage']);
  s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  person = await DashboardUser.before(cloud);
  await person.logIn();
});
afterAll(async () => {
  s3?.close();
  await person?.close();
  await cloud?.remove();
});
afterEach(async () => {
  await person.show('');
  expect(person.faults.splice(0)).toEqual([]);
});

const json = async (words: string) =>
  JSON.parse(await cloud.pileus([...words.split(' '), '--json']));
const get = (path: string) => s3.send({ method: 'GET', path });
const sees = (text: string | RegExp) => person.page.getByText(text).first().waitFor();
const submit = () => person.click(person.page.locator('dialog[open] [type=submit]').last());
const clicksOf = async (work: () => Promise<void>) =>
  (await person.effortOf(work, { byKeys: false })).clicks;

async function openTab(bucket: string, tab: string): Promise<void> {
  await person.click(person.nav('Buckets'));
  await person.click(person.link(bucket));
  await person.click(person.page.locator('main').getByRole('link', { name: tab, exact: true }));
}

test('a bucket and a key for it, which the command line lists', async () => {
  await checkPage(person, 'home');
  const clicks = await clicksOf(async () => {
    await person.click(person.link('Create bucket').first());
    await person.fill(person.field('Name'), 'shop');
    await person.choose(person.field('Versioning'));
    await submit();
    await person.click(person.link('shop'));
    await person.click(person.link('Access'));
    await person.click(person.button('Create a key for this bucket'));
    await person.fill(person.field('Name'), 'shop-app');
    await submit();
    await sees('Copy the secret now');
  });
  expect(clicks).toBe(7);
  expect((await json('bucket show shop')).grants).toMatchObject([{ user: 'shop-app' }]);
  expect(await cloud.pileus(['user', 'list'])).toMatch(/^shop-app +admin:iam \(bucket shop\)/m);
  await person.page.keyboard.press('Escape');
});

test('a static site', async () => {
  await put(s3, '/shop/index.html', 'welcome');
  const clicks = await clicksOf(async () => {
    await openTab('shop', 'Access');
    await person.click(person.button('Publish as website'));
    await submit();
  });
  expect(clicks).toBe(5);
  const address = String(
    await person.page.getByRole('link', { name: /shop\.web\.localhost/ }).textContent(),
  );
  expect(await (await fetch(address)).text()).toBe('welcome');
  await checkPage(person, 'access');
  await person.button('Unpublish and make private').click();
  await person.submit();
  await person.button('Publish as website').waitFor();
  expect(await json('bucket show shop')).toMatchObject({ public: 'off', website_urls: [] });
});

test('undelete, and undoing it', async () => {
  await s3.send({ method: 'DELETE', path: '/shop/index.html' });
  const clicks = await clicksOf(async () => {
    await openTab('shop', 'Versions');
    await person.click(person.button('Undelete'));
    await submit();
    await sees('Deleted objects that come back: 1');
    await checkPage(person, 'undelete');
    await submit();
    await sees('Finished');
  });
  expect(clicks).toBe(6);
  expect(String((await get('/shop/index.html')).body)).toBe('welcome');
  await checkPage(person, 'versions');
  await person.button('Undo this restore').click();
  await submit();
  await sees('Newer objects that are deleted: 1');
  await submit();
  await until(async () => (await get('/shop/index.html')).status === 404);
});

test('what uses the space', async () => {
  for (const [key, size] of Object.entries({ 'a/1': 10, 'b/c/1': 3_000, 'b/2': 5, loose: 1 }))
    await put(s3, `/shop/${key}`, 'x'.repeat(size));
  expect(await clicksOf(() => openTab('shop', 'Space'))).toBe(3);
  const folders = () => person.page.getByRole('rowheader').allTextContents();
  await until(async () => expect(await folders()).toEqual(['b/', 'Objects in no folder', 'a/']));
  await checkPage(person, 'space');
  await person.link('b/').click();
  await until(async () => expect(await folders()).toEqual(['c/', 'Objects in no folder']));
  await person.show('buckets/shop');
  await checkPage(person, 'objects');
});

test('encryption', async () => {
  const clicks = await clicksOf(async () => {
    await openTab('shop', 'Settings');
    await person.click(person.button('Encrypt new objects'));
    await person.button('Stop encrypting').waitFor();
  });
  expect([clicks, (await json('bucket show shop')).encryption]).toEqual([4, 'AES256']);
});

test('an erasure-coded bucket, also by the equivalent command as printed', async () => {
  await person.show('buckets?new');
  const runAsPrinted = async (name: string) => {
    await person.field('Name').fill(name);
    const line = await person.page.locator('dialog details code').first().textContent();
    await runOk('sh', ['-ec', `. '${cloud.data}/openrc'; ${line}`], { cwd: '/' });
    return line;
  };
  expect(await runAsPrinted('plain')).toContain(`--endpoint-url ${cloud.info.endpoints.s3}`);
  expect((await get('/plain')).status).toBe(200);
  const policies = person.field('Storage policy');
  const code = await policies.locator('option', { hasText: 'erasure' }).getAttribute('value');
  await policies.selectOption(String(code));
  await runAsPrinted('by-command');
  await person.submit({ Name: 'by-form' });
  for (const bucket of ['by-command', 'by-form'])
    expect((await json(`bucket show ${bucket}`)).storage_policy).toBe(code);
});

test('an exported volume is reverted to a snapshot that is not its latest', async () => {
  await json('volume create disk --size 16MiB --export');
  for (const name of ['first', 'second']) await json(`volume snapshot disk --name ${name}`);
  const clicks = await clicksOf(async () => {
    await person.click(person.nav('Volumes'));
    await person.click(person.button('Revert to snapshot first'));
    await person.click(person.page.getByRole('dialog').locator('button[type=submit]'));
  });
  await until(async () =>
    expect(await json('operation list --workflow volume.revert')).toMatchObject([
      { state: 'succeeded' },
    ]),
  );
  expect([clicks, (await json('volume attachments disk')).length]).toEqual([3, 1]);
  await checkPage(person, 'volumes');
});

test('each device is listed once', async () => {
  await person.show('machines');
  await sees('Healthy devices');
  expect(await person.page.getByText('d1', { exact: true }).count()).toBe(1);
  await checkPage(person, 'machines');
});

test('a reader sees long names in full rows, and is offered only what reads', async () => {
  const [objects = ''] = await fillAwkwardBucket(cloud);
  const [name, password] = ['rita', 'reads every page'];
  const keystone = await Keystone.open(cloud.info);
  await keystone.ensureUser({ project: cloud.info.admin.project, name, password, role: 'reader' });
  await person.show(objects);
  await checkPage(person, 'long names');
  expect(await offersOn(person)).toEqual(expect.arrayContaining(['Upload', 'Delete', 'Rename']));
  await person.logIn(name, password);
  expect(await forbiddenIn(person, () => person.show(objects))).toEqual([]);
  expect(await offersOn(person)).toEqual(['Connect', 'Download']);
});
