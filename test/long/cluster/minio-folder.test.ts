/** `pileus server` takes over a folder that MinIO wrote, and serves what MinIO served from it. */
// @covers replicator/foreign/minio-folder cli/minio
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { pileus, root, runOk, scratchFolder } from '../../support/cloud.ts';
import { describeAll } from '../../support/minio-content.ts';
import { MinioServer } from '../../support/minio-server.ts';

const golden = join(root, 'replicator/foreign/minio-folder/golden');
const drive = scratchFolder('minio-folder');
const server = await MinioServer.create(drive);
const migrate = (...args: string[]) =>
  pileus(['migrate', ...args, '--data', join(drive, '.pileus')]);

afterAll(async () => {
  await server.stop();
  fs.rmSync(drive, { recursive: true, force: true });
});

test('everything is served at once, and a damaged key holds up only the end', async () => {
  const served = JSON.parse(fs.readFileSync(join(golden, 'served.json'), 'utf8'));
  await runOk('tar', ['-xzf', join(golden, 'drive.tar.gz'), '-C', drive]);
  fs.mkdirSync(join(drive, 'photos/new/damaged'), { recursive: true });
  fs.writeFileSync(join(drive, 'photos/new/damaged/xl.meta'), 'XL2 \x01\x00\x03\x00\xc6');
  await server.start();
  expect(await describeAll(server)).toEqual(served);
  const unread = await server.s3.send({ method: 'GET', path: '/photos/new/damaged' });
  expect([unread.status, String(unread.body)]).toEqual([503, expect.stringContaining('imported')]);
  expect(await migrate('status', '--wait')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/Keep .* as it is[\s\S]*new\/damaged\/xl\.meta: it/),
  });

  await server.must('DELETE', '/minio/admin/v3/remove-user?accessKey=departed');
  await server.stop('SIGKILL');
  await server.start();
  await server.must('DELETE', '/photos/new/damaged');
  await until(() => server.output.includes('Keep the folder'));
  const { stdout } = await migrate('status');
  expect(stdout).toContain('4 buckets, 2 policies, 4 users, 1 group, 3 service accounts');
  const path = '/minio/admin/v3/user-info?accessKey=departed';
  expect((await server.s3.send({ method: 'GET', path })).status).toBe(404);
  expect(await migrate(drive)).toMatchObject({
    code: 6,
    stderr: expect.stringContaining('already'),
  });

  for (const name of fs.readdirSync(drive))
    if (name !== '.pileus') fs.rmSync(join(drive, name), { recursive: true });
  expect(await describeAll(server)).toEqual(served);
}, 240_000);
