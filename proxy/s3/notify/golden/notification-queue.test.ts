import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService, objectSettings } from '#objects';
import { createMemoryCluster } from '../../../../objects/testing/memory-cluster.ts';
import { fixedTargets } from '../../testing/fixed-targets.ts';
import { createNotifier } from '../create-notifier.ts';

const golden: Record<string, Record<string, string>> = JSON.parse(
  fs.readFileSync(`${import.meta.dirname}/notification-queue-1.json`, 'utf8'),
);

test('delivers the event and the intent of a released queue', async () => {
  const parts = {
    clock: new VirtualClock(),
    random: seededRandom(1),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const { tables, blobs } = createMemoryCluster();
  const settings = defaultsOf(objectSettings);
  const objects = createObjectService({ ...parts, tables, blobs, settings });
  for (const [partition, rows] of Object.entries(golden)) {
    const [kind = '', ...owner] = partition.split(' ');
    for (const [name, text] of Object.entries(rows))
      await objects.records.put({ kind, owner: owner.join(' '), name }, text);
  }
  const heard: unknown[] = [];
  const send = async (document: string) => void heard.push(...JSON.parse(document).Records);
  const hook = {
    name: 'hook',
    format: 'amazon',
    projects: ['*'],
    send,
    close: async () => undefined,
  } as const;
  const notifier = createNotifier({
    ...parts,
    objects,
    metrics: createMetrics(),
    targets: fixedTargets([hook]),
    settings: { notificationsMax: 10, region: '' },
    isMainThread: true,
  });
  await parts.clock.advance(1_000);
  await notifier.close();
  expect(heard).toHaveLength(2);
  expect(heard).toContainEqual(expect.objectContaining({ eventName: 'ObjectRemoved:Delete' }));
  expect(heard).toContainEqual(
    expect.objectContaining({
      eventName: 'ObjectCreated:Put',
      eventTime: '2023-11-14T22:13:20.001Z',
      responseElements: { 'x-amz-request-id': 'R1', 'x-amz-id-2': 'H' },
    }),
  );
});
