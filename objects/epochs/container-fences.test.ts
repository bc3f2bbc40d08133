/**
 * Two API nodes on the real cluster client. One changes a container; the other has it cached, and
 * its clock is a day ahead.
 */

import { Buffer } from 'node:buffer';
import { describe, expect, test } from 'vitest';
import { defaultsOf, Failure, noObservers, silentLogger, unlimitedMemory } from '#common';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { createObjectService, type ObjectServiceOptions } from '../create-service.ts';
import type { PutObject } from '../object-service.ts';
import type { ObjectService } from '../object-store.ts';
import { fenceTable } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { updateNamed } from '../testing/update-named.ts';
import { withVersioning } from '../versions/versioning.ts';

const dayUs = 86_400_000_000;
const box = { account: 'a', name: 'box' };
const { signal } = new AbortController();

async function open(options: Partial<ObjectServiceOptions> = {}, devices = 3) {
  const world = new TestReplicas({ devices, isSpread: true });
  const { clock, random } = world;
  const start = (more: Partial<ObjectServiceOptions>, skewUs = 0) => {
    const settings = defaultsOf(objectSettings);
    return createObjectService({
      ...world.cluster(skewUs),
      clock,
      random,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      settings,
      ...more,
    });
  };
  const [one, stale] = [start(options), start({}, dayUs)];
  await one.containers.create(box);
  const ref = async (by: ObjectService) => ({
    container: await world.run(by.containers.open('a', 'box')),
    name: 'k',
  });
  await ref(stale);
  const read = async (by: ObjectService, choice = {}) =>
    String((await world.run(by.objects.get(await ref(by), choice))).inline);
  const tookMs = async (work: Promise<unknown>) => {
    const beganMs = clock.monotonicMs();
    await world.run(work);
    return clock.monotonicMs() - beganMs;
  };
  const move = async () => {
    await one.shards.spread(await one.containers.open('a', 'box'), 4);
    while ((await one.shards.work.step(signal)) === 'busy');
    expect(await one.shards.moving()).toEqual([]);
  };
  return {
    world,
    start,
    one,
    stale,
    ref,
    read,
    put: async (by: ObjectService, text: string, more: Partial<PutObject> = {}) =>
      (await world.run(by.objects.put({ ...(await ref(by)), body: Buffer.from(text), ...more })))
        .info.versionId,
    set: (state: 'enabled' | 'suspended', by = one) =>
      tookMs(
        updateNamed(by, 'a', 'box', ({ system }) => ({
          system: withVersioning(system, state),
        })),
      ),
    remove: () => tookMs(one.containers.delete('a', 'box')),
    reshard: () => tookMs(move()),
    only: (...up: number[]) => {
      for (const [at, { faults }] of world.devices.entries()) faults.down = !up.includes(at);
    },
    versions: async () => {
      const { entries } = await world.run(
        one.containers.listVersions((await ref(one)).container, { limit: 9 }),
      );
      const texts: string[] = [];
      for (const entry of entries)
        if (entry.prefix === undefined) texts.push(await read(one, { versionId: entry.versionId }));
      return texts;
    },
  };
}

/** Allows for the backoff between retries. */
const atOnceMs = 200;

describe('versioning', () => {
  test('is enabled and suspended without waiting, and a stale writer uses the new state', async () => {
    const { stale, put, set, versions } = await open();
    await put(stale, 'before');
    expect(await set('enabled')).toBe(0);
    expect(await put(stale, 'version')).toMatch(/^[0-9a-f]+$/);
    expect(await versions()).toEqual(['version', 'before']);
    expect(await set('suspended')).toBe(0);
    expect(await put(stale, 'null')).toBe('null');
  });

  test('a stale reader finds a version by its ID', async () => {
    const { one, stale, put, set, read } = await open();
    await set('enabled');
    const versionId = await put(one, 'first');
    await put(one, 'second');
    expect(await read(stale, { versionId })).toBe('first');
  });

  test('a failed write on one device loses against a version, whatever its timestamp', async () => {
    const { one, stale, put, set, only, versions } = await open();
    only(0);
    await expect(put(stale, 'failed')).rejects.toMatchObject({ code: 'no-quorum' });
    only(1, 2);
    await set('enabled');
    await put(one, 'version');
    only(0, 1);
    expect(await versions()).toEqual(['version']);
  });

  test('a stale write that a device without the fence accepts takes effect once, as a version', async () => {
    const { one, stale, put, set, only, versions } = await open();
    await put(stale, 'before');
    // The stale node is wrongly taken for dead.
    one.invalidations.sendWith(async () => true);
    only(1, 2);
    expect(await set('enabled')).toBeLessThan(atOnceMs);
    only(0, 1, 2);
    await put(stale, 'version');
    expect(await versions()).toEqual(['version', 'before']);
  });

  test('waits for leases to expire if neither all primaries nor all API nodes are reachable', async () => {
    const { set, only } = await open();
    only(1, 2);
    expect(await set('enabled')).toBe(1_600);
    expect(await set('suspended')).toBeLessThan(atOnceMs);
  });

  test('keeps versions when its process died before raising the fence', async () => {
    const { world, start, one, stale, put, set, versions } = await open();
    const { tables } = world.cluster();
    tables.raiseFence = () => Promise.reject(new Error('killed'));
    await expect(set('enabled', start({ tables }))).rejects.toThrow('killed');
    await put(one, 'first');
    await put(stale, 'second');
    expect(await versions()).toEqual(['second', 'first']);
  });
});

describe('a deleted container', () => {
  test('is deleted at once with one device down and the others full, and accepts no more objects', async () => {
    const { world, stale, put, remove, only } = await open();
    only(1, 2);
    for (const { memory } of world.devices) memory.setState('full');
    expect(await remove()).toBeLessThan(atOnceMs);
    for (const { memory } of world.devices) memory.setState('ok');
    only(0, 1);
    await expect(put(stale, 'late')).rejects.toMatchObject({ code: 'container-missing' });
  });

  test('accepts no object through devices that missed the fence', async () => {
    const { world, stale, put, ref, remove, only } = await open({}, 5);
    await put(stale, 'first');
    await stale.objects.delete(await ref(stale));
    only(1, 2);
    await remove();
    only(0, 1, 3, 4);
    world.device(1).faults.delayMsMax = 20;
    await expect(put(stale, 'late')).rejects.toMatchObject({
      code: 'container-missing',
    });
  });

  test.each(['get', 'list', 'put', 'part'])(
    'is replaced by its successor in a stale %s',
    async (kind) => {
      const { one, stale, put, read, ref, remove } = await open();
      await remove();
      await one.containers.create(box);
      await put(one, 'new');
      const { uploadId } = await one.uploads.create(await ref(one), {});
      const cached = await ref(stale);
      expect(cached.container.id).not.toBe((await ref(one)).container.id);
      if (kind === 'get') expect(await read(stale)).toBe('new');
      else if (kind === 'list')
        expect((await stale.containers.list(cached.container, { limit: 9 })).entries).toHaveLength(
          1,
        );
      else if (kind === 'put') {
        await put(stale, 'newer');
        expect(await read(one)).toBe('newer');
      } else
        expect(
          await stale.uploads.putPart({ ...cached, uploadId, number: 1, body: Buffer.from('p') }),
        ).toMatchObject({ size: 1 });
    },
  );

  test('does not pass its permissions to a recreated container with other settings', async () => {
    const { one, stale, put, read, remove } = await open();
    await remove();
    await one.containers.create({ ...box, system: { 'read-acl': 'someone' } });
    await put(one, 'new');
    await expect(read(stale)).rejects.toMatchObject({ kind: 'busy' });
    expect(await read(stale)).toBe('new');
  });

  test('leaves no fence of its own', async () => {
    const { world, one, remove } = await open();
    for (let count = 0; count < 300; count++) {
      await remove();
      await one.containers.create(box);
    }
    const { fences } = await world.device(0).memory.survey({ what: 'fences', limit: 1_000 });
    expect(fences.length).toBeLessThanOrEqual(256);
  });
});

describe('resharding', () => {
  test.each(['reader', 'writer'])(
    'does not wait with a device down, and a stale %s uses the new shards',
    async (who) => {
      const { one, stale, put, read, reshard, only } = await open();
      await put(stale, 'before');
      only(1, 2);
      expect(await reshard()).toBeLessThan(atOnceMs);
      only(0, 1);
      const [writer, reader] = who === 'reader' ? [one, stale] : [stale, one];
      await put(writer, 'after');
      expect(await read(reader)).toBe('after');
    },
  );

  test('continues at once after a step with an unknown outcome', async () => {
    const { world, start, one, ref } = await open();
    const { tables } = world.cluster();
    const update = tables.update.bind(tables);
    tables.update = async (row, ...rest) => {
      const outcome = await update(row, ...rest);
      if (row.table !== 'container-shards') return outcome;
      throw new Failure('conflict', 'update-contended', 'The outcome is unknown');
    };
    const mover = start({ tables });
    await one.shards.spread((await ref(one)).container, 4);
    for (let step = 0; step < 4; step++) await world.run(mover.shards.work.step(signal));
    expect(await one.shards.moving()).toEqual([]);
  });

  test('a late write to an old shard loses against the new shard, whatever its timestamp', async () => {
    const { world, one, stale, put, read, reshard, only } = await open();
    only(0);
    await expect(put(stale, 'failed')).rejects.toMatchObject({ code: 'no-quorum' });
    only(1, 2);
    await reshard();
    await put(one, 'after');
    only(0, 1);
    await world.clock.advance(700_000);
    await world.run(one.shards.work.step(signal));
    expect(await read(one)).toBe('after');
  });
});

test('a put takes one round trip after the fence was raised', async () => {
  const { world, stale, put, reshard } = await open();
  await reshard();
  await put(stale, 'learns');
  for (const { calls } of world.devices) calls.clear();
  await put(stale, 'counted');
  for (const { calls } of world.devices) expect([...calls]).toEqual([['acceptRow', 1]]);
});

test('a change of a container or account reaches the caches of members before it is acknowledged', async () => {
  const { one, stale, ref } = await open();
  one.invalidations.sendWith(async (invalidation) => {
    stale.invalidations.receive(invalidation);
    return true;
  });
  await stale.accounts.peek('a');
  const metadata = { 'quota-bytes': '1' };
  await updateNamed(one, 'a', 'box', () => ({ metadata }));
  await one.accounts.update('a', () => ({ metadata }));
  expect((await ref(stale)).container.metadata).toEqual(metadata);
  expect((await stale.accounts.peek('a')).metadata).toEqual(metadata);
});

test('a sole coordinator sets no container epoch, and fences once another API node may run', async () => {
  const { world, one, stale, set, ref, put } = await open({ soleCoordinator: true });
  await set('enabled');
  expect((await ref(one)).container.epoch).toBeUndefined();
  await one.endSoleCoordination();
  await world.clock.advance(3_000);
  await put(stale, 'version');
  await set('suspended');
  expect(await put(stale, 'null')).toBe('null');
});

test('a container stays usable after the counter of its fence was lost', async () => {
  const { world, start, one, ref, put, read, reshard } = await open();
  await put(one, 'kept');
  await reshard();
  const partition = `c/${(await ref(one)).container.id.slice(0, 2)}`;
  await world.run(world.cluster().tables.delete({ table: fenceTable, partition, sort: '' }));
  const restarted = start({}, dayUs);
  expect(await read(restarted)).toBe('kept');
  await put(restarted, 'new');
  expect(await read(one)).toBe('new');
});
