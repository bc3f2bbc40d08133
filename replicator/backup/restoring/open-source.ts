/** Adds backups to the sources that imports can read. */

import { LRUCache } from 'lru-cache';
import type { MasterSecret } from '#common/crypto/master-keys';
import { onceSuccessful } from '#common/work/once-successful';
import { type ImportHost, sourceFailure } from '#objects';
import { backupRecords } from '../backup-records.ts';
import { type CloudParts, openRepository } from '../cloud-parts.ts';
import { markDamage } from '../marks.ts';
import { readManifest } from '../repository/manifests.ts';
import { BackupSource, OpenBackup } from './backup-source.ts';
import { throughOutages } from './outages.ts';
import { parseSourceName } from './source-name.ts';

const openMax = 4;
const recordedMax = 10_000;
/** After this time a backup is opened again, with the target's present keys. */
const openMsMax = 60_000;

export function withBackupSources(
  parts: Pick<CloudParts, 'objects' | 'openStore'> & { readonly secret: MasterSecret },
  openOther: ImportHost['open'],
): ImportHost['open'] {
  const { clock, random, memoryBudget } = parts.objects.internals.context;
  const records = backupRecords(parts.objects.records, parts.secret, random);
  const opened = new LRUCache<string, { atMs: number; open: () => Promise<OpenBackup> }>({
    max: openMax,
  });
  // An import keeps trying a damaged file, and must not write its mark each time.
  const recorded = new LRUCache<string, true>({ max: recordedMax });
  return (request) => {
    const named = parseSourceName(request.source);
    if (named === undefined) return openOther(request);
    const backup = `${named.repositoryId} ${named.id}`;
    let known = opened.get(backup);
    if (known === undefined || clock.monotonicMs() - known.atMs > openMsMax) {
      const open = onceSuccessful(async () => {
        const access = await records.source(named.repositoryId).find();
        if (access === undefined)
          throw sourceFailure('The cloud lacks the keys of this backup. Restore the bucket again');
        const repository = openRepository(parts, access);
        const manifest = await readManifest(repository, named.id);
        return new OpenBackup(repository, manifest, async (damage) => {
          if (recorded.has(damage.message)) return;
          await markDamage({ objects: parts.objects, records }, access, damage);
          recorded.set(damage.message, true);
        });
      });
      known = { atMs: clock.monotonicMs(), open };
      opened.set(backup, known);
    }
    const [account = '', name = ''] = request.bucket.split('/');
    const { signal } = request;
    const attempt = signal && throughOutages({ clock, random, signal });
    const bucket = { account, name };
    return new BackupSource(known.open, { ...named, bucket, memory: memoryBudget, attempt });
  };
}
