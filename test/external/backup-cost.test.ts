/**
 * What a backup costs after 1 % of the objects has changed, beside restic with the same files and
 * the same MinIO. It measures a tenth of `PILEUS_TEST_OBJECTS`, and with `--thorough` also all of
 * them. It needs `micromamba`.
 */
// @covers replicator/backup
// @alone
// @needs restic time

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { inParallel, systemRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import { runOk, scratchFolder, TestCloud } from '../support/cloud.ts';
import { rootKeys } from '../support/minio-server.ts';
import { startOffsite } from '../support/offsite.ts';
import { S3Client } from '../support/s3-client.ts';

const count = Number(process.env.PILEUS_TEST_OBJECTS ?? 100_000);
const objectBytes = 4_096;
const timeoutMs = 3_600_000;

function usageOf(pid: number) {
  const stat = fs.readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  const peak = /VmHWM:\s*(\d+)/.exec(fs.readFileSync(`/proc/${pid}/status`, 'utf8'));
  return { seconds: (Number(stat[11]) + Number(stat[12])) / 100, peakMiB: Number(peak?.[1]) >> 10 };
}

test('it sends at most three times the change', { timeout: timeoutMs }, async () => {
  const scratch = scratchFolder('backup-cost');
  const minio = await startOffsite(join(scratch, 'minio'));
  const cloud = await TestCloud.start('backup-cost', '{}', ['--only', 'storage']);
  const client = new S3Client(cloud.info.endpoints.s3, cloud.info.s3, { pooled: true });
  onTestFinished(async () => {
    await Promise.all([client.close(), cloud.remove(), minio.stop()]);
    fs.rmSync(scratch, { recursive: true });
  }, timeoutMs);
  const env = {
    AWS_ENDPOINT_URL: minio.url,
    AWS_ACCESS_KEY_ID: rootKeys.access_key,
    AWS_SECRET_ACCESS_KEY: rootKeys.secret_key,
    RESTIC_REPOSITORY: `s3:${minio.url}/offsite/restic`,
    RESTIC_PASSWORD: 'passphrase',
    RESTIC_CACHE_DIR: join(scratch, 'cache'),
  };
  const options = { env, input: 'passphrase', cwd: scratch, timeoutMs };
  const write = (numbers: number[]) =>
    inParallel(numbers, 64, async (number) => {
      const [folder, body] = [
        `files/${Math.floor(number / 1_000)}`,
        systemRandom.bytes(objectBytes),
      ];
      fs.mkdirSync(join(scratch, folder), { recursive: true });
      fs.writeFileSync(join(scratch, folder, `${number}`), body);
      const { status } = await client.send({ method: 'PUT', path: `/${folder}/${number}`, body });
      if (status !== 200) throw new Error(`A PUT has failed with ${status}`);
    });
  const measure = async (title: string, ...words: string[]): Promise<number> => {
    // Resets the peak to the present size.
    fs.writeFileSync(`/proc/${cloud.pidOf('data-plane')}/clear_refs`, '5');
    const before = usageOf(cloud.pidOf('data-plane'));
    const printed = await cloud.pileus(['backup', ...words, '--wait', '--json'], options);
    const { seconds, peakMiB } = usageOf(cloud.pidOf('data-plane'));
    const { sentBytes } = JSON.parse(printed).protection.newest;
    const timed =
      "env time -f '%U + %S s, %M KiB' -o usage restic backup files | grep Added; cat usage";
    const restic = (await runOk('bash', ['-ec', timed], options)).trim().replace('\n', ', ');
    const ours = `${sentBytes} bytes, ${(seconds - before.seconds).toFixed(1)} s, from ${before.peakMiB} to ${peakMiB} MiB`;
    process.stdout.write(`${title}: ${ours}. restic: ${restic}\n`);
    return sentBytes;
  };
  await runOk('restic', ['init'], options);
  await client.send({ method: 'PUT', path: '/files' });
  const all = Array.from({ length: count }, (_, number) => number);
  const ranges = [
    [0, count / 10],
    [count / 10, count],
  ] as const;
  for (const [from, to] of ranges.slice(0, casesOf({ usual: 1, all: 2 }))) {
    await write(all.slice(from, to));
    await measure(`${to - from} new objects`, 'protect', 's3://offsite/pileus');
    const changed = all.filter((number) => number < to && number % 100 === 0);
    await write(changed);
    const sentBytes = await measure(`1 % of ${to} objects`, 'run');
    expect(sentBytes).toBeLessThanOrEqual(3 * changed.length * objectBytes);
  }
});
