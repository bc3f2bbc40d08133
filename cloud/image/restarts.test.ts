/** A crash during an upload or import leaves no stuck image and no leaked data. */
// @slow
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { sql } from 'kysely';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Failure } from '#common';
import { until } from '#common/testing/until';
import { crashTestWorkflow } from '../../core/operations/testing/crash-test.ts';
import { newImage, patch, textOf } from './testing/client.ts';
import {
  type ImageTestService,
  type ImageTestStorage,
  newImageTestStorage,
  removeImageTestStorage,
  startImageTestService,
} from './testing/test-service.ts';

const owner = 'alpha/member,reader/ann';
const data = Buffer.from('the bytes of an image');

let web: Server;
let uri: string;
beforeAll(async () => {
  web = createServer((_request, response) => response.end(data));
  await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve));
  uri = `http://127.0.0.1:${(web.address() as AddressInfo).port}/image`;
});
afterAll(() => web.close());

const settings = { webDownloadHosts: '127.0.0.1', webDownloadPorts: '*' };

describe('an upload', () => {
  let remains: ImageTestStorage;
  beforeEach(async () => {
    remains = await newImageTestStorage();
  });
  afterEach(() => removeImageTestStorage(remains));

  it('ends with its process: the next process resets the image, and the old one is fenced', async () => {
    let goOn: () => void = () => undefined;
    const waiting = new Promise<void>((resolve) => {
      goOn = resolve;
    });
    let reached: () => void = () => undefined;
    const stored = new Promise<void>((resolve) => {
      reached = resolve;
    });
    // The first process hangs after storing the data, before the image refers to it.
    const first = await startImageTestService(remains, {
      hook: async (what) => {
        if (what !== 'put') return;
        reached();
        await waiting;
      },
    });
    const id = await newImage(first, owner);
    const upload = first.call(owner, 'PUT', `/v2/images/${id}/file`, { raw: data });
    await stored;
    const path = `/v2/images/${id}`;
    expect((await first.call(owner, 'GET', path)).json.status).toBe('saving');
    expect((await first.call(owner, 'PUT', `${path}/file`, { raw: data })).status).toBe(409);

    const second = await startImageTestService(remains);
    expect((await second.call(owner, 'GET', path)).json.status).toBe('queued');
    expect((await second.call(owner, 'PUT', `${path}/file`, { raw: data })).status).toBe(204);
    goOn();
    expect((await upload).status).toBe(410);
    const shown = await second.call(owner, 'GET', path);
    expect([shown.json.status, shown.json.size]).toEqual(['active', data.length]);
    await second.settled();
    await until(() => kept(remains) === 'volume');
    expect((await second.call(owner, 'DELETE', path)).status).toBe(204);
    await until(() => remains.files.size === 0 && remains.volumes.size === 0);
    await first.close();
    await second.close();
  });

  it('that is interrupted leaves no data, and the image unchanged', async () => {
    const world = await startImageTestService(remains);
    const id = await newImage(world, owner);
    const broken = Readable.from(
      (async function* () {
        yield data;
        throw new Error('the client is gone');
      })(),
    );
    await expect(
      world.call(owner, 'PUT', `/v2/images/${id}/file`, { raw: broken }),
    ).rejects.toThrow('the client is gone');
    // The server may notice the disconnect later than the client.
    await until(async () => {
      const again = await world.call(owner, 'PUT', `/v2/images/${id}/file`, { raw: data });
      return again.status === 204;
    });
    await world.settled();
    await until(() => kept(remains) === 'volume');
    await world.close();
  });

  it('ends when its image is deleted', async () => {
    const world = await startImageTestService(remains, {
      hook: async (what) => {
        if (what === 'put') await world.call(owner, 'DELETE', `/v2/images/${id}`);
      },
    });
    const id = await newImage(world, owner);
    const answer = await world.call(owner, 'PUT', `/v2/images/${id}/file`, { raw: data });
    expect(answer.status).toBe(410);
    await until(() => remains.files.size === 0);
    const usage = (await world.call(owner, 'GET', '/v2/info/usage')).json.usage;
    expect(JSON.stringify(usage)).not.toMatch(/"usage":[1-9]/);
    await world.close();
  });
});

/** Where the data is stored. A raw image ends up only in its volume. */
const kept = ({ files, volumes }: ImageTestStorage): string =>
  [...Array(files.size).fill('file'), ...Array(volumes.size).fill('volume')].join(' ');

/** Simulates a process that was paused for longer than the lease. */
async function outliveTransfer({ state: { db } }: ImageTestService): Promise<void> {
  await sql`update image_transfer set lease_until_us = 0`.execute(db);
  await until(async () => (await sql`select 1 from image_transfer`.execute(db)).rows.length === 0);
}

describe('an import', () => {
  it.each([
    { trouble: 'its transfer was taken for dead', make: outliveTransfer },
    {
      trouble: 'another process wrote the same row',
      make: () => Promise.reject(new Failure('conflict', 'update-contended', 'Nobody knows')),
    },
  ])('restarts when $trouble', async ({ make }) => {
    const remains = await newImageTestStorage();
    let puts = 0;
    const world: ImageTestService = await startImageTestService(remains, {
      settings,
      hook: async (what) => {
        if (what === 'put' && puts++ === 0) await make(world);
      },
    });
    const id = await newImage(world, owner);
    const method = { name: 'web-download', uri };
    await world.call(owner, 'POST', `/v2/images/${id}/import`, { body: { method } });
    await world.settled();
    const { json } = await world.call(owner, 'GET', `/v2/images/${id}`);
    await world.close();
    await removeImageTestStorage(remains);
    expect([json.status, json.os_glance_failed_reason]).toEqual(['active', undefined]);
  });

  it.each([
    { source: 'the web', status: 'active' },
    { source: 'staged bytes', status: 'active' },
    { source: 'an object, by reference', status: 'active' },
    { source: 'a page with something else', status: 'queued' },
  ])('from $source completes after a crash at any point', async ({ source, status }) => {
    const byReference = source === 'an object, by reference';
    // Data that is shared by reference gets its volume at first use.
    const stored = status !== 'active' ? '' : byReference ? 'file' : 'volume';
    const { points } = await crashTestWorkflow(async () => {
      const remains = await newImageTestStorage();
      let id = '';
      let world: ImageTestService;
      return {
        open: async (reached) => {
          world = await startImageTestService(remains, { settings, reached, object: data });
          return world;
        },
        start: async (operations) => {
          id = await newImage(world, owner, { disk_format: status === 'active' ? 'raw' : 'qcow2' });
          const staged = source === 'staged bytes';
          if (staged) await world.call(owner, 'PUT', `/v2/images/${id}/stage`, { raw: data });
          const from = byReference ? 'swift://box/disk' : uri;
          const method = staged ? { name: 'glance-direct' } : { name: 'web-download', uri: from };
          const answer = await world.call(owner, 'POST', `/v2/images/${id}/import`, {
            body: { method },
          });
          if (answer.status !== 202) throw new Error(`import answered ${answer.bytes}`);
          return (await operations.findLatest({ type: 'image', id }))?.id ?? '';
        },
        check: async (_operation, diedAt) => {
          world = await startImageTestService(remains, { settings, object: data });
          await world.settled();
          const shown = await world.call(owner, 'GET', `/v2/images/${id}`);
          expect([diedAt, shown.json.status]).toEqual([diedAt, status]);
          const tasks = await world.call(owner, 'GET', `/v2/images/${id}/tasks`);
          expect(JSON.stringify(tasks.json)).toContain(
            status === 'active' ? '"success"' : '"failure"',
          );
          if (status === 'queued')
            expect(textOf(shown.json.os_glance_failed_reason)).toContain('raw');
          await until(() => kept(remains) === stored);
          expect(
            (await patch(world, owner, id, [{ op: 'replace', path: '/name', value: 'n' }])).status,
          ).toBe(200);
          expect((await world.call(owner, 'DELETE', `/v2/images/${id}`)).status).toBe(204);
          await until(() => remains.files.size === 0 && remains.volumes.size === 0);
          await world.close();
        },
        remove: () => removeImageTestStorage(remains),
      };
    });
    expect(points.length).toBeGreaterThanOrEqual(4);
  });
});
