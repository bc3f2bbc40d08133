/**
 * A folder is renamed in the dashboard across a closed tab and a `kill -9`. It prints the processor
 * time beside that of `mc mv` in MinIO. `PILEUS_TEST_OBJECTS` sets the number of objects.
 */
// @covers objects/tasks proxy/s3/tasks
// @alone
// @needs chromium

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { inParallel } from '#common';
import { until } from '#common/testing/until';
import { DashboardUser } from '../conformance/dashboard/dashboard-user.ts';
import { runOk, scratchFolder, TestCloud } from '../support/cloud.ts';
import { MinioServer, rootKeys, rootVariables } from '../support/minio-server.ts';
import { installPrograms } from '../support/programs.ts';
import { S3Client } from '../support/s3-client.ts';

const count = Number(process.env.PILEUS_TEST_OBJECTS ?? 10_000);
const names = Array.from({ length: count }, (_, at) => `f${String(at).padStart(7, '0')}`);
const timeout = 1_800_000;
const bodyOf = (name: string) => name.padEnd(name.endsWith('00') ? 200_000 : 4_096);

async function fill(client: S3Client): Promise<void> {
  await client.send({ method: 'PUT', path: '/work' });
  await inParallel(names, 32, async (name) => {
    const headers = { 'x-amz-meta-name': name };
    const request = { method: 'PUT', path: `/work/old/${name}`, headers, body: bodyOf(name) };
    expect((await client.send(request)).status).toBe(200);
  });
}

/** Of a process and its descendants. */
function secondsOf(pid: number): number {
  const stat = fs.readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  const children = fs.readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  const own = stat.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks) / 100, 0);
  return children.reduce((sum, child) => sum + secondsOf(Number(child)), own);
}

test('each object ends in one place, with its metadata', { timeout }, async () => {
  const cloud = await TestCloud.start('folder-rename', '', ['--only', 'storage']);
  const connect = () => new S3Client(cloud.info.endpoints.s3, cloud.info.s3, { pooled: true });
  let client = connect();
  onTestFinished(async () => void (await Promise.all([client.close(), cloud.remove()])), timeout);
  await fill(client);
  const has = async (key: string) =>
    (await client.send({ method: 'HEAD', path: `/work/${key}` })).status === 200;
  const person = await DashboardUser.before(cloud);
  await person.logIn();
  await person.show('buckets/work');
  await person.rowAction('old/', 'Rename');
  await person.field('Name').fill('new');
  await person.settled();
  const atStart = secondsOf(cloud.info.pid);
  await person.page.getByRole('dialog').locator('[type=submit]').click();
  await person.page.getByText('continues if you close the tab').waitFor();
  await person.page.close();
  await until(() => has(`new/${names[Math.floor(count / 3)]}`), { timeoutMs: timeout });
  const beforeKill = secondsOf(cloud.info.pid) - atStart;
  cloud.killNine();
  await Promise.all([person.close(), client.close()]);
  const restartedMs = Date.now();
  await cloud.restart();
  client = connect();
  await until(async () => !(await has(`old/${names.at(-1)}`)), { timeoutMs: timeout });
  await until(async () => {
    const tasks = JSON.parse(await cloud.pileus(['bucket', 'tasks', '--json']));
    expect(tasks).toMatchObject([{ state: 'done', total: count, done: count, left: 0 }]);
  });
  const afterKill = secondsOf(cloud.info.pid);
  process.stdout.write(
    `Pileus: ${(beforeKill + afterKill).toFixed(1)} s, of which ${afterKill.toFixed(1)} s for the restart and the rest\n`,
  );
  expect(String((await client.send({ method: 'GET', path: '/work?prefix=old' })).body)).not.toMatch(
    /<Key>/,
  );
  const wrong: string[] = [];
  let movedLater = 0;
  await inParallel(names, 32, async (name) => {
    const { headers, body } = await client.send({ method: 'GET', path: `/work/new/${name}` });
    if (headers['x-amz-meta-name'] !== name || String(body) !== bodyOf(name)) wrong.push(name);
    if (Date.parse(String(headers['last-modified'])) + 1_000 > restartedMs) movedLater += 1;
  });
  expect(wrong).toEqual([]);
  expect(movedLater).toBeGreaterThan(0);
});

test('`mc mv` renames the same folder in MinIO', { timeout }, async () => {
  const scratch = scratchFolder('folder-rename');
  const server = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
  const mc = join(await installPrograms({ conda: ['minio-client'] }), 'bin/mc');
  const minio = await MinioServer.create(join(scratch, 'minio'), server);
  onTestFinished(async () => {
    await minio.stop();
    fs.rmSync(scratch, { recursive: true });
  }, timeout);
  await minio.start({ ...rootVariables, _MINIO_SCANNER: 'off' });
  await fill(minio.s3);
  const atStart = minio.usage().seconds;
  const { access_key: user, secret_key: password } = rootKeys;
  const env = { HOME: scratch, MC_HOST_m: minio.url.replace('//', `//${user}:${password}@`) };
  const move = ['mv', '--quiet', '--recursive', 'm/work/old/', 'm/work/new/'];
  await runOk(mc, move, { env, timeoutMs: timeout });
  process.stdout.write(`MinIO: ${(minio.usage().seconds - atStart).toFixed(1)} s, without mc\n`);
  await minio.must('HEAD', `/work/new/${names.at(-1)}`);
});
