/** Creating an image from an object must not bypass the object store's authorization. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { SourceObject, UserObjects } from '#cloud/image';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import type { StoredContent } from '#core/disk-files/stored-content';
import type { Endpoints } from '#membership/endpoints';
import { createObjectService, type ObjectService } from '#objects';
import { accountOf, proxySettings, swiftSettings } from '#proxy';
import { userObjects } from '#server/control-plane/images/image-objects';
import { storedBytes } from '#server/control-plane/volumes/volume-objects';
import { type ObjectStore, objectCalls } from '#server/interfaces/storage-calls';
import { adaptIdentity } from '#server/workers/authenticator';
import { adminToken, call, inProject, logIn, textAt } from '../../core/identity/testing/client.ts';
import { startTestCloud, type TestCloud } from '../../core/identity/testing/cloud.ts';
import { createMemoryCluster } from '../../objects/testing/memory-cluster.ts';

const image = { account: '', container: 'images' };
const tokens: Record<string, string> = {};
const projects: Record<string, string> = {};
let cloud: TestCloud;
let service: ObjectService;
let store: ObjectStore;
let objects: UserObjects;

const nothing = /does not exist or is not readable/;
const bytes = (letter: string) => Buffer.alloc(40_000, letter);
const containerOf = (account: string, name: string) =>
  service.containers.open(accountOf(projects[account] ?? ''), name);
const put = async (account: string, name: string, object: string, more = {}) =>
  await service.objects.put({
    container: await containerOf(account, name),
    name: object,
    body: bytes(object[0] ?? 'x'),
    ...more,
  });
const find = (who: string, uri: string) =>
  objects.find(uri, { token: tokens[who] ?? '', projectId: projects[who.split('.')[0] ?? ''] });
const swift = (account: string, path: string) =>
  `http://127.0.0.1:1/v1/${accountOf(projects[account] ?? '')}/${path}`;

const whole = async (source: SourceObject) => await readAll(await objects.open(source));

async function readAll({ sizeBytes, read }: StoredContent): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of read(0, sizeBytes)) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

beforeAll(async () => {
  cloud = await startTestCloud();
  for (const [project, name, role] of [
    ['alpha', 'ann', 'member'],
    ['alpha', 'rob', 'reader'],
    ['beta', 'mallory', 'member'],
    ['beta', 'nobody', 'heat_stack_owner'],
  ] as const) {
    if (role === 'heat_stack_owner')
      await call(cloud, 'POST', '/v3/roles', {
        token: await adminToken(cloud),
        body: { role: { name: role } },
      });
    const password = `secret of ${name}`;
    const created = await cloud.identity.createUser({ project, name, password, role });
    projects[project] = created.projectId;
    tokens[`${project}.${name}`] = await logIn(cloud, {
      name,
      password,
      scope: inProject(project),
    });
  }
  image.account = accountOf((await cloud.identity.projectId('service')) ?? '');
  const cluster = createMemoryCluster(seededRandom(1));
  service = createObjectService({
    tables: cluster.tables,
    blobs: cluster.blobs,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    clock: systemClock,
    settings: { ...defaultsOf(proxySettings), inlineBytesMax: 1_000, containerCacheMs: 0 },
    random: seededRandom(2),
    soleCoordinator: true,
  });
  const read = { 'read-acl': `${projects.beta}:*` };
  for (const [account, name, system] of [
    ...[['alpha', 'secret', {}] as const, ['alpha', 'lent', read] as const],
    ...[['alpha', 'world', { 'read-acl': '.r:*' }] as const, ['beta', 'own', {}] as const],
  ])
    await service.containers.create({
      account: accountOf(projects[account] ?? ''),
      name,
      system,
    });
  await service.containers.create({ account: image.account, name: image.container });
  await put('alpha', 'secret', 'crown');
  await put('alpha', 'lent', 'gift');
  await put('alpha', 'world', 'news');
  await put('beta', 'own', 'mine');
  const base = 'http://127.0.0.1';
  const rules = {
    authenticator: adaptIdentity(cloud.identity),
    settings: defaultsOf(swiftSettings),
    secret: Buffer.alloc(32),
    clock: systemClock,
    random: seededRandom(1),
  };
  store = objectCalls(service, rules);
  objects = userObjects({
    objects: store,
    identity: cloud.identity,
    endpoints: { api: `${base}:3`, swift: `${base}:1`, s3: `${base}:2` } as Endpoints,
    imageAccount: image.account,
    imageContainer: image.container,
  });
});
afterAll(async () => {
  await service.close();
  await cloud.close();
});

test('a user who may GET an object may create an image from it', async () => {
  for (const [who, uri, letter] of [
    ['alpha.ann', swift('alpha', 'secret/crown'), 'c'],
    ['alpha.rob', 'swift://secret/crown', 'c'],
    ['beta.mallory', swift('alpha', 'lent/gift'), 'g'],
    ['beta.mallory', swift('alpha', 'world/news'), 'n'],
    ['beta.mallory', 'swift://own/mine', 'm'],
  ] as const) {
    const source = await find(who, uri);
    expect((await whole(source as SourceObject)).equals(bytes(letter)), uri).toBe(true);
  }
});

test('an object that the caller may not read appears to be missing', async () => {
  const { account } = image;
  const own = { container: await containerOf('beta', 'own'), body: Buffer.alloc(0) };
  const link = { kind: 'symlink' as const };
  const system = {
    'symlink-target': 'secret/crown',
    'symlink-account': accountOf(projects.alpha ?? ''),
  };
  await service.objects.put({ ...own, name: 'link', ...link, system });
  const ours = { 'symlink-target': 'images/content', 'symlink-account': account };
  await service.objects.put({ ...own, name: 'ours', ...link, system: ours });
  await service.objects.put({
    container: await service.containers.open(account, image.container),
    name: 'content',
    body: bytes('i'),
  });
  for (const [who, uri] of [
    ['beta.mallory', swift('alpha', 'secret/crown')],
    ['beta.mallory', swift('alpha', 'secret/none')],
    ['beta.mallory', swift('alpha', 'none/crown')],
    ['beta.mallory', 'swift://secret/crown'],
    ['beta.mallory', 's3://secret/crown'],
    ['beta.mallory', `http://127.0.0.1:2/secret/crown`],
    ['beta.mallory', `http://127.0.0.1:3/s3/secret/crown`],
    [
      'beta.mallory',
      `http://localhost:3/object-store/v1/${accountOf(projects.alpha ?? '')}/secret/crown`,
    ],
    ['beta.mallory', swift('alpha', 'secret%2Fcrown/x')],
    ['beta.mallory', swift('alpha', 'lent/../secret/crown')],
    ['beta.mallory', swift('beta', 'own/link')],
    ['beta.mallory', swift('beta', 'own/ours')],
    ['beta.mallory', `http://127.0.0.1:1/v1/${account}/images/content`],
    ['beta.nobody', 'swift://own/mine'],
    ['beta.forged', 'swift://own/mine'],
  ] as const)
    await expect(find(who, uri), `${who} ${uri}`).rejects.toThrow(nothing);
  // No user, not even an administrator, may refer to the account that stores images.
  tokens['alpha.root'] = await adminToken(cloud);
  await expect(
    find('alpha.root', `http://127.0.0.1:1/v1/${account}/images/content`),
  ).rejects.toThrow(nothing);
  // Foreign URLs and temporary URLs are not treated as local objects.
  for (const uri of [
    'http://127.0.0.1:9/v1/a/b/c',
    `${swift('alpha', 'secret/crown')}?temp_url_sig=x`,
  ])
    expect(await find('beta.mallory', uri)).toBeUndefined();
});

test('a manifest exposes its segments only to a caller who may read the whole account', async () => {
  const system = { 'x-object-manifest': 'secret/cr' };
  await put('alpha', 'lent', 'manifest', { body: Buffer.from('x'), system });
  await expect(find('beta.mallory', swift('alpha', 'lent/manifest'))).rejects.toThrow(nothing);
  const source = (await find('alpha.ann', swift('alpha', 'lent/manifest'))) as SourceObject;
  expect((await whole(source)).equals(bytes('c'))).toBe(true);
});

test.each(['slo', 'dlo'] as const)('a %s exposes no denied or internal segment', async (kind) => {
  const Resource = `arn:aws:s3:::${kind}/denied-1`;
  const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource }];
  const { container } = await service.containers.create({
    account: accountOf(projects.alpha ?? ''),
    name: kind,
    system: { 's3-policy': JSON.stringify({ Version: '2012-10-17', Statement }) },
  });
  const findManifest = async (prefix: string) => {
    const { info } = await put('alpha', kind, `${prefix}-1`);
    const body = Buffer.from(JSON.stringify([{ name: `/${kind}/${prefix}-1`, bytes: info.size }]));
    const system = {
      slo: { 'slo-etag': info.etag, 'slo-size': String(info.size) },
      dlo: { 'x-object-manifest': `${kind}/${prefix}` },
    }[kind];
    await put('alpha', 'secret', kind, { kind, body, system });
    return (await find('alpha.rob', `swift://secret/${kind}`)) as SourceObject;
  };
  const unreadable = /cannot be read|is not readable/;
  await expect(findManifest('denied')).rejects.toThrow(nothing);
  const source = await findManifest('allowed');
  expect((await whole(source)).equals(bytes('a'))).toBe(true);
  await service.containers.makeInternal(container);
  await expect(whole(source)).rejects.toThrow(unreadable);
  await expect(objects.share(source, 'stolen')).rejects.toThrow(unreadable);
});

test('an object replaced by a manifest with the same ETag after the request is not followed', async () => {
  const ref = { container: await containerOf('alpha', 'lent'), name: 'turncoat' };
  await put('alpha', 'lent', 'turncoat');
  const source = (await find('beta.mallory', swift('alpha', 'lent/turncoat'))) as SourceObject;
  await service.objects.update(ref, () => ({ system: { 'x-object-manifest': 'secret/cr' } }));
  await expect(whole(source)).rejects.toMatchObject({ code: 'source-changed' });
  await expect(objects.share(source, 'stolen')).rejects.toMatchObject({ code: 'source-changed' });
  const segment = await service.objects.head({
    ...ref,
    container: await containerOf('alpha', 'secret'),
    name: 'crown',
  });
  const { etag } = source;
  const manifest = [{ name: '/secret/crown', bytes: segment.size, hash: segment.etag }];
  await service.objects.put({
    ...ref,
    kind: 'slo',
    body: Buffer.from(JSON.stringify(manifest)),
    system: { 'slo-etag': etag, 'slo-size': String(segment.size) },
  });
  await expect(whole(source)).rejects.toMatchObject({ code: 'source-changed' });
  await expect(objects.share(source, 'stolen')).rejects.toMatchObject({ code: 'source-changed' });
});

const putIn = (name: string, more = {}) => put('alpha', 'secret', name, more);
const dynamic = (prefix: string) => ({ system: { 'x-object-manifest': `secret/${prefix}` } });
const linkTo = (name: string) => ({
  kind: 'symlink',
  body: Buffer.alloc(0),
  system: { 'symlink-target': `secret/${name}` },
});
const listing = (name: string) => ({
  kind: 'slo',
  body: Buffer.from(JSON.stringify([{ name: `/secret/${name}`, bytes: 40_000 }])),
  system: { 'slo-etag': '0'.repeat(32), 'slo-size': '40000' },
});
const remove = async (name: string) =>
  await service.objects.delete({ container: await containerOf('alpha', 'secret'), name });
const hold = (source: SourceObject, from = store) =>
  storedBytes({ objects: from, imageAccount: image.account }, source).hold('pin');

test.each<[string, object, () => Promise<unknown>]>([
  ['another prefix', dynamic('part'), () => putIn('large', dynamic('crown'))],
  ['another list', listing('part'), () => putIn('large', listing('crown'))],
  ['another nested list', listing('nested'), () => putIn('nested', listing('crown'))],
  ['a redirected symlink', listing('link'), () => putIn('link', linkTo('crown'))],
  ['a replaced segment', dynamic('part'), () => putIn('part', { body: bytes('c') })],
  ['a deleted segment', dynamic('part'), () => remove('part')],
  ['an added segment', dynamic('part'), () => putIn('part-2')],
])('a manifest is not read with %s after the request', async (what, manifest, change) => {
  await putIn('part');
  await putIn('part-2', { body: Buffer.alloc(0) });
  await putIn('nested', listing('part'));
  await putIn('link', linkTo('part'));
  await putIn('large', manifest);
  const source = (await find('alpha.ann', 'swift://secret/large')) as SourceObject;
  expect((await whole(source)).equals(bytes('p'))).toBe(true);
  await objects.share(source, what);
  const opened = await objects.open(source);
  await change();
  const changed = { code: 'source-changed' };
  await expect(objects.open(source)).rejects.toMatchObject(changed);
  await expect(objects.share(source, 'stolen')).rejects.toMatchObject(changed);
  await expect(hold(source)).rejects.toMatchObject(changed);
  const begun = await readAll(opened).then(
    (read) => (read.equals(bytes('p')) ? 'as requested' : 'other bytes'),
    (error) => error.code,
  );
  expect(['as requested', 'segment-changed']).toContain(begun);
});

test.each(['raced', 'large'])('%s is not shared if it changes after its check', async (name) => {
  await putIn('raced');
  await putIn('large', dynamic('raced'));
  const source = (await find('alpha.ann', `swift://secret/${name}`)) as SourceObject;
  expect(await hold(source)).toHaveLength(1);
  const late: ObjectStore['objects']['hold'] = async (request) => {
    await putIn('raced', { body: bytes('c') });
    return await store.objects.hold(request);
  };
  const racing = { ...store, objects: { ...store.objects, hold: late } };
  expect(await hold(source, racing)).toBeUndefined();
});

test('a token with access rules can refer only to objects that it may GET', async () => {
  const users = await call(cloud, 'GET', '/v3/users?name=ann', { token: await adminToken(cloud) });
  const userId = textAt(users, 'users.0.id');
  const credential = async (path: string) => {
    const created = await call(cloud, 'POST', `/v3/users/${userId}/application_credentials`, {
      token: tokens['alpha.ann'] ?? '',
      body: {
        application_credential: {
          name: path,
          secret: 'rules',
          access_rules: [{ service: 'object-store', method: 'GET', path }],
        },
      },
    });
    const id = textAt(created, 'application_credential.id');
    const method = 'application_credential';
    const answer = await call(cloud, 'POST', '/v3/auth/tokens', {
      body: { auth: { identity: { methods: [method], [method]: { id, secret: 'rules' } } } },
    });
    return String(answer.headers['x-subject-token']);
  };
  tokens['alpha.all'] = await credential(`/v1/${accountOf(projects.alpha ?? '')}/**`);
  tokens['alpha.lent'] = await credential(`/v1/${accountOf(projects.alpha ?? '')}/lent/**`);
  expect(await find('alpha.all', 'swift://secret/crown')).toMatchObject({ object: 'crown' });
  expect(await find('alpha.lent', 'swift://lent/gift')).toMatchObject({ object: 'gift' });
  await expect(find('alpha.lent', 'swift://secret/crown')).rejects.toThrow(nothing);
});
