/** The storage console of `--only storage`, on buckets that other clients filled. */
// @covers dashboard/pages/buckets dashboard/transfers
// @needs chromium awscli python3-boto3 rclone restic

import { once } from 'node:events';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Locator } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { versionText } from '#membership/version';
import { endOneLink, shareLinkOf } from '../../conformance/dashboard/buckets.ts';
import { checkPage } from '../../conformance/dashboard/check-pages.ts';
import { DashboardUser } from '../../conformance/dashboard/dashboard-user.ts';
import { fillBuckets, publicPolicy, put } from '../../conformance/dashboard/showcase.ts';
import { runOk, TestCloud } from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';
import { auditRefusal, keepLoginDialog, logOutEverywhere } from './dashboard/sessions.ts';
import { changeRates, suspendKey } from './dashboard/traffic.ts';

const webhook = createServer((_, response) => response.end()).unref();
let cloud: TestCloud;
let person: DashboardUser;
let s3: S3Client;
let bucketPages: readonly string[];

beforeAll(async () => {
  await once(webhook.listen(0, '127.0.0.1'), 'listening');
  const settings = `s3: { notificationTargets: "hook=http://127.0.0.1:${(webhook.address() as AddressInfo).port}/" }`;
  cloud = await TestCloud.start('dashboard-storage', settings, ['--only', 'storage']);
  s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  bucketPages = await fillBuckets(cloud);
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

const get = async (path: string): Promise<string> =>
  String((await s3.send({ method: 'GET', path })).body);

const keysIn = async (bucket: string): Promise<string[]> =>
  [...(await get(`/${bucket}?encoding-type=url`)).matchAll(/<Key>(.*?)</g)].map(([, key = '']) =>
    decodeURIComponent(key.replaceAll('+', ' ')),
  );

const anonymous = async (path: string): Promise<number> =>
  (await fetch(cloud.info.endpoints.s3 + path, { method: 'HEAD' })).status;

const sees = (text: string | RegExp) => person.page.getByText(text).first().waitFor();

const section = (name: string) =>
  person.page
    .locator('section')
    .filter({ has: person.page.getByRole('heading', { name, exact: true }) });

async function bucketWith(bucket: string, keys: readonly string[]): Promise<void> {
  await put(s3, `/${bucket}`);
  for (const key of keys)
    await put(s3, `/${bucket}/${encodeURIComponent(key)}`, `content of ${key}`);
  await person.show(`buckets/${bucket}`);
}

test('has only the storage pages, which are accessible and call no other service', async () => {
  const { page } = person;
  const called = new Set<string | undefined>();
  page.on('request', (request) => called.add(/\/api\/([a-z0-9-]+)/.exec(request.url())?.[1]));
  const paths = await Promise.all(
    (await page.locator('.nav-link').all()).map(async (link) =>
      String(await link.getAttribute('href')).slice(1),
    ),
  );
  expect(paths.join(' ')).toBe(
    ' machines requests buckets volumes shares access secrets projects users activity audit',
  );
  for (const path of [
    ...paths,
    'servers',
    'volumes?new',
    'machines/load',
    'machines/log',
    ...bucketPages,
  ]) {
    await person.show(path);
    expect([
      path,
      ...(await page.locator('main .problem').allTextContents()),
      ...(await person.accessibilityViolations()),
    ]).toEqual([path]);
  }
  await page.keyboard.press('Control+k');
  await page.keyboard.type('server');
  await sees('No results');
  await page.keyboard.press('Escape');
  expect([...called].filter(Boolean).toSorted().join(' ')).toBe(
    'control identity key-manager object-store s3 volume',
  );
});

test('the load of a key is shown, and the key can be suspended and resumed', () =>
  suspendKey(person, cloud, s3));

test('the first load is at most 200 KB, with its API calls', async () => {
  const browser = await person.page.context().newCDPSession(person.page);
  // Clearing the cache would leave the font in the browser's memory.
  await browser.send('Network.enable');
  await browser.send('Network.setCacheDisabled', { cacheDisabled: true });
  onTestFinished(() => browser.detach());
  for (const path of ['overview', '']) {
    await person.page.goto(person.home + path, { waitUntil: 'networkidle' });
    await sees(/Request latency|Quota usage/);
    const bytes = await person.page.evaluate<number>(
      'performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0)',
    );
    console.log(`first load of /${path}: ${Math.round(bytes / 1_000)} KB`);
    expect(bytes).toBeGreaterThan(50_000);
    expect(bytes).toBeLessThanOrEqual(200_000);
  }
});

test('a page opens by its address', async () => {
  await person.show('health');
  await sees('Usable capacity');
  await person.show('projects');
  await until(async () => expect(await person.page.title()).toBe('Projects · Pileus'));
  await person.show('buckets/media/launch?file=signups.csv');
  for (const text of [
    'day,region,signups',
    'x-amz-meta-source',
    'team = growth',
    's3://media/launch/signups.csv',
  ])
    await sees(text);
});

test('a bucket that its policy makes public is shown so, and Private closes it', async () => {
  await put(s3, '/website/a.txt', 'a');
  await person.show('buckets');
  await person.row('website').getByText('Public', { exact: true }).waitFor();
  await person.row('media').getByText('Private').waitFor();
  await person.rowAction('website', 'Access and lifecycle');
  await person.page.getByRole('radio', { name: 'Private' }).check();
  await person.button('Save').click();
  await until(async () => expect(await anonymous('/website/a.txt')).toBe(403));
  expect(await get('/website?policy')).toBe(publicPolicy('website'));
  await person.page.keyboard.press('Escape');
  await person.row('website').getByText('Private').waitFor();
});

test('a link ends by its button and not with Private, and Version 2 can return', async () => {
  await bucketWith('outbox', ['a']);
  const share = async () => {
    await person.show('buckets/outbox');
    const link = await shareLinkOf(person, 'a');
    expect(await (await fetch(link)).text()).toBe('content of a');
    await person.show('buckets/outbox?tab=access');
    return async () => (await fetch(link, { method: 'HEAD' })).status;
  };
  const badge = (text: string) => person.page.locator('.state', { hasText: text }).waitFor();
  const first = await share();
  await person.page.getByRole('radio', { name: 'Private' }).check();
  await person.page.getByText('Existing links keep working').waitFor();
  await person.button('Save').click();
  await badge('Shared by link');
  expect(await first()).toBe(200);
  const second = await share();
  await badge('Shared by link');
  await checkPage(person, 'access with links');
  await endOneLink(person, [first, second]);
  await person.button('End all links').click();
  await person.submit();
  await badge('Private');
  expect([await first(), await second()]).toEqual([401, 401]);
  await person.page.getByText('Signature Version 2 are refused').waitFor();
  await checkPage(person, 'access with ended links');
  await person.button('Allow Version 2').click();
  await person.submit();
  await person.button('Allow Version 2').waitFor({ state: 'detached' });
});

test('Public read gives a public URL, and the policy editor refuses bad documents', async () => {
  await bucketWith('open', ['a b.txt']);
  await person.link('Access').click();
  await person.page.locator('summary', { hasText: 'Advanced' }).click();
  const editor = person.field('Policy document (JSON)');
  await editor.fill('{"Statement": [');
  await sees('not valid JSON');
  await editor.fill(publicPolicy('open').replace('GetObject', 'GetObjekt'));
  await person.button('Save policy').click();
  await person.page.locator('textarea[aria-invalid=true]').waitFor();
  await person.page.getByRole('radio', { name: 'Public read Anyone' }).check();
  await person.button('Save').first().click();
  await until(async () => expect(await anonymous('/open/a%20b.txt')).toBe(200));
  await person.show('buckets/open?file=a+b.txt');
  const url = await person.page
    .locator('dt:text("Public URL") + dd bdi')
    .textContent()
    .then(String);
  expect(await (await fetch(url)).text()).toBe('content of a b.txt');
});

test('lifecycle rules show every filter and action, and edits leave the others unchanged', async () => {
  const rules = [
    [
      '<And><Prefix>a/</Prefix><Tag><Key>scratch</Key><Value>yes</Value></Tag><ObjectSizeGreaterThan>1024</ObjectSizeGreaterThan></And>',
      '<Expiration><Days>1</Days></Expiration>',
      /a\/.*scratch=yes.*> 1 KiB.*after 1 day/,
    ],
    [
      '',
      '<Expiration><Date>2099-01-01T00:00:00Z</Date></Expiration>',
      /All objects.*from 2099-01-01/,
    ],
    [
      '',
      '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>',
      /delete markers: Yes/,
    ],
    [
      '',
      '<Transition><Days>30</Days><StorageClass>STANDARD_IA</StorageClass></Transition>',
      /after 30 days → STANDARD_IA/,
    ],
    [
      '',
      '<AbortIncompleteMultipartUpload><DaysAfterInitiation>2</DaysAfterInitiation></AbortIncompleteMultipartUpload>',
      /Disabled.*uploads after 2 days/,
    ],
  ] as const;
  await put(
    s3,
    '/backups?lifecycle',
    `<LifecycleConfiguration>${rules.map(([filter, action], at) => `<Rule><ID>r${at}</ID><Filter>${filter}</Filter><Status>Disabled</Status>${action}</Rule>`).join('')}</LifecycleConfiguration>`,
  );
  const before = await get('/backups?lifecycle');
  await person.show('buckets/backups?tab=lifecycle');
  for (const [at, [, , text]] of rules.entries())
    expect(await person.row(`r${at}`).textContent()).toMatch(text);
  await person.button('Edit as XML').click();
  await person.submit();
  await person.button('Add rule').click();
  await person.submit({ Name: 'logs', Prefix: 'logs & <more>/', 'Tag key': 'k' }, 'no action');
  await person.submit({ 'Expire after (days)': '30' });
  await sees('Prefix: logs & <more>/');
  await person.button('Delete logs').click();
  await person.submit();
  expect(await get('/backups?lifecycle')).toBe(before);
});

test('the lifecycle form changes only what was edited, and never a rule that changed meanwhile', async () => {
  const tags = '<Tag><Key>a</Key><Value>1</Value></Tag><Tag><Key>b</Key><Value></Value></Tag>';
  const transition = (days: number, name: string) =>
    `<Transition><Days>${days}</Days><StorageClass>${name}</StorageClass></Transition>`;
  const store = (prefix: string) =>
    put(
      s3,
      '/website?lifecycle',
      `<LifecycleConfiguration><Rule><ID>tiers</ID><Filter><And><Prefix>${prefix}</Prefix>${tags}</And></Filter><Status>Disabled</Status><Expiration><Days>365</Days></Expiration>${transition(30, 'STANDARD_IA')}${transition(90, 'GLACIER_IR')}</Rule><Rule><ID>dated</ID><Prefix>old/</Prefix><Status>Disabled</Status><Expiration><Date>2099-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>`,
    );
  await store('x/');
  const before = await get('/website?lifecycle');
  await person.show('buckets/website?tab=lifecycle');
  await person.button('Edit tiers').click();
  await checkPage(person, 'lifecycle form');
  await person.submit({ Prefix: 'y/', 'Expire after (days)': '400' });
  await person.button('Edit dated').click();
  await person.submit({ 'Expire on (UTC)': '2098-01-01' });
  expect(await get('/website?lifecycle')).toBe(
    before.replace('>x/', '>y/').replace('>365', '>400').replace('2099', '2098'),
  );
  await sees('Prefix: y/');
  await person.button('Edit tiers').click();
  await store('z/');
  await person.submit({ Prefix: 'w/' }, 'Another client has changed this rule');
  await person.button('Cancel').click();
});

test('a bucket shows its creation date, default encryption, tags and traffic', async () => {
  await bucketWith('tagged', ['a']);
  await put(
    s3,
    '/tagged?encryption',
    '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>',
  );
  await person.link('Settings').click();
  await sees('SSE-S3 (AES256)');
  expect(await person.page.locator('dt:text("Created") + dd').textContent()).toMatch(/, 2\d{3}/);
  await person.field('Tag key').fill('team');
  await person.button('Add tag').click();
  await person.button('Edit team').click();
  await person.field('Tag value').fill('red');
  await person.button('Save tag').click();
  await sees('team = red');
  expect(await get('/tagged?tagging')).toContain('<Key>team</Key><Value>red</Value>');
  await person.button('Delete team').click();
  await until(async () => expect(await get('/tagged?tagging')).toContain('NoSuchTagSet'));
  await person.link('Metrics').click();
  await person.page.locator('.chart canvas').nth(1).waitFor();
});

test('the overview keeps its figures while the status fails, and does not forecast yet', async () => {
  await person.show('overview');
  await sees('Needs a day of history');
  await person.page.route('**/cloud/status', (route) =>
    route.fulfill({
      headers: { 'X-Pileus-Refusal': '503' },
      json: { error: { message: 'The status is late.' } },
    }),
  );
  await sees('Stale: these figures are from');
  await sees('Usable capacity');
  await checkPage(person, 'stale overview');
  await person.page.unrouteAll();
  await person.page.locator('.stale').first().waitFor({ state: 'detached' });
});

test('the sidebar shows the version, and opens the manual', async () => {
  await sees(`Pileus ${versionText}`);
  const [manual] = await Promise.all([
    person.page.waitForEvent('popup'),
    person.link('Manual').click(),
  ]);
  await manual.getByRole('heading', { name: 'The Pileus manual' }).waitFor();
  await manual.close();
});

test('objects with awkward keys are opened, shared and deleted, and no other with them', async () => {
  const keys = ['x//a.txt', 'x/../b.txt', '/c.txt', 'x/+ %2F?#&.txt', 'x/line\rbreak'];
  await bucketWith('awkward', [...keys, 'b.txt']);
  for (const key of keys.slice(0, 4)) {
    await person.show('buckets/awkward');
    const segments = key.split(/(?<=\/)/);
    for (const folder of segments.slice(0, -1)) await person.link(folder).click();
    const link = await shareLinkOf(person, String(segments.at(-1)));
    await sees(`content of ${key}`);
    expect(await (await fetch(link)).text()).toBe(`content of ${key}`);
  }
  await person.show('buckets/awkward');
  await person.button('Delete x/').click();
  await person.submit();
  expect(await keysIn('awkward')).toEqual(['/c.txt', 'b.txt']);
});

test('objects are renamed, copied, moved, zipped and deleted with their bucket', async () => {
  await bucketWith('work', ['a', 'b', 'old/c', 'old/deep/d']);
  await person.rowAction('a', 'Rename');
  await person.submit({ Name: 'b' }, 'b already exists');
  await person.submit({ Name: 'e' });
  await person.rowAction('old/', 'Rename');
  await person.submit({ Name: 'old/deep' }, 'inside it');
  await person.submit({ Name: 'new' });
  await person.button('Create folder').click();
  await person.submit({ Name: 'empty' });
  for (const name of ['b', 'e']) await person.field(`Select ${name}`).check();
  await person.button('Move').click();
  await person.submit({ 'Destination folder': 'new' });
  expect(await keysIn('work')).toEqual(['empty/', 'new/b', 'new/c', 'new/deep/d', 'new/e']);
  await person.rowAction('new/', 'Copy');
  await person.field('Destination bucket').selectOption('backups');
  await person.submit();
  expect(await get('/backups/new/e')).toBe('content of a');
  const zip = await person.download(person.button('Download new/'));
  expect(
    await runOk('python3', [
      '-c',
      'import sys, zipfile; z = zipfile.ZipFile(sys.argv[1]); print(len(z.namelist()), z.read("new/deep/d"))',
      zip,
    ]),
  ).toBe("4 b'content of old/deep/d'\n");

  await person.link('Versions').click();
  await person.button('Enable').click();
  await person.button('Suspend').waitFor();
  await put(s3, '/work/new/e', 'second');
  await person.button('Restore new/e').waitFor();
  expect(readFileSync(await person.download(person.button('Download new/e').last()), 'utf8')).toBe(
    'content of a',
  );
  await person.button('Restore new/e').click();
  await until(async () => expect(await get('/work/new/e')).toBe('content of a'));
  await s3.send({ method: 'POST', path: '/work/unfinished?uploads' });
  await person.show('buckets');
  await person.button('Delete work').click();
  await person.submit({ Name: 'other' }, 'Type work');
  await person.submit({ Name: 'work' });
  expect(await get('/work')).toContain('NoSuchBucket');
});

test('a Swift large object is deleted with its segments', async () => {
  const { url, token } = await cloud.session();
  const manifest = JSON.stringify([{ path: '/segments/1' }]);
  for (const [path, body] of Object.entries({
    'My Films': '',
    segments: '',
    'segments/1': 'data',
    'My Films/old/film?multipart-manifest=put': manifest,
  }))
    expect(
      (await fetch(`${url}/${path}`, { method: 'PUT', headers: { 'X-Auth-Token': token }, body }))
        .status,
    ).toBe(201);
  await person.show('buckets/My%20Films');
  await person.button('Delete old/').click();
  await person.submit();
  expect(await keysIn('segments')).toEqual([]);
});

test('a delayed deletion spares an object that replaced the one shown', async () => {
  const { url, token } = await cloud.session();
  const putLarge = async (segment: string) => {
    const body = JSON.stringify([{ path: `/replaced/${segment}` }]);
    const sent = { method: 'PUT', headers: { 'X-Auth-Token': token }, body };
    expect((await fetch(`${url}/replaced/large?multipart-manifest=put`, sent)).status).toBe(201);
  };
  await person.holdUndo();
  await bucketWith('replaced', ['plain', 'one', 'two']);
  await putLarge('one');
  await person.page.reload();
  const replacements = {
    plain: () => put(s3, '/replaced/plain', 'new'),
    large: () => putLarge('two'),
  };
  for (const [key, replace] of Object.entries(replacements)) {
    await person.button(`Delete ${key}`).click();
    await replace();
    await person.skipUndo();
    await sees(`${key} was not deleted, because it has changed`);
  }
  expect([await get('/replaced/plain'), await get('/replaced/large')]).toEqual([
    'new',
    'content of two',
  ]);
  await person.settled();
  for (const key of Object.keys(replacements)) {
    await person.button(`Delete ${key}`).click();
    await person.skipUndo();
  }
  await until(async () => expect(await keysIn('replaced')).toEqual(['one']));
});

test('the audit log has a refused change as failed', () => auditRefusal(person, cloud));

test('a logout that fails says so, and one that succeeds empties every window', () =>
  logOutEverywhere(person, cloud));

test('the login dialog of an ended session cannot be dismissed', () => keepLoginDialog(person));

test('the quota form sets only the rate limits that were changed', () =>
  changeRates(person, cloud));

test('quota, CORS, Object Lock, tags and notifications reach S3', async () => {
  await bucketWith('ledger', ['a']);
  await person.link('Settings').click();
  await person.field('Objects').fill('1');
  await section('Quota').getByRole('button').click();
  await sees('Changes saved');
  await expect(put(s3, '/ledger/b')).rejects.toThrow('QuotaExceeded');
  await section('CORS').getByText('Add rule', { exact: true }).click();
  await person.submit({ 'Allowed origins': 'https://app.example' });
  expect(await get('/ledger?cors')).toContain('https://app.example');
  await person.button('Enable Object Lock').click();
  await person.submit();
  await person.field('Default retention').selectOption('GOVERNANCE');
  await person.field('Days').fill('3');
  await section('Object Lock').getByRole('button').click();
  await until(async () => expect(await get('/ledger?object-lock')).toContain('<Days>3</Days>'));
  await person.show('buckets/ledger?file=a');
  await person.field('Tag key').fill('year');
  await person.button('Add tag').click();
  await until(async () => expect(await get('/ledger/a?tagging')).toContain('year'));
  await person.button('Set legal hold').click();
  await person.button('Remove legal hold').waitFor();
  await person.button('Set retention').click();
  await person.submit({ 'Retain until (00:00 UTC)': '2099-01-01' });
  expect(await get('/ledger/a?retention')).toContain('2099-01-01');
  await person.show('buckets/ledger?tab=settings');
  await section('Event notifications').getByText('Add rule', { exact: true }).click();
  await person.submit({ 'Destination ARN': 'arn:aws:sqs:::other' }, 'destination');
  await person.submit({ 'Destination ARN': 'arn:aws:sqs:::hook' });
  expect(await get('/ledger?notification')).toContain('hook');
});

test('an access key has a name, an expiry and a time of last use', async () => {
  await person.show('access?new');
  await person.submit({ 'Name (optional)': 'nightly', 'Expiration date (optional)': '2099-01-02' });
  await person.button('Close').click();
  const cells = (row: Locator) => row.locator('.time').allTextContents();
  const named = person.page.getByRole('row').filter({ hasText: 'nightly' });
  await named.waitFor();
  expect((await cells(named)).join('|')).toMatch(/^\w.*\|Jan \d, 2099.*\|$/);
  await checkPage(person, 'access keys');
  await until(async () => {
    await person.page.reload({ waitUntil: 'networkidle' });
    expect((await cells(person.row(cloud.info.s3.access_key))).join('|')).toMatch(/\|Never\|\w/);
  });
});

test('the key of an IAM user opens one bucket, and the client configurations work as shown', async () => {
  await bucketWith('app', ['mine.txt']);
  await person.show('access/iam?new');
  await person.field('Scope').selectOption('app');
  await person.submit({ Name: 'app', 'Expiration date (optional)': '2099-01-01' });
  await person
    .row('app')
    .getByText(/^until Jan 1, 2099/)
    .waitFor();
  const snippet = async (client: string) => {
    await person.button(client).click();
    return person.page.locator('dialog code').textContent().then(String);
  };
  const options = { env: { ...cloud.s3Env(), RESTIC_PASSWORD: 'secret' } };
  const config = join(cloud.data, '..', 'rclone.conf');
  expect(await runOk('sh', ['-c', await snippet('aws')], options)).toContain('mine.txt');
  expect(await runOk('/usr/bin/python3', ['-c', await snippet('boto3')], options)).toContain(
    'mine.txt',
  );
  expect(await runOk('sh', ['-c', await snippet('restic')], options)).toContain(
    'created restic repository',
  );
  writeFileSync(config, await snippet('rclone'));
  const list = (bucket: string) => runOk('rclone', ['--config', config, 'ls', `pileus:${bucket}`]);
  expect(await list('app')).toContain('mine.txt');
  await expect(list('media')).rejects.toThrow('AccessDenied');
  await person.button('Close').click();
  await person.button('Edit app').click();
  expect(await person.field('Policy document (JSON)').inputValue()).toContain('2099-01-01');
  await person.button('Close').click();
  await person.button('Delete app').click();
  await person.submit();
  await expect(list('app')).rejects.toThrow('InvalidAccessKeyId');
});

function sparseFile(name: string, bytes: number): string {
  const path = join(cloud.data, '..', name);
  writeFileSync(path, name);
  truncateSync(path, bytes);
  return path;
}

test('a cancelled upload leaves no parts, and an interrupted one resumes after a reload', async () => {
  const { page } = person;
  const file = sparseFile('paused.bin', 20 * 1024 ** 2);
  const second = /partNumber=2$/;
  await bucketWith('uploads', []);
  // The request for the second part hangs.
  await page.route(second, () => undefined);
  await Promise.all([page.waitForRequest(second), person.upload(file)]);
  await person.button('Cancel paused.bin').click();
  await until(async () => expect(await get('/uploads?uploads')).not.toContain('paused.bin'));
  await Promise.all([page.waitForRequest(second), person.upload(file)]);
  page.once('dialog', (dialog) => dialog.accept());
  await page.reload();
  await page.unrouteAll();
  const [first] = await Promise.all([page.waitForRequest(/partNumber/), person.upload(file)]);
  expect(first.url()).not.toMatch(/partNumber=1$/);
  await person.row('paused.bin').getByText('20 MiB').waitFor();
});

test('a replication rule copies objects, shows their status and its failures, and can be deleted', async () => {
  await put(s3, '/copies');
  await bucketWith('originals', []);
  await person.link('Replication').click();
  await person.button('Add rule').click();
  await person.field('Destination').selectOption('copies');
  await person.submit({ Name: 'raw', Prefix: 'raw/' });
  await person.row('raw').getByText('Replicate existing objects').waitFor();
  for (const key of ['other', 'raw/a']) await put(s3, `/originals/${key}`, 'a');
  await until(async () => expect(await keysIn('copies')).toEqual(['raw/a']));
  await sees('No backlog');
  await person.show('buckets/copies/raw?file=a');
  await sees(/^Replica$/);
  await put(
    s3,
    '/copies?versioning',
    '<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>',
  );
  await put(s3, '/originals/raw/b', 'b');
  await person.show('buckets/originals?tab=replication');
  await sees(/Not replicated yet: 1 object.*Failing/);
  await checkPage(person, 'replication');
  await person.button('Delete raw').click();
  await person.submit();
  expect(await get('/originals?replication')).toContain('ReplicationConfigurationNotFound');
});

test('large: any of 100,000 objects in one folder is reached', async () => {
  const nameOf = (at: number) => `log-${String(at).padStart(6, '0')}.txt`;
  let next = 0;
  await put(s3, '/logs');
  await Promise.all(
    Array.from({ length: 32 }, async () => {
      while (next < 100_000) await put(s3, `/logs/${nameOf(next++)}`, 'line');
    }),
  );
  await person.show('buckets');
  const link = person.link('logs');
  await link.waitFor();
  const startMs = performance.now();
  await link.click();
  await sees(nameOf(0));
  const firstPageMs = Math.round(performance.now() - startMs);
  console.log(`first page after ${firstPageMs} ms`);
  for (let page = 1; page <= 10; page++) {
    await person.button('Next page').click();
    await sees(nameOf(page * 100));
  }
  await person.button('Previous page').click();
  await sees(nameOf(999));
  await person.button('Name').click();
  await person.button('Name').click();
  await sees(nameOf(99_999));
  await person.field('Find objects by prefix').fill('log-07654');
  await person.link(nameOf(76_543)).click();
  await sees(`s3://logs/${nameOf(76_543)}`);
  await person.button('Close').click();
  await person.page.keyboard.press('Control+k');
  await person.page.getByRole('combobox', { name: 'Search' }).fill('s3://logs/log-054321');
  await person.page.getByRole('option', { name: nameOf(54_321) }).click();
  await sees(`s3://logs/${nameOf(54_321)}`);
});

test('large: a 2 GiB upload survives a cut connection, and is read by its link and by aws', async () => {
  const { page } = person;
  const bytes = 2 * 1024 ** 3;
  await bucketWith('films', []);
  const before = await person.memoryBytes();
  expect(before).toBeGreaterThan(0);
  await Promise.all([
    page.waitForRequest(/partNumber=5$/),
    person.upload(sparseFile('film.bin', bytes)),
  ]);
  await sees(/iB\/s · .* left/);
  await Promise.all([
    page.waitForEvent('requestfailed', (request) => request.method() === 'PUT'),
    page.context().setOffline(true),
  ]);
  await page.context().setOffline(false);
  let growth = 0;
  await until(async () =>
    expect(
      await (async () => {
        growth = Math.max(growth, (await person.memoryBytes()) - before);
        return keysIn('films');
      })(),
    ).toEqual(['film.bin']),
  );
  console.log(`the browser grew by ${Math.round(growth / 1e6)} MB`);
  expect(growth).toBeLessThan(300e6);
  const answer = await fetch(await shareLinkOf(person, 'film.bin'), {
    headers: { Range: 'bytes=0-7' },
  });
  expect([await answer.text(), answer.headers.get('Content-Range')]).toEqual([
    'film.bin',
    `bytes 0-7/${bytes}`,
  ]);
  await runOk(
    'sh',
    [
      '-c',
      `aws --endpoint-url ${cloud.info.endpoints.s3} s3 cp s3://films/film.bin - | cmp - ${cloud.data}/../film.bin`,
    ],
    { env: cloud.s3Env() },
  );
  expect(
    person.faults.splice(0).filter((fault) => !fault.includes('ERR_INTERNET_DISCONNECTED')),
  ).toEqual([]);
});
