/** A backup's location: a file, or `s3://BUCKET/NAME` with the AWS environment variables. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { s3Backups } from '#block-gateway/backup-stores/s3-backups';
import { Failure, systemClock, systemRandom } from '#common';
import type { S3Endpoint } from '#common/http/s3-client';
import { BucketBackup } from './bucket-backup.ts';

export interface BackupLocation {
  write(bytes: AsyncIterable<Buffer>): Promise<void>;
  read(): AsyncIterable<Buffer>;
}

export function openBackupLocation(
  address: string,
  env: NodeJS.ProcessEnv = process.env,
): BackupLocation {
  const [, bucket, name] = /^s3:\/\/(\w[\w.:-]*)\/(.+)$/.exec(address) ?? [];
  if (bucket !== undefined && name !== undefined) {
    const store = s3Backups(
      { target: endpointFrom(env), bucket },
      { clock: systemClock, random: systemRandom },
    );
    return new BucketBackup(store, name, (message) => process.stderr.write(`${message}\n`));
  }
  if (/^[a-z0-9]+:\/\//.test(address))
    throw new Failure(
      'invalid',
      'bad-backup-place',
      'Invalid backup location. Use a file path or s3://BUCKET/NAME',
    );
  return {
    write: (bytes) => writeWhole(address, bytes),
    read: () => fs.createReadStream(address),
  };
}

/** The file gets its final name only after it is complete and synced. */
async function writeWhole(path: string, bytes: AsyncIterable<Buffer>): Promise<void> {
  const draft = `${path}.new`;
  const file = await fs.promises.open(draft, 'w', 0o600);
  try {
    for await (const chunk of bytes) await file.writeFile(chunk);
    await file.sync();
  } catch (error) {
    fs.rmSync(draft, { force: true });
    throw error;
  } finally {
    await file.close();
  }
  fs.renameSync(draft, path);
  const parent = await fs.promises.open(dirname(path), 'r');
  await parent.sync().finally(() => parent.close());
}

export function endpointFrom(env: NodeJS.ProcessEnv): S3Endpoint {
  const required = (variable: string): string => {
    const value = env[variable];
    if (value !== undefined && value !== '') return value;
    throw new Failure(
      'invalid',
      'no-bucket-keys',
      `${variable} is not set. For s3://, export AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
    );
  };
  const endpoint = required('AWS_ENDPOINT_URL');
  if (!/^https?:$/.test(URL.parse(endpoint)?.protocol ?? ''))
    throw new Failure(
      'invalid',
      'bad-backup-place',
      'AWS_ENDPOINT_URL is not an HTTP URL. Use the form https://HOST[:PORT]',
    );
  return {
    endpoint,
    accessKey: required('AWS_ACCESS_KEY_ID'),
    secretKey: required('AWS_SECRET_ACCESS_KEY'),
    sessionToken: env.AWS_SESSION_TOKEN || undefined,
    region: env.AWS_DEFAULT_REGION || env.AWS_REGION || undefined,
    caFile: env.AWS_CA_BUNDLE || undefined,
  };
}
