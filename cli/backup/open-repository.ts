/** Opens the backups of a cloud from a command, with the AWS variables and a passphrase. */

import { createHmac } from 'node:crypto';
import * as fs from 'node:fs';
import { isBucketMissing, probeTarget } from '#block-gateway/backup-stores/probe-target';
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
import { isConfirmed } from '../confirm.ts';
import { readNewPassphrase, withPassphrases } from '../password-input.ts';
import { endpointFrom } from './aws-environment.ts';
import { refuseOwnEndpoint } from './own-endpoint.ts';
import { refuseDeleted, traitNotes } from './protected-target.ts';

const openStore = targetOpener({ clock: systemClock, random: systemRandom });

async function openPlace(address: string, asOfMs?: number) {
  const [, bucket, prefix = ''] = /^s3:\/\/(\w[\w.:-]*)(?:\/(.*?)\/*)?$/.exec(address) ?? [];
  if (bucket === undefined) {
    const message = `The backups of a cloud cannot be at ${address}. Use the form s3://BUCKET/PREFIX`;
    throw new Failure('invalid', 'bad-backup-place', message);
  }
  const target: BackupTarget = {
    ...(await endpointFrom(process.env)),
    bucket,
    prefix,
    ...(asOfMs !== undefined && { asOfMs }),
  };
  return { target, store: openStore(target) };
}

/** A key that reads only a control plane's backup gets 403 for every other name. */
export async function isRepository(address: string): Promise<boolean> {
  if (!address.startsWith('s3://')) return false;
  try {
    const { store } = await openPlace(address);
    if (await hasRepository(store)) return true;
    await refuseDeleted(store, address);
    return false;
  } catch (error) {
    if (isFailure(error) && error.facts.status === 403) return false;
    throw error;
  }
}

export async function unlockPlace(address: string, asOfMs?: number): Promise<Access> {
  const place = await openPlace(address, asOfMs);
  const { store } = place;
  const isWhole = (await hasRepository(store)) && (await store.list('backups/')).length > 0;
  if (!isWhole && asOfMs === undefined) await refuseDeleted(store, address);
  const access = await withPassphrases((readings) => unlock(place, readings));
  // The cloud keeps keys and marks by this ID, and the past state is not the present state.
  return asOfMs === undefined ? access : { ...access, id: `${access.id}-${asOfMs}` };
}

export const repositoryOf = ({ target, key }: Access): Repository =>
  new Repository(openStore(target), key, systemRandom);

/** Checks the key, and creates the repository unless it exists. */
export async function prepareTarget(
  address: string,
  folder: DataFolder,
  { createBucket = false }: { readonly createBucket?: boolean },
): Promise<{ readonly access: Access; readonly notes: string[] }> {
  passGate(outgoingGateOf(folder), `write to ${address}`);
  const place = await openPlace(address);
  const cluster = findCluster(folder);
  if (cluster !== undefined) await refuseOwnEndpoint(place.target.endpoint, folder, cluster);
  // The cluster's secret is the same on all members, and after a restore.
  const secret = fs.readFileSync(folder.path('secrets', 'salt'), 'utf8').trim();
  const cloudId = createHmac('sha256', secret).update('pileus backups').digest('hex');
  const probe = async () => traitNotes(await probeTarget(place.store, systemRandom));
  if (!(await hasRepository(place.store))) {
    if (!createBucket && (await isBucketMissing(place.store))) await confirmBucket(place.target);
    const passphrase = await readNewPassphrase(process.stdin, process.stderr);
    const notes = await probe();
    const access = await createRepository(place, { passphrase, cloudId, random: systemRandom });
    return { access, notes };
  }
  const access = await withPassphrases((readings) => unlock(place, readings));
  if (access.cloudId === cloudId) return { access, notes: await probe() };
  const message = `${address} holds the backups of another cloud, which this one would prune. Choose an unused prefix`;
  throw new Failure('conflict', 'another-cloud', message);
}

/** A mistyped name would get a bucket without the intended bucket's versioning. */
async function confirmBucket({ bucket, endpoint }: BackupTarget): Promise<void> {
  const fact = `${endpoint} has no bucket ${bucket}`;
  if (await isConfirmed(`${fact}. Create it, without versioning?`)) return;
  const message = `${fact}. Check the name. To create the bucket, without versioning, add --create-bucket`;
  throw new Failure('missing', 'not-confirmed', message);
}
