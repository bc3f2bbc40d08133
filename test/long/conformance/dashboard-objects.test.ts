/** Tasks on many objects, and what a bucket's pages do when a step fails. */
// @covers dashboard/pages/buckets dashboard/api/buckets dashboard/transfers dashboard/components
// @needs chromium

import { readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import type { Route } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { checkPage } from '../../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { publicPolicy, put } from '../../conformance/dashboard/showcase.ts';
import { TestCloud } from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';

let cloud: TestCloud;
let person: DashboardUser;
let s3: S3Client;

beforeAll(async () => {
  cloud = await TestCloud.start('dashboard-objects', '', ['--only', 'storage']);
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
  await person.page.unrouteAll({ behavior: 'ignoreErrors' });
  await person.show('account');
  expect(person.faults.splice(0)).toEqual([]);
});

const get = async (path: string) => String((await s3.send({ method: 'GET', path })).body);
const keysIn = async (bucket: string) =>
  [...(await get(`/${bucket}`)).matchAll(/<Key>(.*?)</g)].map(([, key]) => key);
const sees = (text: string | RegExp) => person.page.getByText(text).first().waitFor();
const dialog = () => person.page.getByRole('dialog');

async function bucketWith(bucket: string, keys: readonly string[]): Promise<void> {
  await put(s3, `/${bucket}`);
  for (let at = 0; at < keys.length; at += 16)
    await Promise.all(keys.slice(at, at + 16).map((key) => put(s3, `/${bucket}/${key}`, key)));
  await person.show(`buckets/${bucket}`);
}

async function putInParts(path: string): Promise<void> {
  const started = await s3.send({ method: 'POST', path: `${path}?uploads` });
  const upload = `${path}?uploadId=${/<UploadId>(.*?)</.exec(String(started.body))?.[1]}`;
  const { headers } = await s3.send({ method: 'PUT', path: `${upload}&partNumber=1`, body: 'x' });
  const part = `<Part><PartNumber>1</PartNumber><ETag>${headers.etag}</ETag></Part>`;
  const body = `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`;
  expect((await s3.send({ method: 'POST', path: upload, body })).status).toBe(200);
}

const refuse = (route: Route) =>
  route.fulfill({ headers: { 'X-Pileus-Refusal': '503' }, body: 'No quorum.' });

test('a rename checks its whole destination first, and its names', async () => {
  await bucketWith('whole', ['a/1', 'a/2', 'a/3', 'b/2', 'file']);
  await person.rowAction('a/', 'Rename');
  await sees('3 objects · 9 B');
  await person.submit({ Name: 'b' }, 'b/2 already exists');
  await person.submit({ Name: '/c' }, 'cannot be empty');
  await person.submit({ Name: 'c' });
  await person.rowAction('file', 'Rename');
  await person.submit({ Name: 'c/' }, 'cannot begin or end with a slash');
  await person.button('Cancel').click();
  await person.rowAction('file', 'Move');
  await person.submit({ 'Destination folder': 'x//y' }, 'cannot be empty');
  await person.submit({ 'Destination folder': '/archive' });
  await person.button('Create folder').click();
  await person.submit({ Name: '/' }, 'cannot be empty');
  await person.button('Cancel').click();
  expect(await keysIn('whole')).toEqual(['archive/file', 'b/2', 'c/1', 'c/2', 'c/3']);
});

test('a rename goes on without its page, and a stopped one can be repeated', async () => {
  const { page } = person;
  const names = Array.from({ length: 300 }, (_, at) => String(100 + at));
  await bucketWith(
    'slow',
    names.map((name) => `a/${name}`),
  );
  await cloud.pileus(['quota', 'set', 'admin', '--bucket', 'slow', '--requests', '5']);
  await person.rowAction('a/', 'Rename');
  await person.field('Name').fill('b');
  await dialog().locator('[type=submit]').click();
  await sees(/Done: \d+ of 300/);
  await checkPage(person, 'running task');
  await page.reload();
  await page
    .getByRole('list', { name: 'Tasks' })
    .getByText(/Done: \d+ of 300/)
    .waitFor();
  await person.button('Stop').click();
  await cloud.pileus(['quota', 'set', 'admin', '--bucket', 'slow', '--requests', 'none']);
  await sees('Stopped. Repeat');
  await checkPage(person, 'stopped task');
  expect((await keysIn('slow')).map((key) => key?.slice(2)).sort()).toEqual(names);
  await person.rowAction('a/', 'Rename');
  await person.submit({ Name: 'b' });
  expect(await keysIn('slow')).toEqual(names.map((name) => `b/${name}`));
  await page.getByRole('list', { name: 'Tasks' }).waitFor({ state: 'detached' });
});

test('a selection survives paging, and can mean everything that matches', async () => {
  const logs = Array.from({ length: 1_010 }, (_, at) => `log-${String(at).padStart(4, '0')}`);
  await bucketWith('many', [...logs, 'other']);
  const toolbar = person.page.locator('.toolbar');
  await person.field('Select log-0000').check();
  for (let page = 1; page <= 10; page++) {
    await person.button('Next page').click();
    await sees(String(logs[page * 100]));
  }
  // A total would count the earlier pages as they were.
  expect(await person.page.locator('.pager').innerText()).toMatch(/^1,001–1,011\s*$/);
  await person.field('Select log-1000').check();
  await sees('2 selected');
  await toolbar.getByRole('button', { name: 'Delete' }).click();
  await sees('2 objects · 16 B');
  await person.submit();
  await toolbar.getByText('selected').waitFor({ state: 'detached' });
  await person.field('Select other').check();
  await person.field('Find objects by prefix').fill('log-');
  await person.field('Select log-0001').check();
  await sees('1 selected');
  await person.button('Select all that match').click();
  await sees('1008 selected');
  await checkPage(person, 'selection');
  await toolbar.getByRole('button', { name: 'Delete' }).click();
  await sees('1,008 objects');
  await person.submit();
  expect(await keysIn('many')).toEqual(['other']);
});

test('deleting a folder spares what was written after its count', async () => {
  await bucketWith('busy', ['a/1', 'a/2', 'a/3', 'a/4%07']);
  await put(s3, '/busy/a/sealed', 'x', { 'x-amz-server-side-encryption': 'AES256' });
  await putInParts('/busy/a/parts');
  await person.button('Delete a/').click();
  await dialog()
    .getByText(/^6 objects.* B.?$/)
    .waitFor();
  for (const key of ['2', '4%07', 'new']) await put(s3, `/busy/a/${key}`, 'the only copy');
  await person.submit();
  await sees('Left in place: 3');
  await sees('a/2: It was written meanwhile');
  await checkPage(person, 'task that left objects');
  await person.button('Dismiss').click();
  expect(await keysIn('busy')).toEqual(['a/2', expect.stringMatching(/^a\/4/), 'a/new']);
});

test('a null version is deleted only if it is still the one shown', async () => {
  const suspended = '<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>';
  await bucketWith('nulls', ['kept', 'lost', 'marked']);
  await put(s3, '/nulls?versioning', suspended);
  await s3.send({ method: 'DELETE', path: '/nulls/marked' });
  await person.show('buckets/nulls?tab=versions');
  await person.field('Select all on this page').check();
  await person.page.locator('.toolbar').getByRole('button', { name: 'Delete' }).click();
  await put(s3, '/nulls/kept', 'the only copy');
  await person.submit();
  await sees('kept: It was written meanwhile');
  await person.button('Dismiss').click();
  expect((await get('/nulls?versions')).match(/<Key>\w+/g)).toEqual(['<Key>kept']);
});

test('an object that takes the key of a selected one is not selected', async () => {
  await bucketWith('reused', ['a', 'b']);
  await person.field('Select a').check();
  await s3.send({ method: 'DELETE', path: '/reused/a' });
  await person.button('Create folder').click();
  await person.submit({ Name: 'c' });
  await person.field('Select a').waitFor({ state: 'detached' });
  await person.upload({ name: 'a', mimeType: 'text/plain', buffer: Buffer.from('new') });
  expect(await person.field('Select a').isChecked()).toBe(false);
});

test('a bucket whose second step fails is completed by the same form', async () => {
  await person.page.route('**/halfway?versioning', refuse, { times: 1 });
  await person.show('buckets?new');
  await person.field('Versioning').check();
  await person.submit({ Name: 'halfway' }, 'halfway was created, but');
  await person.submit();
  expect(await get('/halfway?versioning')).toContain('Enabled');
});

test('a download has the stored bytes, whatever their encoding', async () => {
  const packed = gzipSync('{"level": "info"}\n'.repeat(100));
  await put(s3, '/packed');
  await put(s3, '/packed/logs/log.json.gz', packed, { 'Content-Encoding': 'gzip' });
  await person.show('buckets/packed');
  const zip = readFileSync(await person.download(person.button('Download logs/')));
  expect(zip.includes(packed)).toBe(true);
  await person.link('logs/').click();
  expect(readFileSync(await person.download(person.button('Download log.json.gz')))).toEqual(
    packed,
  );
});

const fileOf = (name: string, bytes: number) => ({
  name,
  mimeType: 'application/octet-stream',
  buffer: Buffer.alloc(bytes, name),
});
const mib = 1024 ** 2;

test('an upload whose response is lost recognizes its own object, and no other', async () => {
  const { page } = person;
  await bucketWith('lossy', []);
  const loseResponse = async (route: Route) => {
    await route.fetch();
    await route.abort('connectionreset');
  };
  // The test sends the request itself, since the browser does not show it the content of a file.
  await page.route(
    '**/s3/lossy/small',
    async (route) => {
      await put(s3, '/lossy/small', 'small');
      await route.abort('connectionreset');
    },
    { times: 1 },
  );
  await page.route(/large\?uploadId=[^&]+$/, loseResponse, { times: 1 });
  await person.upload([fileOf('small', 5), fileOf('large', 17 * mib)]);
  await sees('2 of 2 transferred');
  await page.route(
    '**/s3/lossy/raced',
    async (route) => {
      await put(s3, '/lossy/raced', 'other');
      await route.abort('connectionreset');
    },
    { times: 1 },
  );
  await person.upload(fileOf('raced', 5));
  await sees('An object with this name already exists');
  await person.button('Cancel all').click();
  expect([await get('/lossy/small'), await get('/lossy/raced')]).toEqual(['small', 'other']);
  expect(person.faults.splice(0).filter((one) => !/CONNECTION_RESET|412/.test(one))).toEqual([]);
});

test('a refused upload names the quota and keeps nothing, and all can be retried', async () => {
  await bucketWith('full', []);
  await cloud.pileus(['bucket', 'quota', 'full', '10MiB']);
  await person.upload(fileOf('big', 17 * mib));
  await sees('The quota of bucket full is 10 MiB');
  expect(await get('/full?uploads')).not.toContain('big');
  await person.upload([fileOf('one', 2 * mib), fileOf('two', 2 * mib)]);
  await sees('2 of 3 transferred');
  await person.upload(fileOf('more', 7 * mib));
  await person.button('Retry all').waitFor();
  await checkPage(person, 'refused uploads');
  await cloud.pileus(['bucket', 'quota', 'full', 'none']);
  await person.button('Retry all').click();
  await until(async () => expect(await keysIn('full')).toEqual(['big', 'more', 'one', 'two']));
  expect(person.faults.splice(0)).toEqual(Array(2).fill(expect.stringContaining('403')));
});

test('a site that visitors cannot read says so, and can be opened', async () => {
  const status = async () =>
    (await fetch(`${cloud.info.endpoints.s3}/~site/`, { method: 'HEAD' })).status;
  await bucketWith('site', ['index.html']);
  await put(s3, '/site?policy', publicPolicy('site').replace('/*', '/public/*'));
  await person.show('buckets/site?tab=access');
  await person.button('Publish as website').click();
  await person.submit();
  const open = async () => {
    await sees('Visitors are refused');
    expect(await status()).toBe(403);
    await checkPage(person, 'closed site');
    await person.button('Open the whole site').click();
    await person.submit();
    await person.page.getByText('Visitors are refused').waitFor({ state: 'detached' });
    expect(await status()).toBe(200);
  };
  await open();
  await person.page.getByRole('radio', { name: 'Private' }).check();
  await person.button('Save').click();
  await open();
});

test('the first key that is offered for a bucket opens only that bucket', async () => {
  await bucketWith('shop', []);
  await person.button('Connect').click();
  await checkPage(person, 'choice of key');
  expect(await dialog().textContent()).not.toContain(cloud.info.s3.access_key);
  await person.button('Create a key for this bucket').click();
  await until(async () => expect(await person.field('Scope').inputValue()).toBe('shop'));
  await person.button('Cancel').click();
  await person.button('Connect').click();
  await person.button('Use my own key').click();
  await sees('It also opens the other buckets');
  await person.show('');
  await person.link('Create a key for one bucket').click();
  await sees('The key opens nothing else');
  expect(await person.field('Scope').inputValue()).not.toBe('');
  await person.field('Scope').selectOption('All buckets');
  await sees('The key opens every bucket');
});

test('an expiry that no date can express is refused, or has no date', async () => {
  await bucketWith('ageless', ['a']);
  await person.link('Lifecycle').click();
  await person.button('Add rule').click();
  await person.submit({ Name: 'late', 'Expire after (days)': '99999999999' }, 'Give at most');
  await person.submit({ 'Expire after (days)': '999999999' });
  const { headers } = await s3.send({ method: 'HEAD', path: '/ageless/a' });
  expect(headers['x-amz-expiration']).toBeUndefined();
});

test("the login says once where the administrator's password is", async () => {
  await person.logOut();
  expect(await person.page.getByText('openrc').count()).toBe(1);
  await person.logIn();
});
