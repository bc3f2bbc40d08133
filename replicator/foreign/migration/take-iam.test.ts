/** What a migration sends when the admin API refuses a step. See also `takeover.http.test.ts`. */
import { expect, test } from 'vitest';
import { hookedService } from '../../../objects/testing/hooked-service.ts';
import { ItemLedger } from './item-ledger.ts';
import { type Migration, MigrationRecords } from './migration-records.ts';
import { type IamExport, parseIamExport, replicatorKey } from './minio-configuration.ts';
import { OwnApi } from './own-api.ts';
import { takeIam } from './take-iam.ts';

const secretKey = 'long secret';
const policyOf = (Effect: string, more = {}) => ({
  Version: '2012-10-17',
  Statement: [{ Effect, Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::*'], ...more }],
});
const files = {
  policies: { open: policyOf('Allow'), closed: policyOf('Deny') },
  groups: { one: { members: ['ann'] }, two: { members: ['ann'] } },
  users: { ann: { secretKey } },
  svcaccts: { app: { parent: 'ann', secretKey } },
};
const migration: Migration = {
  ...{ version: 1, id: 'm', source: '/minio', account: 'a', state: 'configuring' },
  ...{ follows: false, bytesPerSecond: 0, startedUs: 0, error: '' },
};
const enabling = 'set-user-status?accessKey=ann&status=enabled';

/** The API refuses the changes that match, and has only what `find` returns. */
function start(refused = /^$/, find: (path: string) => object | undefined = () => undefined) {
  const records = new MigrationRecords(hookedService().service.records, Buffer.alloc(32));
  return async (change = {}, more: Partial<IamExport> = {}) => {
    let sent = '';
    const api = new OwnApi(async ({ method, path, body = '' }) => {
      const line = `${path} ${body}`;
      const found = method === 'GET' ? find(path) : refused.test(line) ? undefined : {};
      if (method !== 'GET') sent += `${line}\n`;
      return { status: found ? 200 : 400, body: JSON.stringify(found), code: '', message: 'No' };
    });
    const ledger = new ItemLedger(records, migration, await records.items(migration));
    const iam = { ...parseIamExport({ ...files, ...change }), ...more };
    await takeIam({ api, ledger, iam, rootKey: 'root', hasTrustedProxies: false });
    const items = (await records.items(migration)).filter(({ notes }) => notes.length > 0);
    const notes = Object.fromEntries(items.map(({ name, notes }) => [name, notes.join(' ')]));
    return { sent, notes, noted: Object.keys(notes).sort().join() };
  };
}

test.each([
  ['user', /^$/, '', true],
  ['user', /name=open/, 'ann,open', true],
  ['user', /name=closed/, 'ann,closed', false],
  ['user', /attach.*closed/, 'ann', false],
  ['user', /add-user/, 'ann,app', false],
  ['group', /attach.*open/, 'two', true],
  ['group', /attach.*closed/, 'ann,two', false],
  ['group', /set-group-status.*one/, 'ann,one', true],
  ['group', /"two","members":\["ann/, 'ann', false],
])('a %s has a Deny, and %s is refused', async (holder, refused, names, isEnabled) => {
  const mapping = { [holder === 'user' ? 'ann' : 'two']: { policy: 'unknown,open,closed' } };
  const { sent, noted } = await start(refused)({ [`${holder}_mappings`]: mapping });
  expect([noted, sent.includes(enabling)]).toEqual([names, isEnabled]);
  expect(sent).not.toMatch(/unknown|"off"|group=\w+&status=disabled/);
});

test("LDAP's users and the replicator's key are left", async () => {
  const svcaccts = { [replicatorKey]: { parent: 'root', secretKey } };
  const { sent, noted } = await start()({ svcaccts }, { external: ['a', 'b'] });
  expect([noted, sent.includes(replicatorKey)]).toEqual(['a,b', false]);
});

test('only a revocation that was accepted is reported as done', async () => {
  const take = start(/update-service-account/);
  await take();
  const { notes } = await take({ users: {}, svcaccts: {} });
  expect(notes).toEqual({ ann: expect.stringContaining('turned off') });
});

test('a key that was off gets no note, and one that exists is not added again', async () => {
  let lookups = 0;
  const take = start(/^$/, (path) => (path.endsWith('=app') && lookups++ > 0 ? {} : undefined));
  expect((await take()).sent).not.toContain('add-service-account');
  const off = (parent: string) => ({ parent, secretKey, status: 'off' });
  const svcaccts = { ...files.svcaccts, a: off('ann'), b: off('root') };
  const { noted, sent } = await take({ svcaccts, groups: {} }, { isRootOff: true });
  expect([noted, sent.match(/"status":"off"/g)?.length]).toEqual(['(root),ann', 2]);
});

test('a built-in policy is stored only if it differs', async () => {
  const find = (path: string) =>
    /canned/.test(path)
      ? { Policy: policyOf('Allow') }
      : /list-users|groups/.test(path)
        ? []
        : undefined;
  const { sent } = await start(/^$/, find)();
  expect(sent.match(/(?<=add-canned-policy\?name=)\w+/g)).toEqual(['closed']);
});

test('a policy that allows only by address is left', async () => {
  const Condition = { IpAddress: { 'aws:SourceIp': ['127.0.0.0/8'] } };
  const { sent, noted } = await start()({ policies: { inside: policyOf('Allow', { Condition }) } });
  expect([noted, sent.includes('inside')]).toEqual(['inside', false]);
});

test('what is disabled at the source is disabled here, at once or later', async () => {
  const groups = { one: { members: ['ann'], status: 'disabled' } };
  const take = start();
  await take();
  expect((await take({ groups, svcaccts: {} })).sent).toMatch(/one&status=disabled.*"off"/s);
  const users = { ...files.users, bob: { secretKey, status: 'off' } };
  const { sent } = await start(/set-group-status/)({ groups, users });
  expect(sent).toMatch(/add-user\?accessKey=bob/);
  expect(sent).not.toContain('status=enabled');
});

test('a built-in policy that Pileus has changed is not attached, but a taken one is', async () => {
  let lookups = 0;
  const isThere = (path: string) => /readonly/.test(path) || (/=open/.test(path) && lookups++ > 1);
  const take = start(/^$/, (path) => (isThere(path) ? { CreateDate: '' } : undefined));
  const { sent } = await take({ user_mappings: { ann: { policy: 'readonly,writeonly,open' } } });
  expect(sent.match(/(?<="policies":\[")\w+/g)).toEqual(['writeonly', 'open']);
});

test("late users and keys of a changed group are off, except root's keys", async () => {
  const take = start();
  await take();
  const { sent, noted } = await take({
    groups: { one: { members: ['bob', 'root'] } },
    group_mappings: { one: { policy: 'open' } },
    users: { bob: { secretKey } },
    svcaccts: { a: { parent: 'bob', secretKey }, b: { parent: 'root', secretKey } },
  });
  expect([noted, sent.includes('status=enabled')]).toEqual(['a,ann,app,bob,one', false]);
  expect(sent).toContain('"targetUser":"bob","status":"off"');
});

test("only root's keys lack an owner, and are off with root", async () => {
  const svcaccts = { a: { parent: 'root', secretKey }, b: { parent: 'nobody', secretKey } };
  const { sent, noted } = await start()({ svcaccts }, { isRootOff: true });
  expect([noted, sent.match(/"accessKey":.*/g)]).toEqual([
    '(root),a,b',
    ['"accessKey":"a","status":"off"}'],
  ]);
  const ofUser = await start()({ svcaccts, users: { root: { secretKey } } }, { isRootOff: true });
  expect(ofUser.sent).toContain('"targetUser":"root"}');
});

test.each([
  ['Allow', policyOf('Allow')],
  ['Deny', { ...policyOf('Allow'), Statement: [] }],
])('a key gets %s for the policy %j', async (effect, policy) => {
  const claims = { sessionPolicy: btoa(JSON.stringify(policy)) };
  const { sent } = await start()({ svcaccts: { app: { ...files.svcaccts.app, claims } } });
  expect(sent.split('add-service-account')[1]).toContain(effect);
});
