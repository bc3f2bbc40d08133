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
