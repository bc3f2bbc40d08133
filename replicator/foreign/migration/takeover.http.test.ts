/** What keys and strangers may do after MinIO's IAM and bucket rules were taken over. */
// @slow
import { afterEach, beforeEach, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { fetch } from '#common/testing/http';
import { sourceFailure } from '#objects';
import { policyOf } from '../../../proxy/s3/testing/iam-client.ts';
import { startWithOwnClient } from '../../../proxy/s3/testing/own-requests.ts';
import { send } from '../../../proxy/s3/testing/signed-client.ts';
import { refuseCollisions } from './collisions.ts';
import { ItemLedger } from './item-ledger.ts';
import type { IamParts } from './lost-rights.ts';
import { type Migration, MigrationRecords } from './migration-records.ts';
import { type BucketDocuments, type IamExport, parseIamExport } from './minio-configuration.ts';
import { adminPath, OwnApi } from './own-api.ts';
import {
  disableOutdatedRules,
  readDocuments,
  revokePublicAccess,
  takeBucket,
} from './take-bucket.ts';
import { takeIam } from './take-iam.ts';

const account = 'AUTH_blue';
const secretKey = 'long secret';
let world: Awaited<ReturnType<typeof startWithOwnClient>>;
let api: OwnApi;
let migrations = 0;

beforeEach(async () => {
  world = await startWithOwnClient();
  api = new OwnApi(world.sendOwn);
  for (const path of ['/open', '/open/a', '/payroll', '/payroll/a']) await put(path);
});
afterEach(() => world.close());

const put = async (path: string, body = '') =>
  expect(await api.change({ method: 'PUT', path, body })).toBeUndefined();

/** Returns the notes by name. It continues the last migration only if `isResumed`. */
async function take(
  files: Record<string, unknown>,
  { isResumed = false, ...more }: Partial<IamParts & IamExport & { isResumed: boolean }> = {},
) {
  const records = new MigrationRecords(world.objects.records, Buffer.alloc(32));
  const migration: Migration = {
    ...{
      version: 1,
      id: `m${isResumed ? migrations : ++migrations}`,
      source: '/minio',
      account,
      state: 'configuring',
    },
    ...{ follows: false, bytesPerSecond: 0, startedUs: 0, error: '' },
  };
  const ledger = new ItemLedger(records, migration, await records.items(migration));
  const iam = { ...parseIamExport(files), ...more };
  await takeIam({ api, ledger, iam, rootKey: 'root', hasTrustedProxies: false, ...more });
  const items = (await records.items(migration)).filter(({ notes }) => notes.length > 0);
  return Object.fromEntries(items.map(({ name, notes }) => [name, notes.join(' ')]));
}

/** The buckets whose object the key reads. */
async function reads(accessKey: string): Promise<string> {
  const key = { accessKey, secret: secretKey, project: '' };
  const read: string[] = [];
  for (const bucket of ['open', 'payroll']) {
    const { status } = await send(world, { key, path: `/${bucket}/a` });
    expect([200, 403]).toContain(status);
    if (status === 200) read.push(bucket);
  }
  return read.join();
}

const rule = (Effect: string, bucket: string, more = {}) => ({
  ...{ Effect, Action: ['s3:GetObject'], Resource: [`arn:aws:s3:::${bucket}/*`] },
  ...more,
});
const policy = (...statements: object[]): unknown => JSON.parse(policyOf(...statements));
const keyOf = (parent: string, text = '') => ({
  ...{ parent, secretKey },
  claims: { sessionPolicy: btoa(text) },
});
const ann = { users: { ann: { secretKey } }, user_mappings: { ann: { policy: 'readwrite' } } };
const intranet = { 'aws:SourceIp': ['127.0.0.0/8'] };

test.each([
  ['staff', 'enabled', 'closed', 'open'],
  ['staff', 'disabled', 'closed', ''],
  ['staff', 'disabled', '', ''],
  // Pileus refuses this name.
  ['all staff', 'enabled', '', 'open,payroll'],
  ['all staff', 'enabled', 'closed', ''],
  ['all staff', 'disabled', '', ''],
])('a member of %j, which is %s and has %j, reads %j', async (group, status, attached, read) => {
  await take({
    ...ann,
    policies: { closed: policy(rule('Deny', 'payroll')) },
    groups: { [group]: { members: ['ann'], status } },
    group_mappings: { [group]: { policy: attached } },
    svcaccts: { app: keyOf('ann') },
  });
  expect([await reads('ann'), await reads('app')]).toEqual([read, read]);
});

test('a member gets its rights back when its group is enabled', async () => {
  await take({ ...ann, groups: { staff: { members: ['ann'], status: 'disabled' } } });
  await put(adminPath('set-group-status', { group: 'staff', status: 'enabled' }));
  expect(await reads('ann')).toBe('open,payroll');
});

test.each([
  ['nothing', {}],
  ['group staff', { groups: { staff: { members: ['ann', 'bob'], status: 'disabled' } } }],
  ['group staff', { group_mappings: {} }],
  ['policy all', { policies: { all: policy(rule('Allow', 'other')) } }],
  ['policy all', { policies: {} }],
])('a late user and a late key gain no right when %s has changed: %j', async (changed, change) => {
  const first = {
    policies: { all: policy(rule('Allow', '*')) },
    users: ann.users,
    groups: { staff: { members: ['ann'] } },
    group_mappings: { staff: { policy: 'all' } },
  };
  await take(first);
  const late = {
    users: { ...ann.users, bob: { secretKey } },
    groups: { staff: { members: ['ann', 'bob'] } },
    svcaccts: { app: keyOf('ann') },
  };
  const { bob, app } = await take({ ...first, ...late, ...change }, { isResumed: true });
  const [read, note] =
    changed === 'nothing'
      ? ['open,payroll', undefined]
      : ['', expect.stringContaining(`disabled, because the ${changed} changed`)];
  expect([await reads('bob'), await reads('app'), bob, app]).toEqual([read, read, note, note]);
});

test('a late key of a user that was disabled meanwhile is off', async () => {
  await take(ann);
  const late = { users: { ann: { secretKey, status: 'off' } }, svcaccts: { app: keyOf('ann') } };
  const { app } = await take({ ...ann, ...late }, { isResumed: true });
  expect([await reads('app'), app]).toEqual(['', expect.stringContaining('the user ann changed')]);
});

test('a disabled user, its keys and a key that was off read nothing', async () => {
  await take({
    ...{ ...ann, users: { ann: { secretKey, status: 'off' } } },
    svcaccts: { app: keyOf('ann'), off: { ...keyOf('root'), status: 'off' } },
  });
  expect([await reads('ann'), await reads('app'), await reads('off')]).toEqual(['', '', '']);
});

test.each([
  ['null', 'open,payroll'],
  ['{}', 'open,payroll'],
  ['{"Version":"","Statement":null}', 'open,payroll'],
  ['{"Version":"","Statement":[]}', ''],
  ['{"Version":"2012-10-17","Statement":[]}', ''],
  ['{"Version":"2012-10-17","Statement":null}', ''],
  [policyOf(rule('Allow', 'open')), 'open'],
])('a key with the policy %s reads %j', async (text, read) => {
  const svcaccts = { app: keyOf('ann', text), deploy: keyOf('root', text) };
  expect(await take({ ...ann, svcaccts })).toEqual({});
  expect([await reads('app'), await reads('deploy')]).toEqual([read, read]);
});

test("root's keys are off if root's access was", async () => {
  const svcaccts = { app: keyOf('ann'), deploy: keyOf('root') };
  const notes = await take({ ...ann, svcaccts }, { isRootOff: true });
  expect(Object.keys(notes).sort()).toEqual(['(root)', 'deploy']);
  expect([await reads('app'), await reads('deploy')]).toEqual(['open,payroll', '']);
});

test("the keys of a user that has the administrator's name stay that user's", async () => {
  await take({ users: ann.users, svcaccts: { app: keyOf('ann') } }, { rootKey: 'ann' });
  expect(await reads('app')).toBe('');
});

test.each([
  [false, 'open'],
  [true, 'open,payroll'],
])('with trusted proxies %s, a condition on the address leaves %j', async (trusts, read) => {
  const inside = [
    rule('Allow', 'open'),
    rule('Allow', '*', { Condition: { IpAddress: intranet } }),
  ];
  const outside = [
    rule('Allow', '*'),
    rule('Deny', 'payroll', { Condition: { NotIpAddress: intranet } }),
  ];
  const files = {
    policies: { inside: policy(...inside), outside: policy(...outside) },
    users: { ann: { secretKey }, bob: { secretKey } },
    user_mappings: { ann: { policy: 'inside' }, bob: { policy: 'outside' } },
    svcaccts: { app: keyOf('root', policyOf(...inside)) },
  };
  const notes = await take(files, { hasTrustedProxies: trusts });
  expect([await reads('ann'), await reads('bob'), await reads('app')]).toEqual([read, read, read]);
  expect(Object.keys(notes).sort()).toEqual(trusts ? [] : ['app', 'inside', 'outside']);
});

const refusal = (buckets: string[], files: Record<string, unknown> = {}) => {
  const { context } = world.objects.internals;
  return refuseCollisions({ api, context, account }, buckets, parseIamExport(files));
};
const publicPolicy = (bucket: string, Effect = 'Allow', more = {}) =>
  policyOf(rule(Effect, bucket, { Principal: '*', ...more }));

test('every name that Pileus already uses is refused', async () => {
  const files = {
    ...{ ...ann, policies: { own: policy(rule('Allow', '*')) } },
    ...{ groups: { staff: {} }, svcaccts: { app: keyOf('ann') } },
  };
  for (const path of ['/empty', '/default', '/guarded']) await put(path);
  await put('/default?policy=', publicPolicy('default'));
  await put('/guarded?policy=', publicPolicy('guarded', 'Deny'));
  await send(world, { method: 'PUT', path: '/listed', headers: { 'x-amz-acl': 'public-read' } });
  await refusal(['new', 'empty', 'default'], files);
  await take(files);
  await expect(refusal(['open', 'guarded', 'listed'], files)).rejects.toThrow(
    withCode(
      'import-refused',
      'bucket open, bucket guarded, bucket listed, policy own, group staff, user ann, service account app.',
    ),
  );
});

test.each([
  { users: ann.users, user_mappings: { ann: { policy: 'readonly' } } },
  { groups: { staff: {} }, group_mappings: { staff: { policy: 'readonly' } } },
])('a changed built-in policy is refused once somebody in Pileus has it', async (own) => {
  const files = { policies: { readonly: policy(rule('Allow', 'payroll')) } };
  await refusal([], files);
  await take(own);
  await expect(refusal([], files)).rejects.toThrow(withCode('import-refused', 'policy readonly'));
  expect(await take(files)).toEqual({ readonly: expect.stringContaining('would replace') });
});

test("MinIO's users do not get a built-in policy that Pileus has changed", async () => {
  await put(adminPath('add-canned-policy', { name: 'writeonly' }), policyOf(rule('Allow', '*')));
  const files = { users: ann.users, user_mappings: { ann: { policy: 'writeonly' } } };
  await expect(refusal([], files)).rejects.toThrow(withCode('import-refused', 'policy writeonly'));
  expect(await take(files)).toEqual({ ann: expect.stringContaining('lacks the policy') });
  expect(await reads('ann')).toBe('');
});

const createKey = (name: string) => world.objects.keys.makeKey(name);
const takeOpen = (documents: BucketDocuments, startImport = async () => {}) =>
  takeBucket({ api, hasTrustedProxies: false, startImport, createKey }, 'open', documents);
const strangerGets = async () => (await fetch(`${world.endpoint}/open/a`)).status;

test('a public default bucket is private before its objects arrive', async () => {
  await put('/open?policy=', publicPolicy('open'));
  const seen = [await strangerGets()];
  const notes = await takeOpen({}, async () => void seen.push(await strangerGets()));
  expect([seen, notes]).toEqual([[200, 403], [expect.stringContaining('was removed')]]);
});

test('a migrated bucket accepts and ignores a public ACL, as it did in MinIO', async () => {
  expect(await takeOpen({})).toEqual([]);
  const upload = { method: 'PUT', path: '/open/a', headers: { 'x-amz-acl': 'public-read' } };
  expect([(await send(world, upload)).status, await strangerGets()]).toEqual([200, 403]);
});

test('the clients of a migrated bucket can still name its KMS key, but no other', async () => {
  const rule = '<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>hr</KMSMasterKeyID>';
  await takeOpen({ encryption: rule });
  const statuses = [];
  for (const key of ['hr', 'arn:aws:kms:hr', 'rh']) {
    const sse = 'x-amz-server-side-encryption';
    const headers = { [sse]: 'aws:kms', [`${sse}-aws-kms-key-id`]: key };
    statuses.push((await send(world, { method: 'PUT', path: '/open/a', headers })).status);
  }
  expect(statuses).toEqual([200, 200, 400]);
});

test("a bucket that is made private loses MinIO's policy, but not the operator's", async () => {
  const policy = publicPolicy('open');
  const after = (now: BucketDocuments) => revokePublicAccess(api, 'open', now).then(strangerGets);
  await takeOpen({ policy });
  expect([await after({ policy }), await after({})]).toEqual([200, 403]);
  await put('/open?policy=', policy);
  expect(await after({})).toBe(200);
});

test('a bucket whose policy in MinIO keeps only a Deny becomes private', async () => {
  const denying = { policy: publicPolicy('open', 'Deny') };
  await takeOpen({ policy: publicPolicy('open') });
  expect(await revokePublicAccess(api, 'open', denying).then(strangerGets)).toBe(403);
  await takeOpen(denying);
  expect(await revokePublicAccess(api, 'open', denying)).toBe(false);
});

test('a bucket whose policy in MinIO allows less loses it, and one that allows more does not', async () => {
  const allowing = (...paths: string[]) => {
    const Resource = paths.map((path) => `arn:aws:s3:::open/${path}`);
    return { policy: publicPolicy('open', 'Allow', { Resource }) };
  };
  const after = (now: BucketDocuments) => revokePublicAccess(api, 'open', now).then(strangerGets);
  await takeOpen(allowing('a', 'b'));
  expect([await after(allowing('c', 'b', 'a')), await after(allowing('b'))]).toEqual([200, 403]);
});

test('a bucket for the intranet is not opened to the clients of a proxy', async () => {
  const policy = publicPolicy('open', 'Allow', { Condition: { IpAddress: intranet } });
  expect(await takeOpen({ policy })).toEqual([expect.stringContaining('api.trustedProxies')]);
  expect(await strangerGets()).toBe(403);
});

const noncurrent = (inner: string) =>
  `<NoncurrentVersionExpiration>${inner}</NoncurrentVersionExpiration>`;
const keepFive = '<NewerNoncurrentVersions>5</NewerNoncurrentVersions>';
const lifecycleOf = (action: string) =>
  `<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix></Prefix></Filter>${action}</Rule></LifecycleConfiguration>`;

test.each([
  '<Expiration><Days>3</Days></Expiration>',
  '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>',
  noncurrent('<NoncurrentDays>1</NoncurrentDays>'),
  noncurrent(keepFive),
  noncurrent(`<NoncurrentDays>1</NoncurrentDays>${keepFive}`),
  noncurrent('<MaxNoncurrentVersions>5</MaxNoncurrentVersions>'),
])('the lifecycle action %s is taken', async (action) => {
  expect(await takeOpen({ lifecycle: lifecycleOf(action) })).toEqual([]);
  expect(await api.find('/open?lifecycle=')).toContain(action.replaceAll('Max', 'Newer'));
});

test.each(['', keepFive.replace('5', '0'), `${keepFive}<WithoutDays>true</WithoutDays>`])(
  'an expiration of noncurrent versions with %j is refused',
  async (inner) => {
    const notes = await takeOpen({ lifecycle: lifecycleOf(noncurrent(inner)) });
    expect(notes).toEqual([expect.stringContaining('rule r was left')]);
  },
);

test('a rule without days is stored with the day that earlier releases need', async () => {
  await takeOpen({ lifecycle: lifecycleOf(noncurrent(keepFive)) });
  const { system } = await world.objects.containers.open(account, 'open');
  expect(system['s3-lifecycle']).toContain('<NoncurrentDays>1</NoncurrentDays><WithoutDays>');
});

test('a rule with tags is disabled only if they differ, and a missing bucket has none', async () => {
  const documents = (x: string, y: string) => ({
    lifecycle: lifecycleOf('<Expiration><Days>3</Days></Expiration>').replace(
      '<Prefix></Prefix>',
      `<And><Tag><Key>x</Key><Value>${x}</Value></Tag><Tag><Key>y</Key><Value>${y}</Value></Tag></And>`,
    ),
  });
  await takeOpen(documents('yes', 'no'));
  expect(await disableOutdatedRules(api, 'open', documents('yes', 'no'))).toBe(false);
  expect(await disableOutdatedRules(api, 'open', documents('no', 'yes'))).toBe(true);
  expect(await api.find('/open?lifecycle=')).toContain('Disabled');
  expect(await disableOutdatedRules(api, 'missing', {})).toBe(false);
});

test('a rule that MinIO only writes in another form stays enabled', async () => {
  const lifecycle = lifecycleOf(
    '<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration><NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>',
  ).replace('<Prefix>', '<Prefix>Bob&#39;s &#34;logs&#34;');
  expect(await takeOpen({ lifecycle })).toEqual([]);
  expect(await disableOutdatedRules(api, 'open', { lifecycle })).toBe(false);
});

test('a stray folder, and a bucket whose rules are damaged, are only left', async () => {
  const damage = sourceFailure('Its checksum is wrong', { facts: { isDamaged: true } });
  const minio = { documents: () => Promise.reject(damage) };
  expect(await readDocuments(minio, 'My_Files')).toContain('not that of a bucket');
  expect(await readDocuments(minio, 'photos')).toContain('checksum');
});

test.each([
  ['', {}, [true, true]],
  ['ann', { users: { ann: { secretKey, status: 'off' } } }, [false, false]],
  ['ann,app', { users: {}, svcaccts: {} }, [false, false]],
  ['staff', { groups: { staff: { members: ['ann'], status: 'disabled' } } }, [false, false]],
  ['app', { svcaccts: { app: { ...keyOf('ann'), status: 'off' } } }, [true, false]],
  ['app', { svcaccts: {} }, [true, false]],
])('access that MinIO revokes meanwhile ends for %j: %j', async (names, change, mayRead) => {
  const first = {
    ...ann,
    groups: { staff: { members: ['ann'] } },
    svcaccts: { app: keyOf('ann') },
  };
  await take(first);
  const notes = await take({ ...first, ...change }, { isResumed: true });
  expect([await reads('ann'), await reads('app')].map(Boolean)).toEqual(mayRead);
  expect(Object.keys(notes).sort().join()).toBe(names);
});

const [open, payroll] = [rule('Allow', 'open'), rule('Allow', 'payroll')];
const heldPolicies = {
  own: policy(open),
  ofStaff: policy(payroll),
  more: policy(rule('Allow', 'x')),
  no: policy(rule('Deny', 'x')),
};

test.each([
  ['', { users: { ann: { secretKey: 'another secret' } } }],
  ['', { user_mappings: {} }],
  ['', { user_mappings: { ann: { policy: 'own,no' } } }],
  ['', { groups: {} }],
  ['', { group_mappings: {} }],
  ['', { policies: { ...heldPolicies, ofStaff: policy(rule('Allow', 'x')) } }],
  ['', { policies: { ...heldPolicies, own: policy(open, rule('Deny', 'x')) } }],
  ['ann', { svcaccts: { app: { ...keyOf('ann'), secretKey: 'another secret' } } }],
  ['ann', { svcaccts: { app: keyOf('ann', policyOf(open)) } }],
  ['ann,app', { svcaccts: { app: { ...keyOf('ann'), description: 'new' } } }],
  ['ann,app', { user_mappings: { ann: { policy: 'more,own' } } }],
  ['ann,app', { group_mappings: { staff: { policy: 'more,ofStaff' } } }],
  ['ann,app', { groups: { staff: { members: ['ann'] }, other: { members: ['ann'] } } }],
  ['ann,app', { policies: { ...heldPolicies, own: policy(payroll, open) } }],
])(
  'a new secret or a lost right ends access, and a gain does not: %j read after %j',
  async (readers, change) => {
    const first = {
      policies: heldPolicies,
      users: ann.users,
      user_mappings: { ann: { policy: 'own' } },
      groups: { staff: { members: ['ann'] } },
      group_mappings: { staff: { policy: 'ofStaff' } },
      svcaccts: { app: keyOf('ann') },
    };
    await take(first);
    await take({ ...first, ...change }, { isResumed: true });
    const found = [(await reads('ann')) && 'ann', (await reads('app')) && 'app'];
    expect(found.filter(Boolean).join()).toBe(readers);
  },
);
