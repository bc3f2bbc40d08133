/** Opens the backups of a cloud from a command, with the AWS variables and a passphrase. */

import { createHmac } from 'node:crypto';
import * as fs from 'node:fs';
import { resolve } from 'node:path';
import { Failure, isFailure, systemClock, systemRandom } from '#common';
import { passGate } from '#common/outgoing-gate';
import { findCluster } from '#membership/folder/cluster-file';
import type { DataFolder } from '#membership/folder/data-folder';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import type { BackupTarget } from '#replicator/backup/repository/file-store';
import { createRepository, hasRepository, unlock } from '#replicator/backup/repository/key-file';
import { Repository } from '#replicator/backup/repository/repository';
import type { Access } from '#replicator/backup/schemas';
import { targetOpener } from '#server/interfaces/backup-target';
import { readNewPassphrase, readPassphrases } from '../password-input.ts';
import { endpointFrom } from './backup-location.ts';
import { refuseOwnEndpoint } from './own-endpoint.ts';

const openStore = targetOpener({ clock: systemClock, random: systemRandom });

function openPlace(address: string) {
  const [, bucket, prefix = ''] = /^s3:\/\/(\w[\w.:-]*)(?:\/(.*?)\/*)?$/.exec(address) ?? [];
  if (bucket === undefined) {
    const message = `The backups of a cloud cannot be at ${address}. Use the form s3://BUCKET/PREFIX`;
    throw new Failure('invalid', 'bad-backup-place', message);
  }
  const { endpoint, accessKey, secretKey, sessionToken, region, caFile } = endpointFrom(
    process.env,
  );
  const target: BackupTarget = {
    endpoint,
    accessKey,
    secretKey,
    bucket,
    prefix,
    ...(sessionToken && { sessionToken }),
    ...(region && { region }),
    ...(caFile && { caFile: resolve(caFile) }),
  };
  return { target, store: openStore(target) };
}

/** A key that reads only a control plane's backup gets 403 for every other name. */
export async function isRepository(address: string): Promise<boolean> {
  if (!address.startsWith('s3://')) return false;
  try {
    return await hasRepository(openPlace(address).store);
  } catch (error) {
    if (isFailure(error) && error.facts.status === 403) return false;
    throw error;
  }
}

export async function unlockPlace(address: string): Promise<Access> {
  return await unlock(openPlace(address), await readPassphrases(process.stdin, process.stderr));
}

export const repositoryOf = ({ target, key }: Access): Repository =>
  new Repository(openStore(target), key, systemRandom);

/** Creates the repository unless it exists. */
export async function prepareTarget(address: string, folder: DataFolder): Promise<Access> {
  passGate(outgoingGateOf(folder), `write to ${address}`);
  const place = openPlace(address);
  const cluster = findCluster(folder);
  if (cluster !== undefined) await refuseOwnEndpoint(place.target.endpoint, folder, cluster);
  // The cluster's secret is the same on all members, and after a restore.
  const secret = fs.readFileSync(folder.path('secrets', 'salt'), 'utf8').trim();
  const cloudId = createHmac('sha256', secret).update('pileus backups').digest('hex');
  if (!(await hasRepository(place.store))) {
    const passphrase = await readNewPassphrase(process.stdin, process.stderr);
    return await createRepository(place, { passphrase, cloudId, random: systemRandom });
  }
  const access = await unlockPlace(address);
  if (access.cloudId === cloudId) return access;
  const message = `${address} holds the backups of another cloud, which this one would prune. Choose an unused prefix`;
  throw new Failure('conflict', 'another-cloud', message);
}
