/** A bucket keeps its name when creations and deletions overlap. */
import { expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { nameRef } from '../rows/tables.ts';
import { hookedService } from '../testing/hooked-service.ts';
import { createContainers } from './containers.ts';

const taken = withCode('container-name-taken');

function start(options = {}) {
  const hooked = hookedService(options);
  const { containers } = hooked.service;
  return {
    ...hooked,
    create: (account: string, globalName = true) =>
      containers.create({ account, name: 'box', globalName }),
    remove: (account: string) => containers.delete(account, 'box'),
    findOwner: async () => (await containers.resolve('box', undefined)).account,
  };
}

test('a deletion frees the name at once', async () => {
  const { create, remove } = start();
  await create('a');
  await remove('a');
  expect((await create('b')).created).toBe(true);
});

test.each([0, 61_000])('a creation while a deletion ends, after %i ms', async (ageMs) => {
  const { create, remove, before, clock } = start();
  await create('a');
  await clock.advance(ageMs);
  before('bucket-name', () => create('a'));
  await remove('a');
  await expect(create('b')).rejects.toThrow(taken);
});

test('a creation that another creation and a deletion overtake', async () => {
  const { create, remove, before, findOwner } = start();
  before('container', () => create('a').then(() => remove('a')));
  await create('a');
  await expect(create('b')).rejects.toThrow(taken);
  expect(await findOwner()).toBe('a');
});

test("a creation while its account's unregistered container is deleted", async () => {
  const { create, remove, before, findOwner } = start();
  await create('b');
  await create('a', false);
  await remove('b');
  before('container', () => remove('a'));
  await create('a');
  expect(await findOwner()).toBe('a');
});

test('a creation that is repeated after its first container was deleted', async () => {
  const { create, remove, cluster, context, findOwner } = start();
  const update = context.tables.update.bind(context.tables);
  context.tables.update = async (ref, ...rest) => {
    const outcome = await update(ref, ...rest);
    if (ref.table !== 'container') return outcome;
    context.tables.update = update;
    await remove('a');
    expect(await cluster.tables.get(nameRef('box'))).toBeUndefined();
    throw new Failure('conflict', 'update-contended', 'The outcome is unknown');
  };
  await create('a');
  expect(await findOwner()).toBe('a');
});

test('a renewed registration is released once it is a minute old', async () => {
  const { create, remove, before, clock, cluster } = start();
  before('container', () => create('a'));
  await create('a');
  await clock.advance(61_000);
  await remove('a');
  expect(await cluster.tables.get(nameRef('box'))).toBeUndefined();
});

test('a deletion that another deletion and a creation overtake', async () => {
  const { create, remove, cluster, context, findOwner } = start({ soleCoordinator: true });
  await create('a');
  const get = context.tables.get.bind(context.tables);
  context.tables.get = async (ref) => {
    const row = await cluster.tables.get(ref);
    context.tables.get = get;
    await remove('a');
    await create('a');
    return row;
  };
  await createContainers(context).delete('a', 'box');
  expect(await findOwner()).toBe('a');
});
