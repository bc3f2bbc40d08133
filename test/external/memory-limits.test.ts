/**
 * Under each memory limit, 5,000 slow downloads and 1,000 uploads beside a backup cause no kill.
 * It prints the peaks and the answers. `PILEUS_TEST_LIMITS_MIB` lists the limits.
 */
// @needs root
// @covers common/memory server/memory-budget.ts
// @alone

import { expect, onTestFinished, test } from 'vitest';
import { systemClock, systemRandom } from '#common';
import { until } from '#common/testing/until';
import type { CloudInfo } from '../support/cloud.ts';
import { startStorage } from '../support/light-clouds.ts';
import { Crowd, signed } from '../support/memory/crowd.ts';
import { startLimited } from '../support/memory/limited-cloud.ts';
import { S3Client } from '../support/s3-client.ts';

const mib = 2 ** 20;
/** 896 MiB is the smallest limit with V8's usual flags. */
const limitsMib = (process.env.PILEUS_TEST_LIMITS_MIB ?? '256,512,896').split(',').map(Number);
const [downloads, uploads, rounds] = [5_000, 1_000, 100];
const body = systemRandom.bytes(16 * mib);
const uploadBytes = 4 * mib;
const timeoutMs = 900_000;
/** Every second object is encrypted. */
const encryptionOf = (at: number): Record<string, string> =>
  at % 2 === 0 ? {} : { 'x-amz-server-side-encryption': 'AES256' };

test.each(limitsMib)(
  'a crowd beside a backup causes no kill at %i MiB',
  async (limitMib) => {
    const [target, { cloud, group, takePeak }] = await Promise.all([
      startStorage('target'),
      startLimited(limitMib),
    ]);
    const crowd = new Crowd();
    onTestFinished(async () => {
      crowd.close();
      await target.remove();
    }, timeoutMs);
    const send = (method: string, path: string, headers = {}) =>
      crowd.send(cloud.info.endpoints.s3, signed(cloud.info, { method, path, headers }));
    const put = async ({ endpoints, s3 }: CloudInfo, path: string, more = {}) => {
      const { status } = await new S3Client(endpoints.s3, s3).send({
        method: 'PUT',
        path,
        ...more,
      });
      expect(status).toBe(200);
    };
    await put(target.info, '/offsite');
    await put(cloud.info, '/videos');
    for (let at = 0; at < 20; at++)
      await put(cloud.info, `/videos/${at}`, { body, headers: encryptionOf(at) });

    const env = { ...target.s3Env(), AWS_ENDPOINT_URL: target.info.endpoints.s3 };
    await cloud.pileus(['backup', 'protect', 's3://offsite/cloud'], { env, input: 'a passphrase' });
    for (let round = 0; round < rounds; round++) {
      for (let at = 0; at < uploads / rounds; at++) {
        const headers = { 'content-length': `${uploadBytes}`, ...encryptionOf(at) };
        send('PUT', `/videos/new-${at}`, headers).write(body.subarray(0, uploadBytes));
      }
      for (let at = 0; at < downloads / rounds; at++) send('GET', `/videos/${at % 20}`);
      await systemClock.sleep(100);
    }
    const isVerified = async () => /^verified/m.test(await cloud.pileus(['backup', 'status']));
    await until(() => crowd.answered === downloads + uploads, { timeoutMs });
    while (group.oomKills === 0 && !(await isVerified())) await systemClock.sleep(3_000);

    const peak = takePeak();
    console.log(`${limitMib} MiB: peaks in MiB`, peak, 'answers', crowd.answers);
    expect(group.oomKills).toBe(0);
    expect(peak.both).toBeLessThan(limitMib);
    // A connection beyond the budget is closed without an answer.
    const unexpected = Object.keys(crowd.answers).filter((one) => !/200|503|closed/.test(one));
    expect(unexpected).toEqual([]);
    expect(Object.keys(crowd.answers)).toEqual(expect.arrayContaining(['GET 200', 'PUT 200']));
    crowd.close();
    const client = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
    expect((await client.send({ method: 'GET', path: '/videos/1' })).body.equals(body)).toBe(true);
  },
  timeoutMs,
);
