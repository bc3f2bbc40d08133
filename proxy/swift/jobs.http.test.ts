/** Container sync between two clusters, the expirer, the account reaper, and encryption. */
// @slow

import * as http from 'node:http';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { systemClock, VirtualClock } from '#common';
import { until } from '#common/testing/until';
import { SwiftClient } from '../testing/swift-client.ts';
import { deletionSet, withDeletionNotes } from './containers/synced-writes.ts';
import { readNote, writeNote } from './notes.ts';
import { queueExpiry } from './objects/expirer.ts';

const account = 'AUTH_id-demo';

/** Runs `meanwhile` between a request's HEAD of an object and its write. */
function afterHead({ server }: SwiftClient, name: string, meanwhile: () => Promise<unknown>): void {
  const { objects } = server.objects;
  const head = objects.head.bind(objects);
  const spy = vi.spyOn(objects, 'head').mockImplementation(async (...ref) => {
    const found = await head(...ref);
    if (ref[0].name !== name) return found;
    spy.mockRestore();
    await meanwhile();
    return found;
  });
}

describe('container sync', () => {
  let here: SwiftClient;
  let there: SwiftClient;
  beforeAll(async () => {
    there = await SwiftClient.open({
      syncRealms: 'realm=shared realm/there=http://127.0.0.1:1/v1',
    });
    const realms = `realm=shared realm/there=${there.server.origin}/v1`;
    here = await SwiftClient.open({ syncRealms: realms, syncIntervalMs: 30 });
    await there.put('/copy', '', { 'X-Container-Sync-Key': 'key' });
    await here.put('/original', '', {
      'X-Container-Sync-To': '//realm/there/AUTH_id-demo/copy',
      'X-Container-Sync-Key': 'key',
    });
  });
  afterAll(async () => {
    await here.close();
    await there.close();
  });

  test('syncs objects with their metadata, then their deletion', async () => {
    const sent = { 'X-Object-Meta-Colour': 'red', 'Content-Type': 'text/css' };
    await here.put('/original/a b/ö', 'hello', sent);
    await until(async () => (await there.status('HEAD', '/copy/a b/ö')) === 200);
    const [mine, theirs] = await Promise.all([
      here.request('GET', '/original/a b/ö'),
      there.request('GET', '/copy/a b/ö'),
    ]);
    expect(theirs.text).toBe('hello');
    for (const name of ['x-timestamp', 'etag', 'content-type', 'x-object-meta-colour'])
      expect(theirs.headers.get(name)).toBe(mine.headers.get(name));
    await here.request('DELETE', '/original/a b/ö');
    await until(async () => (await there.status('HEAD', '/copy/a b/ö')) === 404);
  });

  test("syncs a deletion made through S3's object service", async () => {
    await here.put('/original/by-s3', 'x');
    await until(async () => (await there.status('HEAD', '/copy/by-s3')) === 200);
    const { containers, objects } = withDeletionNotes({
      objects: here.server.objects,
      clock: systemClock,
    });
    await objects.delete({ container: await containers.open(account, 'original'), name: 'by-s3' });
    await until(async () => (await there.status('HEAD', '/copy/by-s3')) === 404);
  });

  test('syncs more than one page of deletions', async () => {
    const names = Array.from({ length: 1_010 }, (_, n) => `many-${String(n).padStart(4, '0')}`);
    const each = async (run: (name: string) => Promise<unknown>) => {
      for (let at = 0; at < names.length; at += 20)
        await Promise.all(names.slice(at, at + 20).map(run));
    };
    const body = Buffer.from('x');
    const copy = await there.server.objects.containers.open(account, 'copy');
    await each((name) => there.server.objects.objects.put({ container: copy, name, body }));
    const { containers, objects } = withDeletionNotes({
      objects: here.server.objects,
      clock: systemClock,
    });
    const container = await containers.open(account, 'original');
    await each((name) => objects.put({ container, name, body }));
    await each((name) => objects.delete({ container, name }));
    await until(async () => (await there.status('HEAD', `/copy/${names.at(-1)}`)) === 404);
  });

  test('keeps a newer object at the target', async () => {
    await here.put('/original/o', 'older');
    await until(async () => (await there.status('HEAD', '/copy/o')) === 200);
    await there.put('/copy/o', 'newer');
    await here.request('POST', '/original', { headers: { 'X-Container-Meta-A': 'again' } });
    await here.put('/original/last', 'x');
    await until(async () => (await there.status('HEAD', '/copy/last')) === 200);
    expect((await there.request('GET', '/copy/o')).text).toBe('newer');
  });

  test.each(['PUT', 'DELETE'])(
    'a %s keeps an object that is written at the target meanwhile',
    async (method) => {
      const name = `raced-${method}`;
      await here.put(`/original/${name}`, 'first');
      await until(async () => (await there.status('HEAD', `/copy/${name}`)) === 200);
      const raced = Promise.withResolvers<void>();
      afterHead(there, name, async () => {
        await systemClock.sleep(2);
        await there.put(`/copy/${name}`, 'newest');
        raced.resolve();
      });
      await here.request(method, `/original/${name}`, method === 'PUT' ? { body: 'second' } : {});
      await raced.promise;
      await here.put(`/original/${name}-next`, 'x');
      await until(async () => (await there.status('HEAD', `/copy/${name}-next`)) === 200);
      expect((await there.request('GET', `/copy/${name}`)).text).toBe('newest');
    },
  );

  test('honors Retry-After, and one rejected object blocks no other', async () => {
    const clock = new VirtualClock();
    const heard: { name: string; atMs: number }[] = [];
    const target = http.createServer((request, response) => {
      const name = request.url?.split('/').at(-1) ?? '';
      const isFirst = heard.push({ name, atMs: clock.monotonicMs() }) === 1;
      response.writeHead(
        isFirst ? 429 : name === 'bad' ? 400 : 201,
        isFirst ? { 'retry-after': '1' } : {},
      );
      response.end();
    });
    await new Promise<void>((resolve) => target.listen(0, '127.0.0.1', resolve));
    const { port } = target.address() as { port: number };
    const source = await SwiftClient.open(
      {
        syncRealms: `r=k r/c=http://127.0.0.1:${port}/v1`,
        syncIntervalMs: 30,
      },
      {},
      clock,
    );
    const advanceUntil = (holds: () => boolean) => until(() => clock.advance(100), holds);
    await source.put('/c', '', { 'X-Container-Sync-To': '//r/c/a/c', 'X-Container-Sync-Key': 'k' });
    await source.put('/c/bad', 'x');
    await advanceUntil(() => heard.length > 1);
    expect((heard[1]?.atMs ?? 0) - (heard[0]?.atMs ?? 0)).toBeGreaterThanOrEqual(1_000);
    await source.put('/c/good', 'x');
    await advanceUntil(() => heard.some(({ name }) => name === 'good'));
    await source.close();
    target.close();
  });

  test('records no deletion for a rejected request, and syncs a bulk delete', async () => {
    await here.put('/original/kept', 'x');
    await until(async () => (await there.status('HEAD', '/copy/kept')) === 200);
    expect(await here.status('DELETE', '/original/kept', { as: null })).toBe(401);
    const { objects } = here.server;
    const container = await objects.containers.open('AUTH_id-demo', 'original');
    expect(await readNote(objects, deletionSet(container), 'kept')).toBeUndefined();
    await here.request('POST', '?bulk-delete', {
      headers: { 'Content-Type': 'text/plain' },
      body: '/original/kept',
    });
    await until(async () => (await there.status('HEAD', '/copy/kept')) === 404);
  });

  test('requires both the realm key and the container key', async () => {
    for (const auth of ['', 'realm', 'realm nonce 00', 'other nonce 00', 'realm nonce 00 more']) {
      const headers = { 'X-Container-Sync-Auth': auth, 'X-Timestamp': '1' };
      expect(await there.status('PUT', '/copy/x', { as: null, headers, body: 'x' })).toBe(401);
    }
    for (const target of [
      '//none/there/a/c',
      '//realm/none/a/c',
      'http://127.0.0.1/a/c',
      '//realm',
    ])
      expect(
        await here.status('POST', '/original', { headers: { 'X-Container-Sync-To': target } }),
      ).toBe(400);
  });
});

describe('expiring objects', () => {
  test('are deleted with their data, unless they were overwritten', async () => {
    let skippedUs = 0;
    const clock = { ...systemClock, nowUs: () => systemClock.nowUs() + skippedUs };
    const client = await SwiftClient.open({ expireIntervalMs: 20 }, {}, clock);
    const path = await client.container();
    const soon = { 'X-Delete-After': '600' };
    for (const name of ['gone', 'again', 'later', 'posted'])
      await client.put(`${path}/${name}`, 'x'.repeat(100_000), soon);
    await client.put(`${path}/again`, 'kept');
    await client.put(`${path}/later`, 'kept', { 'X-Delete-After': '10000' });
    await client.request('POST', `${path}/posted`, { headers: { 'X-Object-Meta-A': 'a' } });
    const count = async () =>
      (await client.request('HEAD', path)).headers.get('x-container-object-count');
    expect(await count()).toBe('4');
    skippedUs = 601_000_000;
    await until(async () => (await count()) === '3');
    expect(await client.names(path)).toEqual(['again', 'later', 'posted']);
    await until(() => expect(client.server.cluster.stored.size).toBeLessThanOrEqual(2));
    await client.close();
  });

  test('are deleted even if an earlier one cannot be', async () => {
    const client = await SwiftClient.open({ expireIntervalMs: 20 });
    const { objects, cluster } = client.server;
    const path = await client.container();
    const container = await objects.containers.open(account, path.slice(1));
    const nowS = Math.floor(systemClock.nowUs() / 1_000_000);
    cluster.fault = (operation, what) => {
      if (operation === 'update' && /^object\/.*stuck$/.test(what)) throw new Error('down');
    };
    for (const [object, deleteAtS] of [
      ['stuck', nowS - 7_200],
      ['due', nowS - 5],
    ] as const) {
      await objects.objects.put({ container, name: object, body: Buffer.from('x'), deleteAtS });
      const noted = { account, container: container.name, object };
      await queueExpiry({ objects, clock: systemClock }, noted, deleteAtS, { frees: false });
    }
    const cursor = { key: 'hour', value: String(Math.floor(nowS / 3_600) - 3) };
    await writeNote(objects, 'expirer', cursor);
    await until(async () => (await client.names(path)).join() === 'stuck');
    cluster.fault = () => undefined;
    await until(async () => (await client.names(path)).length === 0);
    await client.close();
  });

  test('X-If-Delete-At is checked atomically with the deletion', async () => {
    const client = await SwiftClient.open();
    const path = await client.container();
    await client.put(`${path}/o`, 'old', { 'X-Delete-At': '4000000000' });
    afterHead(client, 'o', () => client.put(`${path}/o`, 'new'));
    const headers = { 'X-If-Delete-At': '4000000000' };
    expect(await client.status('DELETE', `${path}/o`, { headers })).toBe(412);
    expect((await client.request('GET', `${path}/o`)).text).toBe('new');
    await client.close();
  });
});

describe('deleted accounts', () => {
  const managed = { accountManagement: true, reapIntervalMs: 20 };
  const isReaped = ({ server }: SwiftClient) =>
    until(async () => (await readNote(server.objects, 'deleted-account', account)) === undefined);

  test('a stale queue entry does not empty a recreated account', async () => {
    const client = await SwiftClient.open(managed);
    const path = await client.container();
    await client.put(`${path}/o`, 'kept');
    await writeNote(client.server.objects, 'deleted-account', { key: account, value: '' });
    await isReaped(client);
    expect((await client.request('GET', `${path}/o`)).text).toBe('kept');
    await client.close();
  });

  test.each([{}, { 'X-Versions-Enabled': 'true' }])(
    'objects written after the deletion are kept (%j)',
    async (headers) => {
      const client = await SwiftClient.open(managed);
      const { objects } = client.server;
      const path = await client.container(headers);
      for (const name of ['old', 'old', 'replaced']) await client.put(`${path}/${name}`, 'before');
      const system = { 'deleted-us': String(systemClock.nowUs()) };
      await systemClock.sleep(5);
      await client.put(`${path}/replaced`, 'after');
      const later = await client.container();
      await objects.accounts.update(account, () => ({ system }));
      // The first request failed before queuing the account, so the retry must queue it.
      expect(await client.status('DELETE', '', { as: 'root' })).toBe(404);
      await isReaped(client);
      expect(await client.names('')).toEqual([path.slice(1), later.slice(1)]);
      const versions = JSON.parse((await client.request('GET', `${path}?versions`)).text);
      expect(versions).toMatchObject([{ name: 'replaced' }]);
      expect((await client.request('GET', `${path}/replaced`)).text).toBe('after');
      await client.close();
    },
  );

  test('are hidden immediately, reaped later, and can be recreated', async () => {
    const client = await SwiftClient.open({ accountManagement: true, reapIntervalMs: 20 });
    const path = await client.container({ 'X-Versions-Enabled': 'true' });
    await client.put(`${path}/o`, 'one');
    await client.put(`${path}/o`, 'two');
    expect(await client.status('DELETE', '')).toBe(403);
    const root = { as: 'root' };
    expect(await client.status('DELETE', '', root)).toBe(204);
    expect([404, 410]).toContain(await client.status('GET', `${path}/o`));
    const { rows } = client.server.cluster;
    const left = () =>
      [...rows].filter(
        ([key, held]) => /^(?:account|container|object)\//.test(key) && held.size > 0,
      );
    await until(async () => left().length === 0);
    expect(await client.status('PUT', '', root)).toBe(201);
    expect(await client.names('')).toEqual([]);
    await client.close();
  });
});

describe('encryption', () => {
  test('is transparent to reads, and stores no plaintext', async () => {
    const client = await SwiftClient.open({ encryption: true });
    const path = await client.container();
    for (const [name, body] of [
      ['small', 'plain words'],
      ['large', 'plain words '.repeat(10_000)],
    ] as const) {
      const { headers } = await client.put(`${path}/${name}`, body);
      const got = await client.request('GET', `${path}/${name}`);
      expect(got.text).toBe(body);
      expect(got.headers.get('etag')).toBe(headers.get('etag'));
      const range = { headers: { Range: 'bytes=6-10' } };
      expect((await client.request('GET', `${path}/${name}`, range)).text).toBe('words');
      await client.put(`${path}/copy`, '', { 'X-Copy-From': `${path}/${name}` });
      expect((await client.request('GET', `${path}/copy`)).text).toBe(body);
      const meta = { 'X-Object-Meta-A': 'hidden value' };
      await client.request('POST', `${path}/${name}`, { headers: meta });
      const seen = await client.request('HEAD', `${path}/${name}`);
      expect(seen.headers.get('x-object-meta-a')).toBe('hidden value');
      expect((await client.request('GET', `${path}/${name}`)).text).toBe(body);
    }
    await client.put(`${path}/link`, '', {
      'X-Symlink-Target': `${path.slice(1)}/small`,
      'X-Object-Meta-A': 'hidden value',
    });
    const link = await client.request('HEAD', `${path}/link?symlink=get`);
    expect(link.headers.get('x-object-meta-a')).toBe('hidden value');
    const manifest = JSON.stringify([{ path: `${path}/small` }]);
    await client.put(`${path}/slo?multipart-manifest=put`, manifest, {
      'X-Object-Meta-A': 'hidden value',
    });
    const whole = await client.request('GET', `${path}/slo`);
    expect([whole.text, whole.headers.get('x-object-meta-a')]).toEqual([
      'plain words',
      'hidden value',
    ]);
    await client.request('POST', path, { headers: { 'X-Versions-Enabled': 'true' } });
    await client.put(`${path}/slo`, 'plain words');
    const { rows, stored } = client.server.cluster;
    const metas = [...rows.values()].flatMap((held) => [...held.values()].map(({ meta }) => meta));
    for (const meta of metas) expect(meta.includes('hidden value')).toBe(false);
    const bodies = [...rows.values()].flatMap((held) => [...held.values()].map(({ body }) => body));
    for (const bytes of [...bodies, ...stored.values()])
      expect(bytes?.includes('plain words') ?? false).toBe(false);
    await client.close();
  });
});
