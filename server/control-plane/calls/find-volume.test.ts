import { expect, test } from 'vitest';
import { projectOf } from './find-volume.ts';

test('volume commands find the admin project after its first S3 key was deleted', async () => {
  const identity = {
    s3Secret: async () => undefined,
    projectId: async (name: string) => `id-of-${name}`,
  };
  expect(await projectOf({ identity, admin: { project: 'admin' } } as never)).toBe('id-of-admin');
});
