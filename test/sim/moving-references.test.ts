/**
 * Garbage collection without a grace period, whose passes are so slow that each outlasts many
 * reshardings, versions, completed uploads and shared blobs. No acknowledged object may be lost.
 */
// @slow
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  isFailure,
  noObservers,
  silentLogger,
  unlimitedMemory,
} from '#common';
import {
  type Container,
  ContainerRows,
  createObjectService,
  type ObjectService,
  objectReferrers,
  sharedBlobCheck,
  withVersioning,
} from '#objects';
import { proxySettings } from '#proxy';
import type { RowReferences } from '#quorum';
import {
  createReplicator,
  memoryCursors,
  type Replicator,
  type ReplicatorParts,
  replicatorSettings,
} from '#replicator';
import { referenceFenceScope } from '#wire';
import { seedsOf } from '../../common/testing/cases.ts';
import { FilteredDevice } from '../../quorum/testing/filtered-device.ts';
import { TestReplicas } from '../../quorum/testing/world.ts';

const settings = { ...defaultsOf(proxySettings), inlineBytesMax: 0, partBytesMin: 1 };
const account = 'AUTH_s';
const { signal } = new AbortController();

interface Kept {
  readonly container: Container;
  readonly name: string;
  readonly body: string;
  readonly versionId?: string | undefined;
}

type Move = 'resharding' | 'versions' | 'uploads' | 'sharing';

class Scene {
  readonly world: TestReplicas;
  readonly service: ObjectService;
  readonly kept = new Set<Kept>();
  /** The blob of each body, and the bodies of objects and parts that were acknowledged. */
  readonly blobIds = new Map<string, string>();
  readonly acknowledged = new Set<string>();
  moves = 0;
  isOver = false;
  /** Delays the writes of rows, as a suspended process does. */
  gate: Promise<void> | undefined;

  constructor(seed: number) {
    this.world = new TestReplicas({ seed });
    const { clock, random } = this.world;
    for (const { faults, memory } of this.world.devices) {
      faults.delayMsMax = 2;
      const accept = memory.acceptRow.bind(memory);
      memory.acceptRow = async (write) => {
        await this.gate;
        return await accept(write);
      };
    }
    const { tables, blobs } = this.world.cluster();
    const put = blobs.put.bind(blobs);
    blobs.put = async (chunks, options) => {
      const body = Buffer.concat(chunks).toString();
      const ref = await put(chunks, options);
      this.blobIds.set(body, ref.id);
      return ref;
    };
    const parts = {
      tables,
      blobs,
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings,
    };
    this.service = createObjectService({ ...parts, mapLifeMs: 80 });
  }

  /** Takes up to `callMs` for a call to a device or a page, and a tenth of it for a quorum. */
  collector(callMs: number, changes: Partial<ReplicatorParts> = {}): Replicator {
    const { clock, random, devices } = this.world;
    const slow = (run: () => Promise<never>) =>
      clock.sleep((random.unit() * callMs) / 10).then(run);
    const { tables } = this.world.cluster();
    const slowTables = new Proxy(tables, {
      get:
        (_, method) =>
        (...given: unknown[]) =>
          slow(() => Reflect.apply(Reflect.get(tables, method), tables, given)),
    });
    const rows = new ContainerRows(slowTables);
    async function* read(scope: string, cursor: string | undefined) {
      for await (const page of rows.read(scope, cursor)) {
        yield page;
        await clock.sleep(random.unit() * callMs);
      }
    }
    const quick = { enabled: false, orphanGraceMs: 0, orphanKeepMs: 0, reclaimRestRatio: 0 };
    return createReplicator({
      memoryBudget: unlimitedMemory,
      ring: { partitionCount: 1, primaries: () => devices.map((_, id) => ({ id })) },
      devices: new Map(
        devices.map(({ memory }, id) => [
          id,
          new FilteredDevice(memory, (_, run) => clock.sleep(random.unit() * callMs).then(run)),
        ]),
      ),
      cursors: memoryCursors(),
      clock,
      settings: { ...defaultsOf(replicatorSettings), ...quick },
      log: silentLogger,
      observers: noObservers,
      metrics: createMetrics(),
      referrers: objectReferrers,
      movingRows: { scopeOf: (row) => rows.scopeOf(row), read },
      stillNeeded: sharedBlobCheck(slowTables, clock),
      ...changes,
    });
  }

  async container(name: string, isVersioned = false): Promise<Container> {
    const { containers } = this.service;
    const { container } = await containers.create({ account, name });
    if (!isVersioned) return container;
    return await containers.update(container, ({ system }) => ({
      system: withVersioning(system, 'enabled'),
    }));
  }

  /** An upload that the reference fence has overtaken is sent again. */
  async retried<T>(request: () => Promise<T>): Promise<T> {
    for (;;)
      try {
        return await request();
      } catch (error) {
        if (!isFailure(error) || error.facts.referenceFenceUs === undefined) throw error;
      }
  }

  async put(container: Container, name: string): Promise<Kept> {
    const body = `${name} ${this.world.random.below(1e9)}`;
    const { info } = await this.retried(() =>
      this.service.objects.put({ container, name, body: Buffer.from(body) }),
    );
    const kept = { container, name, body, versionId: info.versionId };
    this.kept.add(kept);
    this.acknowledged.add(body);
    return kept;
  }

  async repeat(pauseMs: number, step: (turn: number) => Promise<void>): Promise<void> {
    for (let turn = 0; !this.isOver; turn++) {
      await step(turn);
      this.moves += 1;
      await this.world.clock.sleep(this.world.random.unit() * pauseMs);
    }
  }

  async resharding(): Promise<void> {
    const { shards } = this.service;
    const container = await this.container('resharded', true);
    for (const name of ['a', 'b', 'c', 'a']) await this.put(container, name);
    await this.repeat(8000, async (turn) => {
      await shards.spread(container, turn % 2 === 0 ? 2 : 1);
      while ((await shards.show(container)).moving !== undefined) {
        await shards.work.step(signal);
        await this.world.clock.sleep(5);
      }
    });
  }

  /** Versions become noncurrent, and current again when their successor is deleted. */
  async versions(): Promise<void> {
    const containers: Container[] = [];
    for (const name of ['v1', 'v2', 'v3', 'v4']) containers.push(await this.container(name, true));
    await this.repeat(2000, async (turn) => {
      const [container, name] = [containers[turn % 4] as Container, `key ${turn % 5}`];
      const newest = await this.put(container, name);
      if (turn % 3 > 0) return;
      this.kept.delete(newest);
      this.acknowledged.delete(newest.body);
      await this.service.objects.delete({ container, name }, { versionId: newest.versionId ?? '' });
    });
  }

  async uploads(): Promise<void> {
    const { uploads } = this.service;
    const upload = async (container: Container, name: string) => {
      const body = `part of ${name}`;
      const { uploadId } = await uploads.create({ container, name }, {});
      const ref = { container, name, uploadId };
      const { etag } = await this.retried(() =>
        uploads.putPart({ ...ref, number: 1, body: Buffer.from(body) }),
      );
      this.acknowledged.add(body);
      await this.world.clock.sleep(this.world.random.unit() * 60_000);
      await this.retried(() => uploads.complete({ ...ref, parts: [{ number: 1, etag }] }));
      this.kept.add({ container, name, body });
    };
    const clients = ['a', 'b', 'c', 'd', 'e', 'f'];
    const client = async (name: string) => {
      const container = await this.container(name);
      await this.repeat(1000, (turn) => upload(container, `${name}${turn}`));
    };
    await Promise.all(clients.map(client));
  }

  /** One blob passes from object to object, among several containers. */
  async sharing(): Promise<void> {
    const { objects } = this.service;
    const containers: Container[] = [];
    for (const name of ['one', 'two', 'three']) containers.push(await this.container(name));
    let holder = await this.put(await this.container('origin'), 'shared');
    await this.repeat(1000, async (turn) => {
      const container = containers[this.world.random.below(3)] ?? holder.container;
      const next = { container, name: `link ${turn}`, body: holder.body };
      await this.retried(() => objects.link(holder, next));
      await objects.delete(holder);
      this.kept.delete(holder);
      this.kept.add(next);
      holder = next;
    });
  }

  /** The names of the acknowledged objects that cannot be read. */
  async lost(): Promise<string[]> {
    const names: string[] = [];
    for (const { container, name, body, versionId } of this.kept) {
      const choice = versionId === undefined ? {} : { versionId };
      const object = await this.service.objects.get({ container, name }, choice);
      const chunks: Buffer[] = [];
      try {
        for await (const chunk of object.read(0, object.info.size)) chunks.push(chunk);
      } catch (error) {
        if (!isFailure(error, 'missing')) throw error;
      }
      if (Buffer.concat(chunks).toString() !== body) names.push(`${container.name}/${name}`);
    }
    return names;
  }

  /**
   * Runs the moves beside slow passes. `missed` lists the bodies that a later pass did not find,
   * although they were stored throughout it. Orphans keep every such pass able to condemn.
   */
  async collect(moves: readonly Move[], passes: number, changes?: Partial<ReplicatorParts>) {
    const { blobs } = this.world.cluster();
    const found = new Set<string>();
    const referrers = Object.entries(objectReferrers).map(([table, references]) => {
      if (references === 'nothing') return [table, references];
      const noting: RowReferences = (row, onBlob) =>
        references(row, (id) => {
          found.add(id);
          onBlob(id);
        });
      return [table, noting];
    });
    const collector = this.collector(3000, {
      referrers: Object.fromEntries(referrers),
      ...changes,
    });
    const [missed, orphans]: [string[], string[]] = [[], []];
    const collecting = async () => {
      for (let pass = 0; pass < passes; pass++) {
        orphans.push((await blobs.put([Buffer.from('orphan')])).id);
        const before = [...this.acknowledged];
        found.clear();
        await collector.reclaimOnce();
        const stored = before.filter((body) => pass > 0 && this.acknowledged.has(body));
        missed.push(...stored.filter((body) => !found.has(this.blobIds.get(body) ?? '')));
      }
      this.isOver = true;
    };
    await Promise.all([collecting(), ...moves.map((move) => this[move]())]);
    const isOrphanKept = (await blobs.stat(orphans[0] ?? '')) !== undefined;
    const lost = await this.lost();
    await Promise.all([collector.close(), this.service.close()]);
    return { lost, missed, isOrphanKept };
  }
}

test.each(seedsOf({ usual: 1, all: 40 }))(
  'slow passes beside all moves lose nothing, and delete an orphan (seed %i)',
  async (seed) => {
    const scene = new Scene(seed);
    const moves = ['resharding', 'versions', 'uploads', 'sharing'] as const;
    const { lost, missed, isOrphanKept } = await scene.world.run(scene.collect(moves, 4));
    // The shared blob is protected by its share row, and not by the pass.
    const unshared = missed.filter((body) => !body.startsWith('shared'));
    expect({ lost, unshared, isOrphanKept }).toEqual({
      lost: [],
      unshared: [],
      isOrphanKept: false,
    });
    expect(scene.moves).toBeGreaterThan(100);
  },
);

const scanAlone = { movingRows: { scopeOf: () => undefined, read: async function* () {} } };

test.each(['resharding', 'versions', 'uploads'] as const)(
  'every pass finds the references that move by %s, which a scan of the devices alone misses',
  async (move) => {
    // Not every seed has a move that the scan misses. The pass must find all of each one's.
    let missed: string[] = [];
    for (let seed = 1; seed <= 10 && missed.length === 0; seed++) {
      const [scene, control] = [new Scene(seed), new Scene(seed)];
      const outcome = await scene.world.run(scene.collect([move], 5));
      expect(outcome).toEqual({ lost: [], missed: [], isOrphanKept: false });
      ({ missed } = await control.world.run(control.collect([move], 5, scanAlone)));
    }
    expect(missed.length).toBeGreaterThan(0);
  },
);

test.each(['off', 'enabled'] as const)(
  'a write that is delayed until its blob was collected does not replace the object (versioning %s)',
  async (versioning) => {
    const scene = new Scene(1);
    const { world, service } = scene;
    const container = await world.run(scene.container('box', versioning === 'enabled'));
    await world.run(scene.put(container, 'key'));
    const opened = Promise.withResolvers<void>();
    const onBodyEnd = () => {
      scene.gate = opened.promise;
      return {};
    };
    const late = service.objects.put({ container, name: 'key', body: Buffer.from('x'), onBodyEnd });
    late.catch(() => undefined);
    const collector = scene.collector(1);
    const collect = async () => {
      while (scene.gate === undefined) await world.clock.sleep(1);
      for (let pass = 0; pass < 3; pass++) await collector.reclaimOnce();
    };
    await world.run(collect());
    expect(collector.status().freedBlobs).toBe(1);
    opened.resolve();
    await expect(world.run(late)).rejects.toMatchObject({ code: 'no-quorum' });
    const current = await world.run(service.objects.head({ container, name: 'key' }));
    expect([current.size > 1, await world.run(scene.lost())]).toEqual([true, []]);
    await Promise.all([collector.close(), service.close()]);
  },
);

test('a reference fence that a wrong clock left in the future fails one upload, not all', async () => {
  const scene = new Scene(1);
  const { world, service } = scene;
  const container = await world.run(scene.container('box'));
  const fence = { scope: referenceFenceScope, epoch: 2 * world.clock.nowUs() };
  for (const { memory } of world.devices) await memory.raiseFence(fence);
  const put = () =>
    world.run(service.objects.put({ container, name: 'a', body: Buffer.from('x') }));
  await expect(put()).rejects.toMatchObject({ code: 'no-quorum' });
  expect((await put()).info.size).toBe(1);
  await service.close();
});
