/** Changes of a bucket through S3, Swift and the command, interleaved, against a model. */
import { once } from 'node:events';
import { request } from 'node:http';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { isFailure, seededRandom, systemClock } from '#common';
import { fetch } from '#common/testing/http';
import { exclusionsField, keepsLocks, replicationField, versioningOf } from '#objects';
import { bucketAdmin } from './admin/bucket-admin.ts';
import { type S3TestServer, startS3TestServer } from './s3/testing/s3-test-server.ts';

let world: S3TestServer;
const account = 'AUTH_blue';
const token = { 'x-auth-token': 'token-blue' };
const call = async (method: string, url: string, headers = {}) => {
  const answer = await fetch(url, { method, headers: { ...token, ...headers } });
  await answer.arrayBuffer();
  return answer.status;
};
beforeAll(async () => {
  world = await startS3TestServer();
  await call('PUT', `${world.endpoint}/copies`, { 'x-amz-bucket-object-lock-enabled': 'true' });
});
afterAll(() => world.close());

/** Starts a PUT, which is authorized on the bucket as it is now. The result sends its body. */
async function begin(path: string, body: string): Promise<() => Promise<number>> {
  const headers = { ...token, expect: '100-continue', 'content-length': body.length };
  const sent = request(`${world.endpoint}${path}`, { method: 'PUT', headers, agent: false });
  await once(sent, 'continue');
  return async () => (await once(sent.end(body), 'response'))[0].resume().statusCode;
}

const empty = {
  versioning: 'off',
  excludes: false,
  locks: false,
  replicates: false,
  archives: false,
};
type State = typeof empty;

const isValid = ({ versioning, excludes, locks, replicates, archives }: State) =>
  (!(locks || replicates) || (versioning === 'enabled' && !excludes)) &&
  !(archives && versioning !== 'off');

async function stateOf(name: string): Promise<State> {
  const { system } = await world.objects.containers.open(account, name);
  return {
    versioning: versioningOf({ system }),
    excludes: exclusionsField in system,
    locks: keepsLocks(system),
    replicates: replicationField in system,
    archives: 'versions-location' in system,
  };
}

const versioning = (status: string, more = '') =>
  `<VersioningConfiguration><Status>${status}</Status>${more}</VersioningConfiguration>`;
const lock =
  '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>';
const replication =
  '<ReplicationConfiguration><Role>r</Role><Rule><Status>Enabled</Status><Prefix/><Destination><Bucket>arn:aws:s3:::copies</Bucket></Destination></Rule></ReplicationConfiguration>';

type Start = (bucket: string) => Promise<() => Promise<number>>;
const s3 =
  (query: string, body: string): Start =>
  (bucket) =>
    begin(`/${bucket}?${query}`, body);
const swift =
  (headers: object): Start =>
  async (bucket) =>
  () =>
    call('POST', `${world.swift}/${account}/${bucket}`, headers);
const command =
  (isOn: boolean): Start =>
  async (container) =>
  () =>
    bucketAdmin(world.objects, { clock: systemClock })
      .setOptions({ account, container }, { versioning: isOn })
      .then(
        () => 200,
        (error) => (isFailure(error, 'conflict') ? 409 : Promise.reject(error)),
      );

const enable = () => ({ versioning: 'enabled', excludes: false });
const suspend = () => ({ versioning: 'suspended', excludes: false });
const turnOff = (state: State) => (state.versioning === 'off' ? {} : suspend());
const changes: readonly (readonly [Start, (state: State) => Partial<State>])[] = [
  [s3('versioning', versioning('Enabled')), enable],
  [s3('versioning', versioning('Suspended')), suspend],
  [
    s3('versioning', versioning('Enabled', '<ExcludeFolders>true</ExcludeFolders>')),
    () => ({ ...enable(), excludes: true }),
  ],
  [s3('object-lock', lock), () => ({ locks: true })],
  [s3('replication', replication), () => ({ replicates: true })],
  [
    async (bucket) => () => call('DELETE', `${world.endpoint}/${bucket}?replication`),
    () => ({ replicates: false }),
  ],
  [swift({ 'x-versions-enabled': 'true' }), enable],
  [swift({ 'x-versions-enabled': 'false' }), turnOff],
  [swift({ 'x-versions-location': 'old' }), () => ({ archives: true })],
  [swift({ 'x-remove-versions-location': 'x' }), () => ({ archives: false })],
  [command(true), enable],
  [command(false), turnOff],
];

test('a change succeeds exactly if it leaves valid settings, whatever ran meanwhile', async () => {
  const random = seededRandom(1);
  const refusals = new Set<number>();
  for (let round = 0; round < 30; round++) {
    const bucket = `round-${round}`;
    await call('PUT', `${world.endpoint}/${bucket}`);
    let state = empty;
    const begun = [];
    for (let step = 0; step < 10 || begun.length > 0; step++) {
      const [start, effect] = (step < 10 && changes[random.below(changes.length)]) || [];
      if (start && effect) begun.push({ finish: await start(bucket), effect });
      if (step < 2) continue;
      for (const { finish, effect } of begun.splice(random.below(begun.length), 1)) {
        const next = { ...state, ...effect(state) };
        const status = await finish();
        if (isValid(next)) state = next;
        else refusals.add(status);
        expect({ isDone: status < 300, ...(await stateOf(bucket)) }, `${round}, ${step}`).toEqual({
          isDone: isValid(next),
          ...state,
        });
      }
    }
  }
  expect(refusals).toEqual(new Set([400, 409]));
});

test('a change does not reach another bucket that has taken the name', async () => {
  const url = `${world.endpoint}/reborn`;
  await call('PUT', url);
  const finish = await begin('/reborn?versioning', versioning('Enabled'));
  await call('DELETE', url);
  await call('PUT', url);
  expect(await finish()).toBe(404);
  expect(await stateOf('reborn')).toEqual(empty);
});

test('a block of public access refuses a policy that was authorized before it', async () => {
  await call('PUT', `${world.endpoint}/closing`);
  const Resource = 'arn:aws:s3:::closing/*';
  const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource }];
  const finish = await begin('/closing?policy', JSON.stringify({ Statement }));
  await bucketAdmin(world.objects, { clock: systemClock }).setPublic(
    { account, container: 'closing' },
    { access: 'off', keepLinks: true },
  );
  expect(await finish()).toBe(403);
});

test('settings that another region accepted are taken, and can be changed and repaired', async () => {
  const { containers } = world.objects;
  const system = { 's3-object-lock': '', versioning: 'suspended' };
  const { container } = await containers.create({ account, name: 'old', system, isAdopted: true });
  expect(await (await swift({ 'x-container-meta-a': 'b' })('old'))()).toBe(204);
  expect(await (await command(true)('old'))()).toBe(200);
  await containers.update(container, () => ({ system, isAdopted: true }));
  expect(await stateOf('old')).toMatchObject({ locks: true, versioning: 'suspended' });
});

test('a container is not created with invalid settings', async () => {
  const headers = { 'x-versions-enabled': 'true', 'x-versions-location': 'old' };
  expect(await call('PUT', `${world.swift}/${account}/both`, headers)).toBe(400);
});

test('rules enter the work index through every API', async () => {
  const { containers, workIndex } = world.objects;
  const { container } = await containers.create({ account, name: 'ruled' });
  await containers.update(container, () => ({ system: { 's3-inventory': '{}' } }));
  const { entries } = await workIndex.list('inventory', undefined, 10);
  expect(entries).toEqual([{ account, name: 'ruled' }]);
});
