/** An upload expires by the age of its newest part. */
import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { staleUploadsWork } from './stale-uploads.ts';

const hourMs = 3_600_000;

test('only uploads without a recent part are aborted, and their blobs deleted', async () => {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1));
  const parts = {
    ...cluster,
    clock,
    random: seededRandom(2),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const service = createObjectService({ ...parts, settings: defaultsOf(objectSettings) });
  onTestFinished(() => service.close());
  const { uploads } = service;
  const { container } = await service.containers.create({ account: 'AUTH_a', name: 'box' });
  const begin = async (name: string) => {
    const { uploadId } = await uploads.create({ container, name }, {});
    return { container, name, uploadId, body: Buffer.alloc(1) };
  };
  const slow = await begin('slow');
  for (const upload of [slow, await begin('abandoned')])
    await uploads.putPart({ ...upload, number: 1 });
  for (let at = 0; at < 150; at++) await begin('empty');
  await clock.advance(20 * hourMs);
  await uploads.putPart({ ...slow, number: 2 });
  await begin('new');
  await clock.advance(5 * hourMs);

  const accountNames = async () => ['AUTH_a'];
  const work = staleUploadsWork({
    ...parts,
    objects: service,
    accountNames,
    ageMs: 24 * hourMs,
    everyMs: hourMs,
  });
  const { signal } = new AbortController();
  expect([await work.step(signal), await work.step(signal)]).toEqual(['busy', 'idle']);
  const { entries } = await uploads.list(container, { limit: 10 });
  expect(entries.map(({ name }) => name)).toEqual(['new', 'slow']);
  await clock.advance(hourMs);
  expect(cluster.stored.size).toBe(2);
});
