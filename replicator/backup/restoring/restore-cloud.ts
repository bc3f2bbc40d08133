/** Fills the empty devices of a restored data folder. Both parts continue after an interruption. */
import { compareUtf8, Failure, isFailure, isRecent, messageOf } from '#common';
import { holdLifecycle, regionsOf } from '#objects';
import type { Restore } from '../backup-records.ts';
import { type CloudParts, openRepository } from '../cloud-parts.ts';
import type { BackedUpVolume, VolumeWork } from '../cloud-volumes.ts';
import { bucketId } from '../repository/entries.ts';
import { IndexReader } from '../repository/index-reader.ts';
import { readManifest } from '../repository/manifests.ts';
import { isUnreadable } from '../repository/unreadable-files.ts';
import { addFinding, type RestoreOrder } from '../schemas.ts';
import { bucketsOf, volumesOf } from './contents.ts';
import { isOutage, patientStore } from './outages.ts';
import { restoreBucket } from './restore-bucket.ts';
import { sourceName } from './source-name.ts';

/** When this many volumes fail, the cause is common to all, and the attempt ends. */
const deferredMax = 16;
const unreadableWaitUs = 3_600_000_000;

/** Must end before clients connect. No object is copied in this step. */
export async function restoreBuckets(parts: CloudParts, { access, id }: RestoreOrder) {
  const { records } = parts;
  if ((await records.restore.find())?.id === id) return;
  await holdLifecycle(parts.objects.records);
  await records.source(access.id).update(() => access);
  const repository = openRepository(parts, access);
  const { branches, summary } = await readManifest(repository, id);
  const restore: Restore = {
    id,
    cursor: '',
    volumesLeft: summary.volumes,
    failures: summary.failures,
  };
  const index = new IndexReader(repository, branches);
  for await (const bucket of bucketsOf(index, noteDamage(restore, 'buckets'))) {
    if (regionsOf(bucket) !== undefined) {
      const text = `bucket ${bucketId(bucket)}, whose other regions bring it back. If they are lost too, restore it by name`;
      addFinding(restore.failures, text);
      continue;
    }
    await restoreBucket(parts, bucket, {
      source: sourceName(access.id, id, { scope: 'cloud' }),
      to: bucket,
    }).catch((error: unknown) => {
      // The bucket's import has ended during an earlier attempt.
      if (!isFailure(error) || error.code !== 'container-exists') throw error;
    });
  }
  await records.restore.update(() => restore);
}

export async function restoreVolumes(parts: CloudParts, order: RestoreOrder, signal: AbortSignal) {
  try {
    await copyVolumes(parts, order, signal);
  } catch (cause) {
    if (!signal.aborted) await recordObstacle(parts, cause);
    throw cause;
  }
}

/** Without a cause, the restore goes on. */
function recordObstacle({ records }: CloudParts, cause?: unknown): Promise<void> {
  return records.restore.update((present) => {
    if (present === undefined) return undefined;
    const { error: _, isOutage: _was, ...rest } = present;
    if (cause === undefined) return rest;
    return { ...rest, error: messageOf(cause), isOutage: isOutage(cause) };
  });
}

/**
 * A volume whose backup is unusable is reported. A volume that fails for another reason is
 * deferred.
 */
async function copyVolumes(parts: CloudParts, order: RestoreOrder, signal: AbortSignal) {
  const { records } = parts;
  const restore = await records.restore.find();
  if (restore === undefined || restore.volumesLeft === 0) return;
  const access = (await records.source(order.access.id).find()) ?? order.access;
  const repository = openRepository(parts, access, signal);
  const index = new IndexReader(repository, (await readManifest(repository, order.id)).branches);
  delete restore.error;
  delete restore.isOutage;
  await records.restore.update(() => restore);
  const { clock, random } = parts.objects.internals.context;
  const onChange = (outage?: Failure) => recordObstacle(parts, outage);
  const store = patientStore(repository.volumeStore(), { clock, random, signal, onChange });
  const deferred = new Set(restore.deferred);
  const damage: Failure[] = [];
  let obstacle: Failure | undefined;
  for await (const volume of volumesOf(index, (failure) => damage.push(certain(failure)))) {
    const isFirst = compareUtf8(volume.key, restore.cursor) > 0;
    if (isFirst) {
      if (deferred.size >= deferredMax && obstacle !== undefined) break;
      restore.cursor = volume.key;
    } else if (!deferred.delete(volume.key)) continue;
    const failure = await tryVolume(parts, { store, signal }, volume);
    if (failure === undefined || !defer(parts, restore, { failure, isFirst })) {
      if (failure !== undefined) addFinding(restore.failures, failure.message);
      restore.volumesLeft -= 1;
    } else {
      deferred.add(volume.key);
      obstacle ??= failure;
    }
    restore.deferred = [...deferred];
    await records.restore.update(() => restore);
  }
  if (obstacle !== undefined) throw obstacle;
  damage.forEach(noteDamage(restore, 'volumes'));
  await records.restore.update(() => ({ ...restore, volumesLeft: 0 }));
}

/** Returns false if the volume is to be left out. */
function defer(
  { objects }: CloudParts,
  restore: Restore,
  { failure, isFirst }: { readonly failure: Failure; readonly isFirst: boolean },
): boolean {
  const { clock } = objects.internals.context;
  if (isUnreadable(failure)) {
    if (!isFirst) return isRecent(clock, restore.deferredUs ?? 0, unreadableWaitUs);
  } else if (['corrupt', 'missing', 'invalid'].includes(failure.kind)) return false;
  restore.deferredUs = clock.latestUs();
  return true;
}

/** If both copies of a part of the index are unreadable, an outage is the likelier cause. */
function certain(damage: Failure): Failure {
  if (isUnreadable(damage)) throw damage;
  return damage;
}

/** Returns the failure, if any, with the volume's name. */
async function tryVolume({ volumes }: CloudParts, work: VolumeWork, volume: BackedUpVolume) {
  try {
    await volumes.restore(work, volume);
    return undefined;
  } catch (cause) {
    if (!isFailure(cause) || work.signal.aborted) throw cause;
    return new Failure(cause.kind, cause.code, `volume ${volume.name}: ${cause.message}`, {
      cause,
    });
  }
}

const noteDamage =
  ({ failures }: Restore, what: string) =>
  (damage: Failure) =>
    addFinding(failures, `the ${what} in a part of the index: ${certain(damage).message}`);
