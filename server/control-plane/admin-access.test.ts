import { expect, test } from 'vitest';
import { partial } from '#common/testing/partial';
import { AdminAccess } from './admin-access.ts';

test('a missing project admin is an outage until it exists again', async () => {
  const projects = new Map<string, string>();
  const identity = {
    hasPassword: async () => true,
    s3Secret: async () => undefined,
    projectId: async (name: string) => projects.get(name),
  };
  const admin = { project: 'admin', secretKey: 'secret' };
  const access = new AdminAccess(partial({ identity, admin }));
  await access.info();
  expect(await access.outages()).toEqual([expect.stringContaining('project admin is missing')]);
  projects.set('admin', 'id');
  expect(await access.outages()).toEqual([]);
});

test.each([
  [true, []],
  [false, ['password', 'key']],
])('with keepsChosen %s, a rotation replaces %j of the environment', async (keeps, expected) => {
  const replaced: string[] = [];
  const identity = {
    s3Secret: async () => undefined,
    setPassword: async () => void replaced.push('password'),
    replaceS3Key: async () => {
      replaced.push('key');
      return {};
    },
  };
  const admin = { username: 'root', password: 'chosen', accessKey: 'root', secretKey: 'chosen' };
  const access = new AdminAccess(partial({ identity, admin }));
  Object.assign(access, { store() {} });
  await access.apply({ ...admin });
  await access.rotate('new', keeps);
  expect(replaced).toEqual(expected);
});
