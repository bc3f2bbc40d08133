/** The contract of every job that walks over buckets. `test/tidy/buckets.test.ts` lists them. */
// @slow
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  type BackgroundWork,
  createLogger,
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import {
  type Container,
  createObjectService,
  type Fields,
  type ObjectService,
  objectSettings,
  staleUploadsWork,
} from '#objects';
import { codeOfId, type Tables } from '#quorum';
import { createMemoryCluster } from '../objects/testing/memory-cluster.ts';
import { TestReplicas } from '../quorum/testing/world.ts';
import { inventoryField } from './s3/config/inventory.ts';
import { inventoryWork } from './s3/inventory/inventory-job.ts';
import { lifecycleWork } from './s3/lifecycle/lifecycle-job.ts';
import { silentNotifier } from './s3/notify/notifier.ts';
import { s3Settings } from './s3/settings.ts';
import {
  deletedField,
  queueAccountForReaping,
  reaperWork,
} from './swift/accounts/account-reaper.ts';

type Process = ReturnType<Scene['startProcess']>;
type Scene = ReturnType<typeof createScene>;

interface Walk {
  readonly system?: Fields;
  /** Its objects need blobs, which the cluster in memory cannot code. */
  readonly isCoded?: boolean;
  /** Stores what takes the job one turn, or else several. */
  fill(objects: ObjectService, container: Container, isLarge: boolean): Promise<unknown>;
  begin(process: Process, container: Container): Promise<unknown>;
  cancel(objects: ObjectService, container: Container): Promise<unknown>;
  work(process: Process): BackgroundWork;
  /** What the job has yet to do. */
  countLeft(objects: ObjectService, container: Container): Promise<number>;
}

const { signal } = new AbortController();
const namesOf = (count: number) => Array.from({ length: count }, (_, at) => `k${100 + at}`);
const putting =
  (largeCount: number, bytes = 1): Walk['fill'] =>
  async ({ objects }, container, isLarge) => {
    for (const name of namesOf(isLarge ? largeCount : 1))
      await objects.put({ container, name, body: Buffer.alloc(bytes) });
  };
const countObjects: Walk['countLeft'] = async ({ internals }, { id }) =>
  (await internals.context.tables.totals('object', id)).rows;
const withoutSettings: Walk['cancel'] = ({ containers }, container) =>
  containers.update(container, () => ({ system: {} }));
const inventory = `<Id>all</Id><IsEnabled>true</IsEnabled><Schedule><Frequency>Daily</Frequency></Schedule>
  <IncludedObjectVersions>Current</IncludedObjectVersions><Destination><S3BucketDestination>
  <Format>CSV</Format><Bucket>arn:aws:s3:::reports</Bucket></S3BucketDestination></Destination>`;

const walks: Readonly<Record<string, Walk>> = {
  'proxy/s3/lifecycle/lifecycle-job.ts': {
    system: {
      's3-lifecycle':
        '<Rule><ID>r</ID><Status>Enabled</Status><Filter></Filter><Expiration><Days>1</Days></Expiration></Rule>',
    },
    fill: putting(6),
    begin: ({ objects }, container) => objects.workIndex.ensure('lifecycle', container),
    cancel: withoutSettings,
    work: (process) =>
      lifecycleWork({
        ...process,
        notifier: silentNotifier,
        settings: { ...defaultsOf(s3Settings), lifecycleDayS: 1 },
      }),
    countLeft: countObjects,
  },
  'proxy/s3/inventory/inventory-job.ts': {
    system: { [inventoryField]: JSON.stringify({ all: inventory }) },
    fill: putting(402),
    begin: async ({ objects }, container) => {
      await objects.containers.create({ account: 'a', name: 'reports' });
      await objects.workIndex.ensure('inventory', container);
    },
    cancel: withoutSettings,
    work: inventoryWork,
    countLeft: async ({ containers }, { name }) => {
      const range = { prefix: `${name}/all/2`, limit: 1 };
      return (
        1 - (await containers.list(await containers.open('a', 'reports'), range)).entries.length
      );
    },
  },
  'objects/uploads/stale-uploads.ts': {
    fill: async ({ uploads }, container, isLarge) => {
      for (const name of namesOf(isLarge ? 6 : 1)) await uploads.create({ container, name }, {});
    },
    begin: async () => {},
    // Nothing but the deletion of its bucket ends it.
    cancel: async ({ containers, uploads }, container) => {
      await containers.delete('a', container.name);
      const next = (await containers.create(container)).container;
      await uploads.create({ container: next, name: 'new' }, {});
    },
    work: (process) =>
      staleUploadsWork({
        ...process,
        accountNames: async () => ['a'],
        ageMs: 1_000,
        everyMs: 60_000,
      }),
    countLeft: async ({ containers, internals }, { name }) =>
      (await internals.context.tables.totals('upload', (await containers.open('a', name)).id)).rows,
  },
  'objects/recoding/conversions.ts': {
    isCoded: true,
    fill: putting(6, 200_000),
    begin: ({ objects }, container) => objects.conversions.start(container, { k: 2, m: 1 }),
    cancel: ({ conversions }, container) => conversions.cancel(container),
    work: ({ objects }) => objects.conversions.work,
    countLeft: async (objects, container) => {
      const names = namesOf(await countObjects(objects, container));
      const rows = await Promise.all(names.map((name) => objects.objects.get({ container, name })));
      return rows.filter(({ origin }) => codeOfId(origin?.blobs[0]?.id ?? '') === undefined).length;
    },
  },
  'objects/restore/restores.ts': {
    system: { versioning: 'enabled' },
    fill: async (service, container, isLarge) => {
      await putting(2)(service, container, isLarge);
      await service.objects.delete({ container, name: 'k101' });
      for (let markers = isLarge ? 1_000 : 1; markers > 0; markers--)
        await service.objects.delete({ container, name: 'k100' });
    },
    begin: ({ objects }, container) =>
      objects.restores.start(container, { prefix: '', mode: 'undelete', atMs: 0 }, 0),
    cancel: ({ restores }, container) => restores.cancel(container),
    work: ({ objects }) =>
      objects.restores.work({
        objects,
        creating: (_, write) => write(),
        deleting: (_, run) => run(),
      }),
    countLeft: async (objects, container) =>
      (container.name === 'large' ? 2 : 1) - (await countObjects(objects, container)),
  },
  'objects/tasks/object-tasks.ts': {
    fill: putting(6),
    begin: async (process, { account, name: bucket, id: containerId }) => {
      const selection = [{ key: 'k', isFolder: true }];
      await process.objects.tasks.start({
        account,
        bucket,
        containerId,
        action: 'delete',
        selection,
      });
    },
    cancel: async ({ tasks }) => {
      for (const task of await tasks.list()) await tasks.stop(task);
    },
    // The S3 API supplies the pages. These only delete what they list.
    work: ({ objects }) =>
      objects.tasks.work(objects, async (_, task) => {
        if (task.isStopping) return { ...task, state: 'stopped' };
        const container = await objects.containers.open(task.account, task.bucket);
        const range = { limit: 2, marker: task.cursor.key ?? '' };
        const { entries, more } = await objects.containers.list(container, range);
        for (const { name = '' } of entries) await objects.objects.delete({ container, name });
        const cursor = { at: 0, key: entries.at(-1)?.name ?? '' };
        return { ...task, cursor, state: more ? 'running' : 'done' };
      }),
    countLeft: countObjects,
  },
  'proxy/swift/accounts/account-reaper.ts': {
    fill: putting(6),
    begin: async ({ objects, clock }) => {
      const system = { [deletedField]: String(clock.latestUs()) };
      await queueAccountForReaping(
        { objects },
        await objects.accounts.update('a', () => ({ system })),
      );
    },
    cancel: ({ accounts }) => accounts.update('a', () => ({ system: {} })),
    work: reaperWork,
    countLeft: countObjects,
  },
};

function createScene(walk: Walk) {
  const replicas = walk.isCoded ? new TestReplicas({ fragments: 3 }) : undefined;
  const [clock, random] = [replicas?.clock ?? new VirtualClock(), seededRandom(1)];
  const cluster = replicas?.cluster() ?? createMemoryCluster(random, clock);
  const state = { failingId: '', logged: '', listedFromStart: new Set<string>() };
  const log = createLogger({ level: 'warn', stream: { write: (line) => (state.logged += line) } });
  const list: Tables['list'] = async (request) => {
    const { table, marker, from } = request;
    const [partition = ''] = request.partition.split('/');
    if (partition === state.failingId) throw new Failure('unreachable', 'no-quorum', 'No answer');
    if (!marker && !from && table !== 'object-version') state.listedFromStart.add(partition);
    const isPaged = walk.isCoded && table === 'object';
    return await cluster.tables.list(isPaged ? { ...request, limit: 2 } : request);
  };
  const tables: Tables = new Proxy(cluster.tables, {
    get: (own, name) => (name === 'list' ? list : Reflect.get(own, name).bind(own)),
  });
  /** Its listings have pages of two entries. */
  const startProcess = () => {
    const parts = {
      tables,
      blobs: cluster.blobs,
      clock,
      random,
      log,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      deviceCount: () => 3,
    };
    const settings = defaultsOf(objectSettings);
    const service = createObjectService({ ...parts, settings, soleCoordinator: true });
    onTestFinished(() => run(service.close()));
    const { containers, uploads } = service;
    const objects: ObjectService = {
      ...service,
      uploads: { ...uploads, list: (of, range) => uploads.list(of, { ...range, limit: 2 }) },
      containers: {
        ...containers,
        list: (of, range) =>
          containers.list(of, of.name === 'reports' ? range : { ...range, limit: 2 }),
        listVersions: (of, range) => containers.listVersions(of, { ...range, limit: 2 }),
      },
    };
    return { objects, clock, random, log, observers: noObservers };
  };
  const run = <T>(work: Promise<T>) => replicas?.run(work) ?? work;
  return { state, startProcess, run, pass: (ms: number) => clock.advance(ms) };
}

describe.for(Object.entries(walks))('%s', ([, walk]) => {
  async function start(...names: string[]) {
    const scene = createScene(walk);
    const process = scene.startProcess();
    const { objects } = process;
    const buckets: Container[] = [];
    for (const name of names) {
      const creating = objects.containers.create({ account: 'a', name, system: walk.system ?? {} });
      const { container } = await scene.run(creating);
      await scene.run(walk.fill(objects, container, name === 'large'));
      buckets.push(container);
    }
    await scene.pass(3_000);
    for (const bucket of buckets) await scene.run(walk.begin(process, bucket));
    await scene.pass(10);
    const step = (work: BackgroundWork) => scene.run(work.step(signal));
    return {
      ...scene,
      objects,
      buckets,
      work: walk.work(process),
      step,
      finish: async (work: BackgroundWork) => {
        while ((await step(work)) === 'busy');
      },
      left: () => scene.run(Promise.all(buckets.map((bucket) => walk.countLeft(objects, bucket)))),
    };
  }

  test('takes turns, and goes on from its position after a crash', async () => {
    const { state, buckets, startProcess, work, step, finish, left } = await start(
      'large',
      'small',
    );
    await step(work);
    expect((await left()).map(Math.sign)).toEqual([1, 0]);
    expect(work.progress?.()).toMatchObject({ done: expect.any(Number) });
    state.listedFromStart.clear();
    const restarted = walk.work(startProcess());
    await step(restarted);
    expect(state.listedFromStart).not.toContain(buckets[0]?.id);
    await finish(restarted);
    expect([await left(), restarted.lastError]).toEqual([[0, 0], undefined]);
  });

  test('reports a failing bucket, which delays no other and is tried again', async () => {
    const { state, buckets, work, finish, left } = await start('a', 'b', 'c');
    state.failingId = buckets[1]?.id ?? '';
    for (let rounds = 0; rounds < 2; rounds++) await finish(work);
    expect(await left()).toEqual([0, 1, 0]);
    expect(work.progress?.()?.pausedBecause).toBe('bucket b: No answer');
    expect(String(work.lastError)).toContain('bucket b: No answer');
    expect(state.logged.match(/"what":"bucket b"/g)).toHaveLength(1);
    state.failingId = '';
    await finish(work);
    expect(await left()).toEqual([0, 0, 0]);
    expect([work.lastError, work.progress?.()]).toEqual([undefined, undefined]);
  });

  test('does nothing more after a cancellation', async () => {
    const { objects, buckets, run, work, step, finish, left } = await start('large');
    await step(work);
    for (const bucket of buckets) await run(walk.cancel(objects, bucket));
    const before = await left();
    await finish(work);
    expect(before[0]).toBeGreaterThan(0);
    expect([await left(), work.lastError, work.progress?.()]).toEqual([
      before,
      undefined,
      undefined,
    ]);
  });
});
