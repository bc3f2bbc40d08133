import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { recordProcess } from '#common/system/processes';
import { withCode } from '#common/testing/failures';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { starterFileOf } from '#server/process/pid-files';
import { renderFindings } from '../commands/doctor.ts';
import { checkRunningCloud } from '../second-start.ts';
import { documentFindings, documentWarnings, mayHaveOldDocuments } from './documents.ts';
import { findings } from './findings.ts';
import { hostNameFindings } from './host.ts';
import { ownerlessWarnings } from './ownerless-buckets.ts';
import { redactorOf } from './redactor.ts';
import { ownRuntime, runtimeWarnings } from './runtime.ts';

const scratch = fs.mkdtempSync(join(tmpdir(), 'pileus-doctor-'));
afterAll(() => fs.rmSync(scratch, { recursive: true }));

function madeFolder(cluster: object) {
  const folder = dataFolder(fs.mkdtempSync(join(scratch, 'data-')));
  fs.writeFileSync(folder.path('pileus.json'), JSON.stringify(cluster));
  fs.mkdirSync(folder.path('secrets'), { mode: 0o700 });
  return folder;
}
const cluster = {
  formatVersion: 1,
  clusterId: 'cluster-1',
  portBase: 1024,
  host: '127.0.0.1',
  only: 'storage',
};
const ofCloud = async (folder: ReturnType<typeof dataFolder>) =>
  // Findings about the test machine itself are ignored.
  (await findings(folder)).filter(({ what }) => !/ are free/.test(what));

test('lists causes before their effects, each with a remedy', async () => {
  const newer = madeFolder({ ...cluster, formatVersion: 99 });
  expect(await ofCloud(newer)).toMatchObject([{ what: expect.stringContaining('newer version') }]);

  const folder = madeFolder(cluster);
  fs.writeFileSync(folder.path('settings.yaml'), 'cloud: { devises: 3 }');
  fs.chmodSync(folder.path('secrets'), 0o755);
  expect(await ofCloud(folder)).toMatchObject([{ do: `chmod -R go= ${folder.path('secrets')}` }]);
  fs.chmodSync(folder.path('secrets'), 0o700);
  expect(await ofCloud(folder)).toMatchObject([
    {
      what: expect.stringContaining('devises'),
      do: `correct ${folder.path('settings.yaml')}`,
    },
  ]);
  fs.rmSync(folder.path('settings.yaml'));
  fs.mkdirSync(folder.path('log'));
  fs.writeFileSync(folder.path('log/start.log'), 'starting: …\npileus: The disk is full\n');
  const last = (await ofCloud(folder)).at(-1);
  expect(last?.what).toBe('The cloud is not running; its last start failed: The disk is full');
  expect(last?.do).toContain(`up --data ${folder.root}`);
  expect(await ofCloud(dataFolder(join(scratch, 'none')))).toMatchObject([
    { what: expect.stringContaining('There is no cloud') },
  ]);
});

test('lists invalid stored documents as plain text, and reports an incomplete scan', () => {
  const document = {
    resource: 'Bucket a\x1b[2J',
    cause: 'x\n2. \u202eü',
    remedy: 'y'.repeat(2_000),
  };
  expect(
    documentFindings([{ kind: 'policies', documents: [document], incomplete: 'no quorum' }]),
  ).toEqual([
    {
      what: 'Bucket a\\u{1b}[2J: x\\u{a}2. \\u{202e}ü',
      do: `${'y'.repeat(1_000)}…`,
      resource: 'Bucket a\\u{1b}[2J',
    },
    { what: 'Not all policies were checked: no quorum', do: expect.stringContaining('doctor') },
  ]);
});

test('a document whose meaning has changed is a warning, not a problem', () => {
  const warnings = [{ resource: 'bucket a', cause: 'it allows less', remedy: 'Check it' }];
  const scans = [{ kind: 'policies', documents: [], warnings, unlistedWarnings: 2 }];
  expect(documentFindings(scans)).toEqual([]);
  expect(documentWarnings(scans)).toEqual([
    'bucket a: it allows less. Check it',
    '2 more warnings about policies are not listed',
  ]);
});

test('buckets of deleted projects are named, with the command that lists them', () => {
  expect(ownerlessWarnings([])).toEqual([]);
  expect(ownerlessWarnings([...'abcdef'].map((name) => ({ name })))).toEqual([
    expect.stringMatching(/: a, b, c, d, e and others\. .* bucket list --deleted-projects$/),
  ]);
});

test('redacts secrets by value and by field name, and keeps common words', () => {
  const folder = madeFolder(cluster);
  const admin = {
    username: 'admin',
    password: 'grüne.Wiese',
    accessKey: 'AKAK1234',
    note: 'a long note',
  };
  fs.writeFileSync(folder.path('secrets/admin.json'), JSON.stringify(admin, null, 2));
  fs.writeFileSync(folder.path('secrets/salt'), 'c0ffee00c0ffee\n');
  fs.writeFileSync(folder.path('secrets/sealing.key'), Buffer.from('\x01binary\xffkey', 'latin1'));
  const redact = redactorOf(folder);
  const lines = [
    'login of admin with grüne.Wiese',
    'AKAK1234 c0ffee00c0ffee',
    Buffer.from('\x01binary\xffkey', 'latin1').toString('base64'),
    'url: postgresql://pileus:hunter2@db.example/pileus',
    'notificationTargets: a=https://chat.example/T0/x7, b=http://h:80?sig=x8, c=nats://x9@h',
    '{"url":"https://h/x1","stack":"at file:///pileus/main.ts:1"}',
    '{"adminPass":"x1","user_token": "t\\"2", "id": 7}',
    'secretKey: abc',
    'a long note about passwords',
  ];
  expect(redact(lines.join('\n')).split('\n')).toEqual([
    'login of admin with [secret]',
    '[secret] [secret]',
    '[secret]',
    'url: postgresql://pileus:[secret]@db.example/[secret]',
    'notificationTargets: a=https://chat.example/[secret] b=http://h:80?[secret] c=nats://[secret]@h',
    '{"url":"https://h/[secret]","stack":"at file:///pileus/main.ts:1"}',
    '{"adminPass":[secret],"user_token": [secret], "id": 7}',
    'secretKey: [secret]',
    'a long note about passwords',
  ]);
});

test('a host name is reported if it resolves to loopback only', async () => {
  const check = (name: string, address: string) => hostNameFindings(name, async () => [address]);
  expect((await check('cloud.example.org', '127.0.1.1'))[0]?.what).toContain('127.0.1.1');
  expect(await check('cloud.example.org', '192.0.2.2')).toEqual([]);
  expect(await check('localhost', '127.0.0.1')).toEqual([]);
});

test.each([
  ['a/node.yaml', 'a', 'data: .\ndevices: [4]', 'storage node', 'storage'],
  ['b.yaml', 'b', 'data: ./b\ndevices: []', 'API node', 'proxy controller gateway'],
  ['c/compute.yaml', 'c/data', 'data: ./data\ntunnel: {}', 'compute host', 'compute'],
])('the folder of %s is started with run, not with up', async (file, data, yaml, kind, roles) => {
  const folder = dataFolder(join(scratch, data));
  fs.mkdirSync(folder.path('secrets'), { recursive: true });
  fs.writeFileSync(join(scratch, file), `name: second\n${yaml}\n`);
  const command = `run ${roles} --config ${join(scratch, file)}`;
  expect(await ofCloud(folder)).toEqual([
    { what: `The ${kind} second is not running`, do: expect.stringContaining(command) },
  ]);
  await expect(call(folder, 'status')).rejects.toThrow(withCode('not-running', command));
});

test('a cloud is known to be starting from the moment that `up` has launched it', async () => {
  const folder = madeFolder(cluster);
  fs.mkdirSync(folder.path('run'));
  recordProcess(starterFileOf(folder), process.pid);
  await expect(call(folder, 'status')).rejects.toMatchObject({ code: 'starting' });
  expect(await ofCloud(folder)).toMatchObject([{ what: expect.stringContaining('is starting') }]);
});

test('doctor does not call a cloud with warnings flawless', () => {
  expect(renderFindings([], 0)).toBe('Nothing is wrong.');
  expect(renderFindings([], 2)).toBe('The cloud works, with the 2 warnings above.');
});

test.each([
  [{ portBase: 2048 }, 'runs with --port-base 1024'],
  [{ host: '0.0.0.0' }, 'runs with --host 127.0.0.1'],
])('a second up refuses %j', async (options, message) => {
  const [folder, same] = [madeFolder(cluster), { ...cluster, only: 'storage' as const }];
  await checkRunningCloud(folder, { ...same, replicas: undefined });
  const refused = checkRunningCloud(folder, { ...options, replicas: undefined });
  await expect(refused).rejects.toThrow(withCode('other-address', message));
});

test('the tested Node.js has everything, and under another the inactive parts are named', () => {
  expect(runtimeWarnings(ownRuntime())).toEqual([]);
  expect(runtimeWarnings({ ...ownRuntime(), version: '28.0.0', hasFlags: false })).toEqual([
    expect.stringMatching(/is 28.0.0, .* tested with 26.*Inactive: the tuning of V8[^;]*$/),
  ]);
});

test('only a cloud that may be older than 0.5 gets warnings about changed meanings', () => {
  const folders = [cluster, { ...cluster, firstFormatVersion: 5 }].map(madeFolder);
  expect(folders.map(mayHaveOldDocuments)).toEqual([true, false]);
});
