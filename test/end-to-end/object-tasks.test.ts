/** The verbs of `pileus bucket` for many objects. */
// @covers cli/commands/buckets/tasks.ts proxy/admin/object-tasks.ts
// @slow

import { expect, onTestFinished, test } from 'vitest';
import { TestCloud } from '../support/cloud.ts';
import { S3Client } from '../support/s3-client.ts';

test('folders are renamed, copied, moved and deleted, and a refusal is an error', async () => {
  const cloud = await TestCloud.start('object-tasks', '', ['--only', 'storage']);
  const s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  onTestFinished(async () => void (await Promise.all([s3.close(), cloud.remove()])));
  for (const path of ['/one', '/two', '/one/in/a/1', '/one/in/a/2', '/one/top'])
    await s3.send({ method: 'PUT', path, body: path.length > 4 ? path : '' });
  const bucket = (line: string) => cloud.pileus(['bucket', ...line.split(' ')]);
  const keysIn = async (name: string) =>
    String((await s3.send({ method: 'GET', path: `/${name}` })).body).match(/(?<=<Key>)[^<]+/g);
  expect(await bucket('rename one in/a/ b')).toContain('Moved 2 of 2 objects');
  await bucket('copy one in/b/ --to-bucket two --to /');
  await bucket('move one top --to in/b');
  await expect(bucket('rename one in/b/1 2')).rejects.toThrow('in/b/2: Another object');
  await expect(bucket('move one in/ --to in/b')).rejects.toThrow('cannot go into itself');
  await expect(bucket('remove one in/')).rejects.toThrow('add --yes');
  expect(await keysIn('one')).toEqual(['in/b/1', 'in/b/2', 'in/b/top']);
  expect(await keysIn('two')).toEqual(['b/1', 'b/2']);
  await bucket('remove one in/ --yes');
  expect(await keysIn('one')).toBeNull();
  expect(await bucket('delete two --with-objects --yes')).toContain('Deleted bucket two');
  expect(await bucket('tasks')).toMatch(/delete-bucket +two +done +2 of 2/);
});
