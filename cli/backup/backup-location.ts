/** A backup's location: a file, or `s3://BUCKET/NAME` with the AWS environment variables. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { s3Backups } from '#block-gateway/backup-stores/s3-backups';
import { Failure, systemClock, systemCodeOf, systemRandom } from '#common';
import { unreadableFile } from '#common/documents/operator-file';
import { endpointFrom } from './aws-environment.ts';
import { BucketBackup } from './bucket-backup.ts';

export interface BackupLocation {
  write(bytes: AsyncIterable<Buffer>): Promise<void>;
  read(): AsyncIterable<Buffer>;
}

export async function openBackupLocation(
  address: string,
  env: NodeJS.ProcessEnv = process.env,
): Promise<BackupLocation> {
  const [, bucket, name] = /^s3:\/\/(\w[\w.:-]*)\/(.+)$/.exec(address) ?? [];
  if (bucket !== undefined && name !== undefined) {
    const store = s3Backups(
      { target: await endpointFrom(env), bucket },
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
    read: () => readWhole(address),
  };
}

async function* readWhole(path: string): AsyncGenerator<Buffer> {
  try {
    yield* fs.createReadStream(path);
  } catch (error) {
    throw unreadableFile(path, error);
  }
}

/** The file gets its final name only after it is complete and synced. */
async function writeWhole(path: string, bytes: AsyncIterable<Buffer>): Promise<void> {
  const draft = `${path}.new`;
  const unwritable = (cause: unknown): never => {
    const code = systemCodeOf(cause);
    if (code === undefined) throw cause;
    const message = `${path} cannot be written (${code}). Name a file in a writable folder with free space`;
    throw new Failure('invalid', 'file-unwritable', message, { cause });
  };
  const file = await fs.promises.open(draft, 'w', 0o600).catch(unwritable);
  try {
    for await (const chunk of bytes) await file.writeFile(chunk).catch(unwritable);
    await file.sync().catch(unwritable);
    await fs.promises.rename(draft, path).catch(unwritable);
  } catch (error) {
    fs.rmSync(draft, { force: true });
    throw error;
  } finally {
    await file.close();
  }
  const parent = await fs.promises.open(dirname(path), 'r');
  await parent.sync().finally(() => parent.close());
}
