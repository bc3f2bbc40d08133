/** Where a backup lies: a file, or `s3://BUCKET/NAME` of the endpoint and with the keys that the AWS clients' variables name. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Failure, isFailure } from '#common';
import { s3Backups } from '#server/roles/volumes/s3-backups';

/** Of one object of a bucket. */
const objectBytes = 8 * 1024 * 1024;

export interface BackupPlace {
  write(bytes: AsyncIterable<Buffer>): Promise<void>;
  read(): AsyncIterable<Buffer>;
}

export function backupPlace(address: string, env: NodeJS.ProcessEnv = process.env): BackupPlace {
  const [, bucket, name] = /^s3:\/\/([^/]+)\/(.+)$/.exec(address) ?? [];
  if (bucket !== undefined && name !== undefined) return bucketPlace(bucket, name, env);
  if (/^[a-z0-9]+:\/\//.test(address))
    throw new Failure(
      'invalid',
      'bad-backup-place',
      'A backup goes to a file or to s3://BUCKET/NAME',
    );
  return {
    write: (bytes) => writeWhole(address, bytes),
    read: () => fs.createReadStream(address),
  };
}

/** Under its name only when it is whole and on the disk. */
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

function bucketPlace(bucket: string, name: string, env: NodeJS.ProcessEnv): BackupPlace {
  const wanted = (variable: string): string => {
    const value = env[variable];
    if (value !== undefined && value !== '') return value;
    throw new Failure(
      'invalid',
      'no-bucket-keys',
      `${variable} is not set: s3:// takes AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY from the environment`,
    );
  };
  const target = {
    endpoint: wanted('AWS_ENDPOINT_URL'),
    accessKey: wanted('AWS_ACCESS_KEY_ID'),
    secretKey: wanted('AWS_SECRET_ACCESS_KEY'),
    ...(env.AWS_DEFAULT_REGION === undefined ? {} : { region: env.AWS_DEFAULT_REGION }),
    ...(env.AWS_CA_BUNDLE === undefined ? {} : { caFile: env.AWS_CA_BUNDLE }),
    projects: [],
    buckets: [],
  };
  const store = s3Backups({ target, bucket }, sleep);
  const nameOf = (at: number) => `${name}.${String(at).padStart(5, '0')}`;
  return {
    write: async (bytes) => {
      let held: Buffer[] = [];
      let at = 0;
      for await (const chunk of bytes) {
        held.push(chunk);
        if (held.reduce((sum, { length }) => sum + length, 0) < objectBytes) continue;
        await store.put(nameOf(at++), held);
        held = [];
      }
      if (held.length > 0) await store.put(nameOf(at++), held);
      // An earlier one of the same name may have had more.
      await store.delete(nameOf(at));
    },
    read: async function* () {
      for (let at = 0; ; at++) {
        try {
          yield await store.get(nameOf(at));
        } catch (error) {
          if (at > 0 && isFailure(error, 'missing')) return;
          throw error;
        }
      }
    },
  };
}
