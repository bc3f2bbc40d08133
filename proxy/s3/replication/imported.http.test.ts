/** Imported versions reach every destination but their source, whatever that is called. */

import * as http from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterAll, assert, expect, onTestFinished, test } from 'vitest';
import { seededRandom } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { importField, importingField } from '#objects';
import { ActiveImport, reconcileKey, sourceKeys } from '#objects/for-replicator';
import { MemorySource } from '../../../objects/testing/memory-source.ts';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import { syncName } from '../../swift/containers/sync-sender.ts';
import { startS3TestServer } from '../testing/s3-test-server.ts';
import { type Call, send, texts } from '../testing/signed-client.ts';
import type { ForeignStore } from './foreign-stores.ts';
import { replicateName } from './replicate-name.ts';
import { replicationStatus } from './status.ts';

const sources = new Map<string, MemorySource>();
/** By target and bucket. */
const stores = new Map<string, ForeignStore>();
const host = {
  open: ({ bucket }: { readonly bucket: string }) => sources.get(bucket) ?? assert.fail(bucket),
  defaultEncryption: () => undefined,
  scheduleExpiry: async () => undefined,
};
const foreignStores = {
  find: async (_: string, { target, bucket }: { target: string; bucket: string }) =>
    stores.get(`${target}/${bucket}`),
};
const server = await startS3TestServer({ importHost: host, foreignStores });
const { objects } = server;
afterAll(() => server.close());

const ask = (method: string, path: string, more: Partial<Call> = {}) =>
  send(server, { method, path, ...more });
/** The IDs of a source in memory are too short for a request. */
async function statusOf(path: string) {
  const [, bucket = '', name = '', versionId] = path.split(/\/|\?versionId=/);
  const container = await objects.containers.open('AUTH_blue', bucket);
  const info = await objects.objects.head({ container, name }, versionId ? { versionId } : {});
  return replicationStatus(container, { info, isDeleteMarker: false });
}
const { signal } = new AbortController();

/** A store that gives each write an ID of its own, as MinIO and Amazon S3 do. */
function serve(at: string, held: MemorySource, { isWriteOnly = false } = {}): string[] {
  const writes: string[] = [];
  const reply = (status: number, headers = {}) => ({ status, headers, body: Buffer.alloc(0) });
  stores.set(at, async ({ method, path, stream }) => {
    const { pathname, searchParams } = new URL(path, 'http://store');
    const [name, versionId] = [pathname.split('/')[2] ?? '', searchParams.get('versionId')];
    if (method === 'HEAD') {
      if (isWriteOnly) return reply(403);
      const one = held.keys.get(name)?.find((v) => v.versionId === (versionId ?? v.versionId));
      if (one === undefined) return reply(404);
      const headers = { 'x-amz-version-id': one.versionId, etag: `"${one.etag}"` };
      return reply(one.isDeleteMarker ? 405 : 200, headers);
    }
    const text = stream && String(await buffer(stream));
    writes.push(`${method} ${name} ${text ?? searchParams}`.trim());
    if (versionId !== null) return reply(200);
    return reply(200, { 'x-amz-version-id': held.put(name, text).versionId });
  });
  return writes;
}

async function createVersioned(bucket: string) {
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await ask('PUT', `/${bucket}`);
  await ask('PUT', `/${bucket}?versioning`, { body });
}

/** A bucket whose import the test runs pass by pass. */
async function importing(bucket: string, versioning: 'off' | 'enabled' = 'enabled') {
  const source = new MemorySource(versioning);
  sources.set(bucket, source);
  await createVersioned(bucket);
  const open = () => objects.containers.open('AUTH_blue', bucket);
  const hasVersions = versioning === 'enabled';
  const config = {
    id: 'one',
    source: 'old',
    bucket,
    hasVersions,
    bytesPerSecond: 0,
    follows: true,
  };
  const setState = (state: 'active' | 'completed') =>
    updateNamed(objects, 'AUTH_blue', bucket, ({ system: { [importingField]: _, ...rest } }) => ({
      system: {
        ...rest,
        [importField]: JSON.stringify({ ...config, state }),
        ...(state === 'active' && { [importingField]: config.id }),
      },
    }));
  await setState('active');
  return {
    source,
    open,
    complete: () => setState('completed'),
    pass: async () => {
      const active = new ActiveImport({ context: objects.internals.context, host }, await open());
      const range = { prefix: '', delimiter: '', marker: '', limit: 100 };
      for await (const page of sourceKeys(active, range))
        for (const key of page)
          if ('history' in key) await reconcileKey(active, key, { verifies: true });
    },
    replicateTo: async (arn: string, existing = 'Enabled') => {
      const body = `<ReplicationConfiguration><Role>r</Role><Rule><Priority>1</Priority>
        <Status>Enabled</Status><Filter><Prefix></Prefix></Filter>
        <DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>
        <ExistingObjectReplication><Status>${existing}</Status></ExistingObjectReplication>
        <Destination><Bucket>${arn}</Bucket></Destination></Rule></ReplicationConfiguration>`;
      expect((await ask('PUT', `/${bucket}?replication`, { body })).status).toBe(200);
      return async (name: string) =>
        replicateName(
          {
            ...objects.internals.context,
            objects,
            foreignStores,
          },
          { container: await open(), name },
          { arn, signal },
        );
    },
  };
}

const untilStatus = (path: string, status: string) =>
  until(async () => expect(await statusOf(path)).toBe(status));

test('no version, delete marker or change of tags goes back to the source', async () => {
  const { source, pass, replicateTo } = await importing('back');
  const writes = serve('far/back', source);
  const [, , latest] = [source.put('k', 'old'), source.put('k'), source.put('k', 'new')];
  const replicate = await replicateTo('arn:aws:s3:far::back');
  await pass();
  await untilStatus('/back/k?versionId=v1', 'COMPLETED');
  latest.tags = 'a=b';
  await pass();
  await replicate('k');
  expect([writes, await statusOf('/back/k')]).toEqual([[], 'COMPLETED']);
});

test("a client's version and tags do go there, and only once", async () => {
  const { source, pass, replicateTo } = await importing('both');
  const writes = serve('far/both', source);
  source.put('k', 'old');
  await pass();
  const body = '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>';
  await ask('PUT', '/both/k?tagging', { body });
  await ask('PUT', '/both/k', { body: 'mine' });
  const replicate = await replicateTo('arn:aws:s3:far::both');
  await untilStatus('/both/k', 'COMPLETED');
  await pass();
  await replicate('k');
  expect(writes).toEqual(['PUT k tagging=&versionId=v1', 'PUT k mine']);
});

test('an import without versions does not overwrite its source', async () => {
  const { source, pass, replicateTo } = await importing('flat', 'off');
  const writes = serve('far/flat', source);
  source.put('k', 'one');
  await replicateTo('arn:aws:s3:far::flat');
  await pass();
  await untilStatus('/flat/k', 'COMPLETED');
  expect(writes).toEqual([]);
});

test('a rule for new objects sends what is imported later to another store of the same bucket name', async () => {
  const { source, pass, replicateTo } = await importing('onward');
  const other = new MemorySource('enabled');
  // Version IDs are unique among stores.
  for (let used = 0; used < 9; used++) other.put('unrelated', '');
  const writes = serve('other/onward', other);
  for (const text of ['old', undefined, 'new']) source.put('k', text);
  await replicateTo('arn:aws:s3:other::onward', 'Disabled');
  await pass();
  await untilStatus('/onward/k?versionId=v1', 'COMPLETED');
  await untilStatus('/onward/k', 'COMPLETED');
  expect(new Set(writes)).toEqual(new Set(['PUT k old', 'DELETE k', 'PUT k new']));
  expect(writes.at(-1)).toBe('PUT k new');
});

test('what the source has deleted does not return to it', async () => {
  const { source, pass, open, complete, replicateTo } = await importing('thinned');
  const writes = serve('far/thinned', source);
  source.put('erased', 'secret');
  source.put('k', 'expired');
  const latest = source.put('k', 'new');
  await pass();
  source.keys.delete('erased');
  source.keys.set('k', [latest]);
  const replicate = await replicateTo('arn:aws:s3:far::thinned');
  await expect(replicate('erased')).rejects.toThrow(withCode('import-source-changed'));
  expect(await statusOf('/thinned/erased')).toBe('PENDING');
  await objects.objects.delete({ container: await open(), name: 'erased' }, { versionId: 'v1' });
  await complete();
  await replicate('k');
  expect([writes, await statusOf('/thinned/k?versionId=v2')]).toEqual([[], 'FAILED']);
});

test('a destination that does not tell what it has fails, unless its name rules out the source', async () => {
  const { source, pass, replicateTo } = await importing('mute');
  const writes = serve('far/mute', source, { isWriteOnly: true });
  source.put('k', 'one');
  await pass();
  const replicate = await replicateTo('arn:aws:s3:far::mute');
  await expect(replicate('k')).rejects.toThrow(withCode('replication-refused', 's3:ListBucket'));
  expect([writes, await statusOf('/mute/k')]).toEqual([[], 'FAILED']);
  const others = serve('far/vault', new MemorySource('enabled'), { isWriteOnly: true });
  await replicateTo('arn:aws:s3:far::vault');
  await until(() => expect(others).toEqual(['PUT k one']));
});

test('a bucket of this cloud that is the source gets nothing back', async () => {
  await createVersioned('local-source');
  const put = await ask('PUT', '/local-source/k', { body: 'one' });
  const { source, pass, replicateTo } = await importing('local');
  Object.assign(source.put('k', 'one'), { versionId: put.headers['x-amz-version-id'] });
  await replicateTo('arn:aws:s3:::local-source');
  await pass();
  await untilStatus('/local/k', 'COMPLETED');
  expect(texts(await ask('GET', '/local-source?versions'), 'VersionId')).toHaveLength(1);
});

test('container sync sends an imported object only to a target that is not its source', async () => {
  const { source, pass, open } = await importing('synced', 'off');
  for (const name of ['held', 'deleted', 'elsewhere']) source.put(name, name);
  await pass();
  source.keys.delete('deleted');
  const [held] = source.keys.get('held') ?? [];
  const written: (string | undefined)[] = [];
  const listener = http.createServer((request, response) => {
    if (request.method !== 'HEAD') written.push(request.url);
    else if (!request.url?.endsWith('/held')) response.statusCode = 404;
    response.setHeader('etag', held?.etag ?? '');
    response.setHeader('x-timestamp', (held?.modifiedUs ?? 0) / 1e6 - 0.5);
    request.resume().on('end', () => response.end());
  });
  await new Promise<void>((resolve) => listener.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void listener.close());
  const path = '/v1/a/synced';
  const url = `http://127.0.0.1:${(listener.address() as AddressInfo).port}${path}`;
  const keys = { userKey: 'u', realmKey: 'r', random: seededRandom(1) };
  const target = { realm: 'realm', path, url };
  const job = { ...keys, objects, container: await open(), target, pauseMs: 1, signal };
  await syncName(job, 'held');
  await expect(syncName(job, 'deleted')).rejects.toThrow(withCode('import-source-changed'));
  await syncName(job, 'elsewhere');
  expect(written).toEqual([`${path}/elsewhere`]);
});
