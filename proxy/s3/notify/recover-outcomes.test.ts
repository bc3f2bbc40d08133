/** An unacknowledged change on one replica of three has an event if it ever takes effect. */
import { describe, expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  Failure,
  noObservers,
  silentLogger,
  unlimitedMemory,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService, objectSettings, withVersioning } from '#objects';
import type { RowKey } from '#wire';
import { allowHandoffs } from '../../../objects/testing/allow-handoffs.ts';
import { TestReplicas } from '../../../quorum/testing/world.ts';
import { notificationDocument } from '../config/notification.ts';
import { fixedTargets } from '../testing/fixed-targets.ts';
import { createNotifier } from './create-notifier.ts';

const rule =
  '<QueueConfiguration><Queue>a</Queue><Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event></QueueConfiguration>';

function startWorker(world: TestReplicas, heard: string[]) {
  const parts = {
    clock: world.clock,
    random: world.random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const { tables, blobs } = world.cluster();
  const settings = defaultsOf(objectSettings);
  const service = createObjectService({ ...parts, tables, blobs, settings });
  const send = async (text: string) => void heard.push(JSON.parse(text).Records[0].s3.object.key);
  const metrics = createMetrics();
  const notifier = createNotifier({
    ...parts,
    objects: service,
    metrics,
    targets: fixedTargets([
      { name: 'a', format: 'amazon', projects: ['*'], send, close: async () => undefined },
    ]),
    settings: { notificationsMax: 10, region: '' },
    isMainThread: true,
  });
  const hasBacklog = async () => /backlog\{target="a"\} [1-9]/.test(await metrics.metrics());
  return { service, notifier, hasBacklog };
}

async function start(isVersioned: boolean) {
  const world = new TestReplicas({ devices: 4, isSpread: true });
  const heard: string[] = [];
  const worker = startWorker(world, heard);
  const { containers, objects } = worker.service;
  const fields = { [notificationDocument.field]: rule };
  const system = isVersioned ? withVersioning(fields, 'enabled') : fields;
  const { container } = await world.run(containers.create({ account: 'a', name: 'c', system }));
  const put = (name = 'key') => objects.put({ container, name, body: Buffer.from('1') });
  const subject = { by: 'swift', container, key: 'key' } as const;
  return { ...worker, world, heard, container, put, subject };
}

/** Only device 0 gets the object's row, and then it goes down. */
async function onOneReplica<T>(world: TestReplicas, change: () => Promise<T>): Promise<T> {
  const restores = [1, 2].map((id) => {
    const { memory, faults } = world.device(id);
    const { acceptRow } = memory;
    memory.acceptRow = async (row) => {
      if (row.key.table !== 'object') return acceptRow.call(memory, row);
      faults.down = true;
      throw new Failure('unreachable', 'connection-lost', 'staged');
    };
    return () => ([memory.acceptRow, faults.down] = [acceptRow, false]);
  });
  return await change().finally(() => {
    for (const restore of restores) restore();
    world.device(0).faults.down = true;
  });
}

describe.each([false, true])('with versioning %s', (isVersioned) => {
  test.each([
    ['put', 'fails'],
    ['put', 'is adopted'],
    ['delete', 'fails'],
    ['delete', 'is adopted'],
  ])('a %s that %s cannot take effect after its intent is dropped', async (kind, end) => {
    const { world, heard, service, notifier, container, put, subject } = await start(isVersioned);
    const remove = () => service.objects.delete({ container, name: 'key' });
    if (kind === 'delete') await world.run(put());
    // A closed notifier leaves its intents to the next one.
    const interrupt = <T>(change: () => Promise<T>) =>
      onOneReplica(world, change).finally(() => end === 'is adopted' && notifier.close());
    const changing: Promise<unknown> =
      kind === 'put'
        ? notifier.creating(subject, 'ObjectCreated:Put', () => interrupt(put))
        : notifier.deleting(subject, 'ObjectRemoved', () => interrupt(remove));
    await expect(world.run(changing)).rejects.toThrow(withCode('no-quorum'));
    await world.clock.advance(1_000);
    const next = startWorker(world, heard);
    await world.clock.advance(30_000);
    expect([heard, await next.hasBacklog()]).toEqual([[], false]);

    // A quorum with device 0 spreads its row if that is the newest, as repair does.
    [world.device(0).faults.down, world.device(1).faults.down] = [false, true];
    const { containers } = startWorker(world, heard).service;
    const { entries } = await world.run(containers.list(container, { limit: 10 }));
    expect(entries).toHaveLength(kind === 'put' ? 0 : 1);
  });
});

test.each([
  ['a handoff that is down', ['key']],
  ['device-full', ['key']],
  ['update-contended', ['key']],
  ['no-quorum', []],
] as const)('if %s prevents the rewrite, the events so far are %j', async (cause, events) => {
  const { world, heard, service, notifier, hasBacklog, put, subject } = await start(false);
  await world.run(allowHandoffs(service.internals.context, subject.container));
  if (cause === 'a handoff that is down') world.device(3).faults.down = true;
  else service.versions.settle = () => Promise.reject(new Failure('busy', cause, 'staged'));
  const failing = notifier.creating(subject, 'ObjectCreated:Put', async () => {
    await put();
    throw new Failure('unreachable', 'no-quorum', 'staged');
  });
  await expect(world.run(failing)).rejects.toThrow(withCode('no-quorum'));
  await world.clock.advance(5_000);
  expect([heard, await hasBacklog()]).toEqual([events, events.length === 0]);
});

test.each([
  ['device-full', 'down'],
  ['device-read-only', 'down'],
  ['disk-error', 'down'],
  ['device-read-only', 'device-read-only'],
])('no intent waits while one replica is %s and one %s', async (...states) => {
  const { world, heard, notifier, hasBacklog, put, subject } = await start(false);
  for (const [index, state] of states.entries()) {
    const { memory } = world.device(index + 1);
    const kind = state.startsWith('device-') ? 'busy' : 'unreachable';
    const failure = new Failure(kind, state, 'staged');
    // The queue's rows are on other devices.
    const refusing =
      <A extends unknown[], R>(call: (...args: A) => Promise<R>, keyOf: (...args: A) => RowKey) =>
      (...args: A) =>
        keyOf(...args).table === 'object' ? Promise.reject(failure) : call.apply(memory, args);
    memory.acceptRow = refusing(memory.acceptRow, (row) => row.key);
    memory.prepareRow = refusing(memory.prepareRow, (key) => key);
    if (state !== 'down') continue;
    memory.readRow = refusing(memory.readRow, (key) => key);
    memory.scanRows = refusing(memory.scanRows, (scan) => ({ ...scan, sort: '' }));
    // A row that only the healthy replica had could not be read at all.
    const healthy = world.device(0).memory;
    const { acceptRow } = healthy;
    healthy.acceptRow = (row) =>
      row.key.table === 'object' ? Promise.reject(failure) : acceptRow.call(healthy, row);
  }
  const failing = notifier.creating(subject, 'ObjectCreated:Put', put);
  await expect(world.run(failing)).rejects.toThrow(Failure);
  await world.clock.advance(5_000);
  expect([heard, await hasBacklog()]).toEqual([[], false]);
});
