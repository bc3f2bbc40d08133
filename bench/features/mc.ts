/** MinIO's client, which administers both MinIO and Pileus. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { runTool } from '#common/system/tools';
import { lacks } from './client.ts';
import type { Trial } from './trial.ts';

/** The words that run `mc`, which knows the store as `store`. */
export function mcOf({ access, around, store }: Trial): string[] {
  if (store.pileus === undefined && store.name !== 'MinIO') throw lacks("MinIO's admin API");
  const url = access.endpoint.replace('//', `//${access.accessKey}:${access.secretKey}@`);
  const home = join(around.folder, 'mc');
  return ['env', `MC_HOST_store=${url}`, around.programs('mc'), '--config-dir', home];
}

/** Adds a user who may read one bucket, and returns its keys. */
export const addUser = (trial: Trial) =>
  trial.once('user', async () => {
    const keys = { accessKey: 'reader', secretKey: 'secret-of-the-reader' };
    const Resource = [`arn:aws:s3:::${(await trial.bucket()).slice(1)}/*`];
    const Statement = [{ Effect: 'Allow', Action: ['s3:GetObject'], Resource }];
    const file = join(trial.around.folder, 'policy.json');
    fs.writeFileSync(file, JSON.stringify({ Version: '2012-10-17', Statement }));
    const admin = (...words: string[]) => runTool([...mcOf(trial), 'admin', ...words]);
    await admin('policy', 'create', 'store', 'reading', file);
    await admin('user', 'add', 'store', keys.accessKey, keys.secretKey);
    await admin('policy', 'attach', 'store', 'reading', '--user', keys.accessKey);
    return keys;
  });
