import { expect, test } from 'vitest';
import { adminProjectOf } from './find-volume.ts';

test('volume commands find the admin project after its first S3 key was deleted', async () => {
  const identity = {
    s3Secret: async () => undefined,
    projectId: async (name: string) => `id-of-${name}`,
  };
  expect(await adminProjectOf({ identity, admin: { project: 'admin' } } as never)).toBe(
    'id-of-admin',
  );
});
