/** The delivery of notifications on a virtual clock, with crashes, pauses and outages. */
// @slow
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  Failure,
  isFailure,
  type Random,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
  WorkHealth,
} from '#common';
import { type Container, createObjectService, objectSettings, withVersioning } from '#objects';
import type { Tables } from '#quorum';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { notificationDocument } from '../config/notification.ts';
import { fixedTargets } from '../testing/fixed-targets.ts';
import { createNotifier } from './create-notifier.ts';
import { BacklogFull } from './notifier.ts';
import type { Target } from './targets/target.ts';

interface Heard {
  readonly target: string;
  readonly name: string;
  readonly key: string;
  readonly eTag?: string;
  readonly versionId?: string;
}

class World {
  readonly clock = new VirtualClock();
  readonly cluster = createMemoryCluster(seededRandom(1), this.clock);
  readonly heard: Heard[] = [];
  readonly random: Random;
  /** Those that the targets of the next worker list. */
  projects = ['*'];
  refuses: (target: string, key: string) => boolean = () => false;
  /** The share of row writes that fail, before or after they took effect. */
  failureRate = 0;

  constructor(seed = 1) {
    this.random = seededRandom(seed);
  }

  start(options: { notificationsMax?: number; targets?: readonly string[] } = {}): Worker {
    return new Worker(this, options.notificationsMax ?? 1_000, options.targets ?? ['a', 'b']);
  }

  async settle<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const done = work.finally(() => {
      isDone = true;
    });
    done.catch(() => undefined);
    while (!isDone) await this.clock.advance(50);
    return await done;
  }

  bucket(
    worker: Worker,
    name: string,
    { target = 'a', account = 'AUTH_p', versioned = false } = {},
  ) {
    const events = ['ObjectCreated', 'ObjectRemoved', 'ObjectAccessed'].map(
      (group) => `<Event>s3:${group}:*</Event>`,
    );
    const rule = `<QueueConfiguration><Queue>${target}</Queue>${events.join('')}</QueueConfiguration>`;
    const fields = { [notificationDocument.field]: rule };
    const system = versioned ? withVersioning(fields, 'enabled') : fields;
    const created = worker.objects.containers.create({ account, name, system });
    return this.settle(created.then(({ container }) => container));
  }

  queueRows(): number {
    const rows = [...this.cluster.rows].filter(([key]) => key.includes('/notification'));
    return rows.reduce((sum, [, partition]) => sum + partition.size, 0);
  }

  keys(): string[] {
    return [...new Set(this.heard.map(({ key }) => key))].sort();
  }
}

class Worker {
  readonly objects;
  readonly notifier;
  readonly metrics = createMetrics();
  readonly health;
  /** Its calls stop until then. Infinite after a crash. */
  frozenUntilMs = 0;
  private readonly world: World;

  constructor(world: World, notificationsMax: number, names: readonly string[]) {
    const { clock, random, cluster } = world;
    this.world = world;
    this.health = new WorkHealth(clock);
    const observers = { work: this.health };
    const slow =
      (call: (...values: never[]) => Promise<unknown>, isWrite: boolean) =>
      async (...values: never[]) => {
        await this.travel(isWrite);
        const result = await call(...values);
        await this.travel(isWrite);
        return result;
      };
    const calls = Object.entries(cluster.tables).map(([name, call]) => [
      name,
      slow(call, /^(put|delete|update)$/.test(name)),
    ]);
    const tables: Tables = Object.fromEntries(calls);
    const shared = { clock, random, log: silentLogger, observers, memoryBudget: unlimitedMemory };
    const settings = defaultsOf(objectSettings);
    this.objects = createObjectService({ ...shared, tables, blobs: cluster.blobs, settings });
    this.notifier = createNotifier({
      ...shared,
      objects: this.objects,
      metrics: this.metrics,
      targets: fixedTargets(names.map((name) => this.target(name))),
      settings: { notificationsMax, region: '' },
      isMainThread: true,
    });
  }

  put(container: Container, key: string, body = key) {
    return this.notifier.creating({ by: 'swift', container, key }, 'ObjectCreated:Put', () =>
      this.objects.objects.put({ container, name: key, body: Buffer.from(body) }),
    );
  }

  delete(container: Container, key: string) {
    return this.notifier.deleting({ by: 'swift', container, key }, 'ObjectRemoved', () =>
      this.objects.objects.delete({ container, name: key }),
    );
  }

  private target(name: string): Target {
    const send = async (document: string) => {
      await this.travel(false);
      const [{ eventName, s3 }] = JSON.parse(document).Records;
      if (this.world.refuses(name, s3.object.key)) throw new Error('connection refused');
      this.world.heard.push({ target: name, name: eventName, ...s3.object });
    };
    return {
      name,
      format: 'amazon',
      projects: this.world.projects,
      send,
      close: async () => undefined,
    };
  }

  private async travel(mayFail: boolean): Promise<void> {
    const { clock, random, failureRate } = this.world;
    await clock.sleep(random.below(3) * 10);
    if (this.frozenUntilMs === Number.POSITIVE_INFINITY) await new Promise(() => undefined);
    const frozenMs = this.frozenUntilMs - clock.monotonicMs();
    if (frozenMs > 0) await clock.sleep(frozenMs);
    if (mayFail && random.unit() < failureRate)
      throw new Failure('unreachable', 'no-quorum', 'staged');
  }
}

test.each([1, 2, 3])('every change is notified despite crashes, seed %i', async (seed) => {
  const world = new World(seed);
  const { random, clock } = world;
  const first = world.start();
  const workers = [first, world.start()];
  const plain = await world.bucket(first, 'plain');
  const versioned = await world.bucket(first, 'versioned', { versioned: true });
  const acknowledged: Partial<Heard>[] = [];
  const act = async (worker: Worker, id: number) => {
    const kind = random.below(4);
    // Objects that stay, versions, and a few keys that are overwritten and deleted at once.
    const key = [`stays${id}`, `version${id % 3}`][kind] ?? `busy${id % 3}`;
    if (kind < 3) {
      const { info } = await worker.put(kind === 1 ? versioned : plain, key, `${id}`);
      acknowledged.push({ name: 'ObjectCreated:Put', key, eTag: info.etag });
    } else if (random.below(2) === 0) {
      await worker.delete(plain, key);
      acknowledged.push({ name: 'ObjectRemoved:Delete', key });
    } else await worker.delete(versioned, `version${id % 3}`);
  };
  world.failureRate = 0.02;
  for (let id = 0; id < 150; id++) {
    const at = random.below(2);
    const worker = workers[at] ?? first;
    act(worker, id).catch((error: unknown) => expect(isFailure(error)).toBe(true));
    await clock.advance(random.below(8) === 0 ? 3_000 : random.below(80));
    const fault = random.below(30);
    if (fault < 2) [worker.frozenUntilMs, workers[at]] = [Number.POSITIVE_INFINITY, world.start()];
    else if (fault === 2) worker.frozenUntilMs = clock.monotonicMs() + 15_000;
    else if (fault < 5) world.refuses = () => fault === 3;
  }
  [world.failureRate, world.refuses] = [0, () => false];
  await clock.advance(90_000);
  expect(acknowledged.length).toBeGreaterThan(30);
  for (const event of acknowledged)
    expect(world.heard).toContainEqual(expect.objectContaining(event));
  const { containers } = world.start().objects;
  const stored = await world.settle(containers.list(plain, { prefix: 'stays', limit: 1_000 }));
  const created = world.keys().filter((key) => key.startsWith('stays'));
  expect(created).toEqual(stored.entries.map(({ name }) => name));
  const versions = await world.settle(containers.listVersions(versioned, { limit: 1_000 }));
  const heardVersions = world.heard.map(({ versionId }) => versionId);
  for (const version of versions.entries)
    expect(heardVersions).toContain(version.prefix ?? version.versionId);
});

test('a crash between the write and its event loses nothing, and one before it invents nothing', async () => {
  const world = new World();
  const worker = world.start();
  const container = await world.bucket(worker, 'bucket');
  const never = new Promise<never>(() => undefined);
  const subject = (key: string) => ({ by: 'swift', container, key }) as const;
  void worker.notifier.creating(subject('unwritten'), 'ObjectCreated:Put', () => never);
  void worker.notifier.creating(subject('written'), 'ObjectCreated:Put', () =>
    worker.objects.objects
      .put({ container, name: 'written', body: Buffer.from('1') })
      .then(() => never),
  );
  await world.clock.advance(1_000);
  worker.frozenUntilMs = Number.POSITIVE_INFINITY;
  world.start();
  await world.clock.advance(20_000);
  expect(world.heard).toMatchObject([{ key: 'written', size: 1 }]);
  expect(world.queueRows()).toBe(0);
});

test('a full backlog refuses changes of its project and target only, also after a restart', async () => {
  const world = new World();
  world.refuses = (target) => target === 'a';
  const before = world.start({ notificationsMax: 4 });
  const full = await world.bucket(before, 'full');
  const otherTarget = await world.bucket(before, 'other', { target: 'b' });
  const otherProject = await world.bucket(before, 'theirs', { account: 'AUTH_q' });
  const { info } = await world.settle(before.put(full, '1'));
  const read = { by: 'swift', container: full, key: 'read' } as const;
  for (let count = 0; count < 3; count++)
    await world.settle(Promise.resolve(before.notifier.accessed(read, 'ObjectAccessed:Get', info)));
  expect(await before.metrics.metrics()).toContain('pileus_s3_notifications_lost_total 2');
  for (const key of ['2', '3']) await world.settle(before.put(full, key));
  await world.settle(before.notifier.close());

  const worker = world.start({ notificationsMax: 4 });
  await expect(world.settle(worker.put(full, 'refused'))).rejects.toThrow(BacklogFull);
  await world.settle(worker.put(otherTarget, 'other'));
  await world.settle(worker.put(otherProject, 'theirs'));
  await world.clock.advance(40_000);
  expect(world.keys()).toEqual(['other']);
  expect(await worker.metrics.metrics()).toContain('pileus_s3_notifications_backlog{target="a"} 5');
  expect(worker.health.failing()).toMatchObject([
    { subject: 'target a', lastError: 'connection refused (5 waiting)' },
  ]);
  expect(worker.health.jobs.list()).toMatchObject([{ state: 'paused', done: 5 }]);

  world.refuses = () => false;
  await world.clock.advance(45_000);
  expect(world.keys()).toEqual(['1', '2', '3', 'other', 'read', 'theirs']);
  expect([worker.health.failing(), worker.health.jobs.list(), world.queueRows()]).toEqual([
    [],
    [],
    0,
  ]);
});

test('an event that is always refused delays no other, and slots are reused', async () => {
  const world = new World();
  world.refuses = (_, key) => key === 'poison';
  const worker = world.start();
  const container = await world.bucket(worker, 'bucket');
  await world.settle(worker.put(container, 'poison'));
  await world.clock.advance(60_000);
  const slots = new Set<string>();
  world.cluster.fault = (operation, row) => {
    if (operation === 'put' && row.includes('/notification ')) slots.add(row);
  };
  for (let count = 1; count <= 5; count++) {
    await world.settle(worker.put(container, `fine${count}`));
    await world.clock.advance(100);
    expect(world.heard).toHaveLength(count);
  }
  expect(slots.size).toBe(1);
});

test('a bucket without rules touches no queue', async () => {
  const world = new World();
  const worker = world.start({ targets: [] });
  const { container } = await world.settle(
    worker.objects.containers.create({ account: 'AUTH_p', name: 'quiet' }),
  );
  await world.clock.advance(1_000);
  const touched: string[] = [];
  world.cluster.fault = (_, row) => void touched.push(row);
  await world.settle(worker.put(container, 'a'));
  await world.clock.advance(200_000);
  expect(touched.filter((row) => row.includes('notification'))).toEqual([]);
});

test('events wait for a removed target for a day, and are then counted as lost', async () => {
  const world = new World();
  world.refuses = () => true;
  const before = world.start();
  await world.settle(before.put(await world.bucket(before, 'bucket'), 'a'));
  await world.settle(before.notifier.close());
  const worker = world.start({ targets: [] });
  await world.clock.advance(86_000_000);
  expect(worker.health.failing()[0]?.lastError).toContain('not configured');
  await world.clock.advance(700_000);
  expect(await worker.metrics.metrics()).toContain('pileus_s3_notifications_lost_total 1');
  expect(world.queueRows()).toBe(0);
});

test('events of an unlisted project wait until it is listed, or until their rule is removed', async () => {
  const world = new World();
  world.projects = ['admin'];
  const before = world.start();
  const [kept, given] = [await world.bucket(before, 'kept'), await world.bucket(before, 'given')];
  for (const container of [kept, given]) await world.settle(before.put(container, container.name));
  await world.clock.advance(120_000);
  expect(world.keys()).toEqual([]);
  expect(before.health.failing()[0]?.lastError).toMatch(/^Project p may not use a.*2 waiting/);

  await world.settle(before.objects.containers.update(given, () => ({ system: {} })));
  await world.clock.advance(120_000);
  expect(await before.metrics.metrics()).toContain('pileus_s3_notifications_lost_total 1');
  await world.settle(before.notifier.close());
  world.projects = ['p'];
  world.start();
  await world.clock.advance(120_000);
  expect(world.keys()).toEqual(['kept']);
});
