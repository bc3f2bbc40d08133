import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import { noObservers } from '#common';
import { hookedService } from '../../testing/hooked-service.ts';
import { type Marker, walkBuckets } from '../walk-buckets.ts';

test('a walk resumes from the stored positions of its round and its bucket', async () => {
  const { note, record }: Record<'note' | 'record', string> = JSON.parse(
    fs.readFileSync(new URL('bucket-walk-1.json', import.meta.url), 'utf8'),
  );
  const { service: objects, context } = hookedService();
  const { container } = await objects.containers.create({ account: 'a', name: 'c' });
  await objects.workIndex.writeCursor('lifecycle', note);
  const key = { kind: 'bucket-walk', owner: 'lifecycle', name: 'a/c' };
  await objects.records.put(key, record.replace('CONTAINER-ID', container.id));
  const markers: Marker[] = [];
  await walkBuckets(
    { objects, clock: context.clock, log: context.log, observers: noObservers },
    {
      name: 'lifecycle',
      everyMs: 1_000,
      async *buckets() {},
      visitPage: async (_, marker) => void markers.push(marker),
    },
  ).step(new AbortController().signal);
  expect(markers).toEqual([['objects', 'k']]);
});
