import { expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { partial } from '#common/testing/partial';
import { type Cursor, storageCallTable } from '#core/control/calls/storage-call-table';
import { objectTaskAdmin } from '#proxy';
import { accessCalls } from './access-calls.ts';
import type { BucketCallParts } from './bucket-call-parts.ts';
import { bucketCalls } from './bucket-calls.ts';

const counts = { a: 0, b: 5, c: 2, d: 0, e: 0, ['e'.repeat(32)]: 1, f: 0, g: 1, h: 3 };
const projects = Object.keys(counts).map((name) => ({ id: name, name }));
const deleted = { ['0'.repeat(32)]: 3, ['f'.repeat(32)]: 2 };
const all = Object.entries({ ...counts, ...deleted }).flatMap(([id, length]) =>
  Array.from({ length }, (_, at) => `${id}${at}`),
);

const operator = {
  get: async (_: string, name: string) => ({ id: name, name }),
  find: async (_: string, id: string) => projects.find((one) => one.id === id),
  listProjects: async ({ after, limit }: { after?: Cursor | undefined; limit: number }) =>
    projects.filter(({ name }) => name > (after?.name ?? '')).slice(0, limit),
};
const list = async (account: string, { marker, limit }: { marker: string; limit: number }) => {
  const rest = all.filter((name) => `AUTH_${name.slice(0, -1)}` === account && name > marker);
  const buckets = rest.slice(0, limit).map((name) => ({ name }));
  return { buckets, next: rest.length > limit ? rest[limit - 1] : undefined };
};

test.each([1, 2, 3, 5, 100])('pages of %i list every bucket once', async (pageMax) => {
  const storedAccounts = vi.fn(async () =>
    Object.keys({ ...counts, ...deleted })
      .map((id) => `AUTH_${id}`)
      .reverse(),
  );
  const parts = { identity: { operator }, objects: { buckets: { list } }, storedAccounts, pageMax };
  const calls = bucketCalls(partial(parts), () => []);
  const listed = async (filter: object, after?: Cursor): Promise<string[]> => {
    const request = { ...filter, ...(after && { after }) };
    const { entries, next } = await calls['bucket-list'](request, () => {});
    expect(entries.length).toBeLessThanOrEqual(pageMax);
    return [...entries.map(({ name }) => name), ...(next ? await listed(filter, next) : [])];
  };
  expect(await listed({})).toEqual(all.slice(0, -5));
  expect(await listed({ project: 'b' })).toEqual(all.slice(0, 5));
  expect(storedAccounts).not.toHaveBeenCalled();
  expect(await listed({ deletedProjects: true })).toEqual(all.slice(-5));
});

test('the buckets of a deleted project are found by its ID', async () => {
  const id = 'a'.repeat(32);
  const objects = {
    buckets: { list: async (name: string) => ({ buckets: [{ name }] }) },
    containers: { open: async (account: string) => ({ account }) },
  };
  const get = async () => Promise.reject(new Failure('missing', 'project-missing', 'No project'));
  const parts = {
    identity: { operator: { get, find: async () => undefined } },
    objects,
    admin: {},
  };
  const calls = bucketCalls(partial(parts), () => []);
  const find = (project: string) => calls['bucket-find']({ project, container: 'b' }, () => {});
  const { entries } = await calls['bucket-list']({ project: id }, () => {});
  expect(entries).toEqual([{ name: `AUTH_${id}`, project: id, project_id: id }]);
  expect(await find(id)).toEqual({ account: `AUTH_${id}`, container: 'b' });
  await expect(find('acme')).rejects.toThrow(withCode('project-missing'));
});

test('every call that takes a requester authorizes it before anything else', async () => {
  const objects = {
    buckets: {},
    restores: {},
    tasks: objectTaskAdmin(partial({ containers: { open: async () => ({}) } }), {
      validateToken: async () => Promise.reject(new Error('no token')),
    }),
    containers: { open: async (account: string) => ({ account }) },
    authorize: async (_: object, operation: string) => Promise.reject(new Error(`no ${operation}`)),
  };
  const identity = { operator: { ...operator, find: async () => undefined } };
  const parts = partial<BucketCallParts>({ identity, objects, admin: {} });
  const calls = Object.entries({ ...bucketCalls(partial(parts), () => []), ...accessCalls(parts) });
  const args = {
    project: 'a',
    container: 'b',
    mode: 'revert',
    requester: {},
    action: 'delete-bucket',
    selection: [],
  };
  const refusals: Record<string, string> = {};
  for (const [name, call] of Object.entries(storageCallTable)) {
    if (!JSON.stringify(call).includes('"requester"')) continue;
    const [, handler] = calls.find(([one]) => one === name) ?? [];
    await handler?.(args as never, () => {}).catch(({ message }) => (refusals[name] = message));
    expect(refusals[name], name).toMatch(/^no /);
  }
  expect(refusals).toMatchObject({
    'bucket-restore-start': 'no revert',
    'access-list': 'no list-access',
  });
});

test('a grant is not revoked by a name that two of its users have', async () => {
  const revoked: string[] = [];
  const objects = {
    buckets: {
      show: async () => ({ grants: [{ user_id: 'one' }, { user_id: 'two' }] }),
      setGrant: async (_: object, id: string) => void revoked.push(id),
    },
    containers: { open: async (account: string) => ({ account }) },
    iamUsers: { list: async () => [] },
    access: { abilities: async () => [] },
  };
  const projectIdsOf = async () => [];
  const find = async (_: string, id: string) => ({ id, name: 'alice' });
  const parts = { identity: { operator: { ...operator, find, projectIdsOf } }, objects, admin: {} };
  const calls = bucketCalls(partial(parts), () => []);
  const revoke = (user: string) =>
    calls['bucket-revoke']({ project: 'a', container: 'b', user }, () => {});
  await expect(revoke('alice')).rejects.toThrow(withCode('user-name-ambiguous'));
  await revoke('two');
  expect(revoked).toEqual(['two']);
});
