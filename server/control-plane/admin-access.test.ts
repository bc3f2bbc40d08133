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

test('credentials that a removed member knew do not return from the environment', async () => {
  const identity = {
    s3Secret: async () => undefined,
    setPassword: async () => {},
    replaceS3Key: async (...call: unknown[]) => call[3] ?? { accessKey: 'new', secretKey: 'new' },
  };
  const chosen = { password: 'old', accessKey: 'root', secretKey: 'old' };
  const admin = { username: 'root', ...chosen };
  const access = new AdminAccess(partial({ identity, admin, log: { warn() {} } }));
  Object.assign(access, { save: (changed: object) => Object.assign(admin, changed), write() {} });

  await access.rotate('random', true);
  await access.apply(chosen);
  expect(admin).toMatchObject({ password: 'random', accessKey: 'new', secretKey: 'new' });

  const changed = { password: 'next', accessKey: 'root', secretKey: 'next' };
  await access.apply(changed);
  expect(admin).toMatchObject(changed);

  // Also if they were replaced before the removal.
  await access.rotate('by hand');
  await access.rotate('random', true);
  await access.apply(changed);
  expect(admin).toMatchObject({ password: 'random', accessKey: 'new', secretKey: 'new' });
});
