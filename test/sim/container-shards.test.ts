/**
 * Reshards a container repeatedly, with movers that die at any call, under concurrent clients. No
 * request may fail, and every listing must match the acknowledged writes.
 */
// @slow
import { expect, test } from 'vitest';
import { defaultsOf, Failure, noObservers, silentLogger, unlimitedMemory } from '#common';
import { createObjectService, type ObjectService } from '#objects';
import { proxySettings } from '#proxy';
import type { Tables } from '#quorum';
import { seedsOf } from '../../common/testing/cases.ts';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { KeyModel } from './key-model.ts';

const mapLifeMs = 80;
const settings = {
  ...defaultsOf(proxySettings),
  containerCacheMs: 20,
  inlineBytesMax: 64,
  partBytesMin: 1,
};
const place = { account: 'AUTH_s', name: 'box' };

/** Fails from the nth call on. */
function mortal(tables: Tables, calls: number): Tables {
  let left = calls;
  return new Proxy(tables, {
    get: (target, name: keyof Tables) => {
      const method = target[name];
      return (...args: never[]) => {
        left -= 1;
        if (left < 0) return Promise.reject(new Failure('closed', 'killed', 'This process died'));
        return (method as (...all: never[]) => unknown).apply(target, args);
      };
    },
  });
}

class Play {
  readonly world: TestReplicas;
  readonly fronts: readonly ObjectService[];
  readonly book: KeyModel;
  isOver = false;

  constructor(seed: number) {
    this.world = new TestReplicas({ seed });
    for (const { faults } of this.world.devices) faults.delayMsMax = 2 + (seed % 4);
    this.fronts = [0, 30_000, -20_000].map((skewUs) => this.front(skewUs));
    this.book = new KeyModel(this.world.clock);
  }

  front(skewUs: number, callsMax = Infinity): ObjectService {
    const { clock, random } = this.world;
    const { tables, blobs } = this.world.cluster(skewUs);
    return createObjectService({
      tables: mortal(tables, callsMax),
      blobs,
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings,
      mapLifeMs,
    });
  }

  /** Each writer has its own keys, so their state is always known. */
  async writer(front: ObjectService, mine: readonly string[]): Promise<void> {
    const { random, clock } = this.world;
    for (let step = 0; !this.isOver; step++) {
      const name = mine[random.below(mine.length)] ?? '';
      const container = await front.containers.open(place.account, place.name);
      const ref = { container, name };
      const isThere = this.book.isThere(name);
      const kind = random.below(5);
      const body = Buffer.from(`${name} ${step} `.repeat(1 + random.below(8)));
      if (kind === 0)
        await this.book.change(name, undefined, async () => {
          expect((await front.objects.delete(ref)).existed).toBe(isThere);
        });
      else if (kind === 1) {
        const put = front.objects.put({ ...ref, body, conditions: { ifNoneMatch: ['*'] } });
        if (isThere) await expect(put).rejects.toMatchObject({ code: 'condition-failed' });
        else await this.book.change(name, body, () => put);
      } else if (kind === 2) {
        const { uploadId } = await front.uploads.create(ref, {});
        const { etag } = await front.uploads.putPart({ ...ref, uploadId, number: 1, body });
        const parts = [{ number: 1, etag }];
        await this.book.change(name, body, () =>
          front.uploads.complete({ ...ref, uploadId, parts }),
        );
      } else if (kind === 3)
        await this.book.change(name, body, async () => {
          expect((await front.objects.put({ ...ref, body })).replaced).toBe(isThere);
        });
      else await this.read(front, name);
      await clock.sleep(random.unit() * 4);
    }
  }

  private async read(front: ObjectService, name: string): Promise<void> {
    const container = await front.containers.open(place.account, place.name);
    const expected = this.book.textOf(name);
    const found = await front.objects.get({ container, name }).then(
      async (object) => {
        const chunks: Buffer[] = [];
        if (object.inline !== undefined) chunks.push(object.inline);
        else
          for await (const chunk of object.read(0, object.info.size))
            chunks.push(Buffer.from(chunk));
        return Buffer.concat(chunks).toString();
      },
      (error: Failure) => error.code,
    );
    expect(found).toBe(expected ?? 'object-missing');
  }

  async lister(front: ObjectService): Promise<void> {
    const { random, clock } = this.world;
    while (!this.isOver) {
      const delimiter = random.below(2) === 0 ? {} : { delimiter: '/' };
      await this.list(front, { limit: 1 + random.below(12), ...delimiter });
      await clock.sleep(random.unit() * 10);
    }
  }

  async list(
    front: ObjectService,
    request: { readonly limit: number; readonly delimiter?: string },
  ): Promise<void> {
    const container = await front.containers.open(place.account, place.name);
    const reading = this.book.beginListing();
    const seen: string[] = [];
    for (let marker: string | undefined; ;) {
      const after = marker === undefined ? {} : { marker };
      const page = await front.containers.list(container, { ...request, ...after });
      seen.push(...page.entries.map((entry) => entry.prefix ?? entry.name));
      marker = seen.at(-1);
      if (!page.more) break;
    }
    expect(seen).toEqual([...new Set(seen)].sort());
    reading.check(seen, request.delimiter);
  }

  /** Reshards to `count` shards, replacing movers that die. */
  async spread(count: number): Promise<void> {
    const { random, clock } = this.world;
    const [first] = this.fronts;
    const container = await first?.containers.open(place.account, place.name);
    if (first === undefined || container === undefined) throw new Error('no front');
    await first.shards.spread(container, count);
    const signal = new AbortController().signal;
    while ((await first.shards.show(container)).moving !== undefined) {
      const mover = this.front(0, 5 + random.below(400));
      try {
        for (;;) {
          if ((await first.shards.show(container)).moving === undefined) break;
          await mover.shards.work.step(signal);
          await clock.sleep(5);
        }
      } catch (error) {
        expect(error).toMatchObject({ code: 'killed' });
      }
    }
    expect((await first.shards.show(container)).shards).toBe(count);
  }
}

async function play(seed: number): Promise<void> {
  const game = new Play(seed);
  const { world, fronts, book } = game;
  const [first] = fronts;
  if (first === undefined) throw new Error('no front');
  const names = Array.from({ length: 48 }, (_, at) => `${'abc'[at % 3]}/${at % 7}/${at}`);
  await world.run(first.containers.create({ account: place.account, name: place.name }));
  const shares = fronts.map((_, index) => names.filter((__, at) => at % fronts.length === index));
  const users = fronts.flatMap((front, index) => [
    game.writer(front, shares[index]?.slice(0, 8) ?? []),
    game.writer(front, shares[index]?.slice(8) ?? []),
    game.lister(front),
  ]);
  const moves = (async () => {
    for (const count of [4, 3, 1]) await game.spread(count);
    game.isOver = true;
  })();
  await world.run(Promise.all([moves, ...users]));
  await world.run(game.list(first, { limit: 1000 }));
  const container = await world.run(first.containers.open(place.account, place.name));
  expect((await world.run(first.containers.usage(container))).objects).toBe(book.count);
  for (const name of names)
    if (book.isThere(name)) await world.run(first.objects.delete({ container, name }));
  await world.run(first.containers.delete(place.account, place.name));
}

test("a container's shards grow and shrink without affecting its clients", async () => {
  for (const seed of seedsOf({ usual: 1, all: 10 }))
    try {
      await play(seed);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
});
