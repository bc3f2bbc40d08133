/** Backups to MinIO if it is in `PILEUS_TEST_PATH`, and otherwise to a second Pileus. */
// @covers block-gateway/backup-stores

import { hash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { s3Backups } from '#block-gateway/backup-stores/s3-backups';
import { systemClock, systemRandom } from '#common';
import { BucketBackup } from '../../cli/backup/bucket-backup.ts';
import { findTestProgram } from '../../common/testing/programs.ts';
import { freePortBase } from '../support/cloud.ts';
import { startStorage } from '../support/light-clouds.ts';
import { S3Client } from '../support/s3-client.ts';
import { daemonFolder, host, relayTo, startDaemon } from './daemon.ts';

async function startStore() {
  const minio = findTestProgram('minio');
  if (minio === undefined) {
    const cloud = await startStorage('external-s3');
    onTestFinished(() => cloud.remove());
    return { port: Number(new URL(cloud.info.endpoints.s3).port), keys: cloud.info.s3 };
  }
  const [folder, port] = [daemonFolder(), await freePortBase()];
  const keys = { access_key: 'backups', secret_key: 'backups-secret' };
  const env = {
    HOME: folder,
    MINIO_ROOT_USER: keys.access_key,
    MINIO_ROOT_PASSWORD: keys.secret_key,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
  };
  // It answers 503 while it starts, which the first backup has to wait out.
  await startDaemon(port, [minio, 'server', '--address', `${host}:${port}`, `${folder}/data`], {
    env,
  });
  return { port, keys };
}

test('backs up to a new and a locked bucket, across silence, and reports a wrong key', async () => {
  const { port, keys } = await startStore();
  const relay = await relayTo(port);
  const target = {
    endpoint: `http://${relay.address}`,
    accessKey: keys.access_key,
    secretKey: keys.secret_key,
    timeoutSeconds: 10,
  };
  const roundTrip = async (bucket: string, more = {}) => {
    const store = s3Backups(
      { target: { ...target, ...more }, bucket },
      { clock: systemClock, random: systemRandom },
    );
    const backup = new BucketBackup(store, "a b/(März)+it's", expect.fail);
    const chunks = [randomBytes(8 * 2 ** 20), randomBytes(100)];
    await backup.write(Readable.from(chunks));
    expect((await buffer(backup.read())).equals(Buffer.concat(chunks))).toBe(true);
  };
  await roundTrip('plain');
  relay.silence();
  await roundTrip('plain');

  const admin = new S3Client(target.endpoint, keys);
  onTestFinished(() => admin.close());
  expect(
    String((await admin.send({ method: 'GET', path: '/plain' })).body).match(/<Key>/g),
  ).toHaveLength(3);
  await admin.send({
    method: 'PUT',
    path: '/locked',
    headers: { 'x-amz-bucket-object-lock-enabled': 'true' },
  });
  const body =
    '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>';
  const headers = { 'content-md5': hash('md5', body, 'base64') };
  expect(
    (await admin.send({ method: 'PUT', path: '/locked?object-lock', body, headers })).status,
  ).toBe(200);
  await roundTrip('locked');
  await roundTrip('locked');

  await expect(
    roundTrip('plain', { endpoint: `http://${host}:${port}`, secretKey: 'wrong' }),
  ).rejects.toThrow('SignatureDoesNotMatch');
  relay.target = undefined;
  relay.silence();
  await expect(roundTrip('plain', { timeoutSeconds: 1 })).rejects.toMatchObject({
    code: 'backup-target-away',
  });
});
