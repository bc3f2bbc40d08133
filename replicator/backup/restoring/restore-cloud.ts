/** Fills the empty devices of a restored data folder. Both parts continue after an interruption. */
import { type Failure, isFailure, messageOf } from '#common';
import { regionsOf } from '#objects';
import type { Restore } from '../backup-records.ts';
import { type CloudParts, openRepository } from '../cloud-parts.ts';
import { bucketId } from '../repository/entries.ts';
import { IndexReader } from '../repository/index-reader.ts';
import { readManifest } from '../repository/manifests.ts';
import { addFinding, type RestoreOrder } from '../schemas.ts';
import { bucketsOf, volumesOf } from './contents.ts';
import { restoreBucket } from './restore-bucket.ts';
import { sourceName } from './source-name.ts';

/** Must end before clients connect. It copies no object. */
export async function restoreBuckets(parts: CloudParts, { access, id }: RestoreOrder) {
  const { records } = parts;
  if ((await records.restore.find())?.id === id) return;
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
      source: sourceName(access.id, id, 'cloud'),
      to: bucket,
    }).catch((error: unknown) => {
      // Its import has ended during an earlier attempt.
      if (!isFailure(error) || error.code !== 'container-exists') throw error;
    });
  }
  await records.restore.update(() => restore);
}

export async function restoreVolumes(parts: CloudParts, order: RestoreOrder, signal: AbortSignal) {
  try {
    await copyVolumes(parts, order, signal);
  } catch (cause) {
    const error = messageOf(cause);
    if (!signal.aborted) await parts.records.restore.update((one) => one && { ...one, error });
    throw cause;
  }
}

/** A volume whose backup is unusable is reported. Any other failure ends this attempt. */
async function copyVolumes(parts: CloudParts, order: RestoreOrder, signal: AbortSignal) {
  const { records } = parts;
  const restore = await records.restore.find();
  if (restore === undefined || restore.volumesLeft === 0) return;
  const access = (await records.source(order.access.id).find()) ?? order.access;
  const repository = openRepository(parts, access, signal);
  const index = new IndexReader(repository, (await readManifest(repository, order.id)).branches);
  delete restore.error;
  await records.restore.update(() => restore);
  for await (const volume of volumesOf(index, noteDamage(restore, 'volumes'), restore.cursor)) {
    try {
      await parts.volumes.restore({ store: repository.volumeStore(), signal }, volume);
    } catch (error) {
      if (!isFailure(error) || !['corrupt', 'missing', 'invalid'].includes(error.kind)) throw error;
      addFinding(restore.failures, `volume ${volume.name}: ${messageOf(error)}`);
    }
    [restore.cursor, restore.volumesLeft] = [volume.key, restore.volumesLeft - 1];
    await records.restore.update(() => restore);
  }
  await records.restore.update(() => ({ ...restore, volumesLeft: 0 }));
}

const noteDamage =
  ({ failures }: Restore, what: string) =>
  (damage: Failure) =>
    addFinding(failures, `the ${what} in a part of the index: ${damage.message}`);
