/** Writes that race with enabling versioning or with deleting the container. */

import { Buffer } from 'node:buffer';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  defaultsOf,
  type Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { readAll } from '../object-service.contract.ts';
import type { ObjectService } from '../object-store.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster, type MemoryCluster } from '../testing/memory-cluster.ts';
import { updateNamed } from '../testing/update-named.ts';
import { versioningOf, withVersioning } from '../versions/versioning.ts';
import type { Container, VersionListEntry } from './container-service.ts';
import { withCurrentContainer } from './current-container.ts';

let clock: VirtualClock;
let cluster: MemoryCluster;

beforeEach(() => {
  clock = new VirtualClock();
  cluster = createMemoryCluster(seededRandom(3));
});

function start(seed: number, soleCoordinator = false, tables = cluster.tables): ObjectService {
  return createObjectService({
    tables,
    blobs: cluster.blobs,
    clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    soleCoordinator,
    random: seededRandom(seed),
    settings: { ...defaultsOf(objectSettings), inlineBytesMax: 10 },
  });
}

const long = (text: string) => Buffer.alloc(1_000, text);

/** A body whose second half arrives on demand. */
function slowBody() {
  const rest = Promise.withResolvers<void>();
  async function* pieces() {
    yield long('slow').subarray(0, 500);
    await rest.promise;
    yield long('slow').subarray(0, 500);
  }
  return { body: pieces(), end: () => rest.resolve() };
}

const enable = (service: ObjectService) => keepVersions(service, 'enabled');

async function keepVersions(service: ObjectService, state: 'enabled' | 'suspended'): Promise<void> {
  const changing = updateNamed(service, 'a', 'box', ({ system }) => ({
    system: withVersioning(system, state),
    setsVersioning: true,
  }));
  let isDone = false;
  void changing.finally(() => {
    isDone = true;
  });
  while (!isDone) await clock.advance(100);
  await changing;
}

async function textsOf(service: ObjectService): Promise<readonly string[]> {
  const container = await service.containers.open('a', 'box');
  const { entries } = await service.containers.listVersions(container, { limit: 100 });
  const ids = entries.flatMap((entry: VersionListEntry) =>
    entry.prefix === undefined ? [entry.versionId ?? ''] : [],
  );
  const read = async (versionId: string) =>
    (await readAll(await service.objects.get({ container, name: 'k' }, { versionId })))
      .toString()
      .slice(0, 6);
  return await Promise.all(ids.map(read));
}

const locked = {
  'lock-mode': 'COMPLIANCE',
  'lock-until': String(1_700_000_000 + 86_400),
};

for (const [who, soleCoordinator] of [
  ['one process', true],
  ['one of several processes', false],
] as const)
  describe(`in ${who}`, () => {
    let service: ObjectService;
    beforeEach(async () => {
      service = start(4, soleCoordinator);
      const { container } = await service.containers.create({ account: 'a', name: 'box' });
      await service.objects.put({ container, name: 'k', body: long('before') });
    });

    test('an upload that began before versioning replaces neither a locked version nor the older object', async () => {
      const slow = slowBody();
      const container = await service.containers.open('a', 'box');
      const put = service.objects.put({ container, name: 'k', body: slow.body });
      await enable(service);
      const now = await service.containers.open('a', 'box');
      await service.objects.put({
        container: now,
        name: 'k',
        body: long('locked'),
        system: locked,
      });
      slow.end();
      const { info } = await put;
      expect(info.versionId).toMatch(/^[0-9a-f]+$/);
      await clock.advance(700_000);
      expect(await textsOf(service)).toEqual(['slowsl', 'locked', 'before']);
    });

    test('a deletion through a stale unversioned container creates a delete marker', async () => {
      const container = await service.containers.open('a', 'box');
      await enable(service);
      expect(await service.objects.delete({ container, name: 'k' })).toMatchObject({
        deleteMarker: true,
      });
    });

    test('a conditional write through a stale unversioned container creates a version', async () => {
      const container = await service.containers.open('a', 'box');
      await enable(service);
      const conditions = { ifMatch: ['*'] };
      await service.objects.put({ container, name: 'k', body: long('newest'), conditions });
      expect(await textsOf(service)).toEqual(['newest', 'before']);
    });
  });

test('a process with a stale cached container keeps the version that it replaces', async () => {
  const [one, other] = [start(4), start(5)];
  await one.containers.create({ account: 'a', name: 'box' });
  const write = async (service: ObjectService, text: string) => {
    const container = await service.containers.open('a', 'box');
    await service.objects.put({ container, name: 'k', body: long(text) });
  };
  await write(other, 'before');
  let isOn = false;
  const enabling = enable(one).then(() => {
    isOn = true;
  });
  const promised: string[] = [];
  for (let at = 0; promised.length < 8; at++) {
    const text = `t${at}`.padEnd(6, '.');
    // Every write that is acknowledged after versioning was enabled is a version.
    const wasOn = isOn;
    await write(at % 2 === 0 ? one : other, text);
    if (wasOn) promised.unshift(text);
    await clock.advance(170);
  }
  await enabling;
  expect((await textsOf(one)).slice(0, promised.length)).toEqual(promised);
});

test.each([
  ['suspended', 'enabled'],
  ['enabled', 'suspended'],
] as const)(
  'changing versioning from %s to %s applies in all processes, also when the request is repeated',
  async (from, to) => {
    for (const isRepeated of [false, true]) {
      cluster = createMemoryCluster(seededRandom(3));
      const [one, other] = [start(4), start(5)];
      await one.containers.create({ account: 'a', name: 'box', system: withVersioning({}, from) });
      const write = async () => {
        const container = await other.containers.open('a', 'box');
        return (await other.objects.put({ container, name: 'k', body: long('text') })).info
          .versionId;
      };
      await write();
      const unanswered = start(6, false, {
        ...cluster.tables,
        update: async (...args) => {
          await cluster.tables.update(...args);
          throw new Error('no answer');
        },
      });
      const change = ({ system }: Container) => ({ system: withVersioning(system, to) });
      if (isRepeated)
        await expect(updateNamed(unanswered, 'a', 'box', change)).rejects.toThrow('no answer');
      await keepVersions(one, to);
      expect(await write(), `repeated: ${isRepeated}`).toMatch(
        to === 'enabled' ? /^[0-9a-f]+$/ : /^null$/,
      );
    }
  },
);

test('a container that an earlier release left in the state `starting` accepts writes and versioning', async () => {
  const [one, other] = [start(4), start(5)];
  await one.containers.create({ account: 'a', name: 'box' });
  await updateNamed(one, 'a', 'box', () => ({ system: { versioning: 'starting' } }));
  const container = await other.containers.open('a', 'box');
  expect(versioningOf(container)).toBe('off');
  await other.objects.put({ container, name: 'k', body: long('first') });
  await other.objects.put({ container, name: 'k', body: long('second') });
  await other.objects.delete({ container, name: 'k' });
  await other.objects.put({ container, name: 'k', body: long('third') });
  await enable(other);
  expect(await textsOf(other)).toEqual(['thirdt']);
});

describe('a container that another process deletes', () => {
  const codeOf = (work: Promise<unknown>) =>
    work.then(
      () => 'done',
      (error: Failure) => error.code,
    );

  /** The put begins `afterMs` after the deletion, and its row takes `rowMs` to arrive. */
  async function race(afterMs: number, rowMs: number): Promise<string[]> {
    const { tables } = cluster;
    const put: typeof tables.put = async (...args) => {
      await clock.sleep(rowMs);
      return await tables.put(...args);
    };
    const writer = start(4, false, { ...tables, put });
    // The deletion marks the row at 500 ms, raises the fence at 1,000 and removes the row at 1,500.
    const update: typeof tables.update = async (...args) => {
      await clock.sleep(500);
      return await tables.update(...args);
    };
    const deleter = start(5, false, { ...tables, update });
    await start(6).containers.create({ account: 'a', name: 'box' });
    const container = await writer.containers.open('a', 'box');
    const outcomes = Promise.all([
      codeOf(
        clock
          .sleep(afterMs)
          .then(() => writer.objects.put({ container, name: 'k', body: long('') })),
      ),
      codeOf(deleter.containers.delete('a', 'box')),
    ]);
    await clock.advance(20_000);
    return await outcomes;
  }

  test.each([
    [0, 1],
    [900, 1],
    // The fence sends the writer to the marked row, which it unmarks, so the deletion starts again.
    [1_200, 1],
  ])('survives if an object is put after %i ms and takes %i ms', async (afterMs, rowMs) => {
    expect(await race(afterMs, rowMs)).toEqual(['done', 'container-not-empty']);
  });

  test.each([
    [1_700, 1],
    [0, 5_000],
  ])('acknowledges no object that is put after %i ms and takes %i ms', async (afterMs, rowMs) => {
    expect(await race(afterMs, rowMs)).toEqual(['container-missing', 'done']);
  });
});

test('a renewal notices a change that has the same time as the one before it', async () => {
  const service = start(4);
  const { container: created } = await service.containers.create({ account: 'a', name: 'box' });
  const change = (value: string) =>
    service.containers.update(created, () => ({ metadata: { value } }));
  const container = await change('first');
  let second: Container | undefined;
  const used = await withCurrentContainer(service.internals.context, { container }, async (now) => {
    second ??= await change('second');
    await now.renew();
    return now.container.metadata.value;
  });
  expect(second?.modifiedUs).toBe(container.modifiedUs);
  expect(used).toBe('second');
});
