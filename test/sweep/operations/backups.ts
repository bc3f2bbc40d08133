/** The operator's calls that back up, prune and restore the cloud's buckets. */
import { listFiles } from '#replicator/backup/repository/data-files';
import { restoreBuckets } from '#replicator/backup/restoring/restore-cloud';
import { countEqual } from '../../../replicator/backup/testing/count-equal.ts';
import { testAccess } from '../../../replicator/backup/testing/memory-files.ts';
import { checkSame, Violation } from '../fixture/fixture.ts';
import { kinds, type Subject } from '../fixture/kinds.ts';
import { s3 } from '../fixture/requests.ts';
import { readBuckets, unitsOf } from '../fixture/view.ts';
import { backupsOf, runBackups } from '../machine/cloud-backups.ts';
import type { MemoryCloud } from '../machine/memory-cloud.ts';
import { type Entry, readsOnly } from './operation.ts';

const accessOf = ({ kind }: Subject) => ({
  ...testAccess,
  target: { ...testAccess.target, prefix: kind },
});

const protect = (cloud: MemoryCloud, at: Subject) =>
  cloud.operator('backup-protect', { repository: accessOf(at), keepMs: 1_000, exclude: [] });

const backUp = (cloud: MemoryCloud, at: Subject) =>
  protect(cloud, at).then(() => runBackups(cloud));

/** Every backup must be readable. Returns what the newest has in common with the cloud. */
async function readBackups(cloud: MemoryCloud) {
  let newest: number[] | undefined;
  for (const { id, summary } of await cloud.operator('backup-list', {})) {
    const { damage } = await cloud.operator('backup-verify', { id, isFull: true });
    if (damage.count > 0) throw new Violation(`a backup is damaged: ${damage.examples}`);
    newest = [
      summary?.buckets ?? 0,
      summary?.objects ?? 0,
      await countEqual(backupsOf(cloud).parts, id),
    ];
  }
  return newest;
}

/** Of the first backup's files, only its control plane is in chunks, and later ones need none. */
async function hasFirstBackup({ machine }: MemoryCloud): Promise<boolean> {
  for await (const page of listFiles(machine.stores.cloudBackups, 'data/'))
    if (page.some(({ path }) => /\/0+1-.*\.0$/.test(path))) return true;
  return false;
}

/** The restored bucket must have the objects of the original, and its import must have ended. */
async function compareRestored(cloud: MemoryCloud, at: Subject) {
  const units = unitsOf(await readBuckets(cloud, kinds[at.kind] ?? { has: [] }, at));
  const objectsOf = (bucket: string) =>
    new Map(
      [...units]
        .filter(([unit]) => unit.startsWith(`object ${bucket}/`))
        .map(([unit, text]) => [unit.replace(bucket, ''), text]),
    );
  // A bucket that is being imported has objects that only its source holds.
  if (units.has(`bucket ${at.kind}-new`) && at.kind !== 'importing')
    checkSame('the restored bucket differs', objectsOf(at.bucket), objectsOf(`${at.kind}-new`));
  return (await cloud.operator('backup-status', {})).restoringBuckets;
}

export const cloudBackupTable: Readonly<Record<string, Entry<MemoryCloud>>> = {
  'backup-protect': { on: 'object', changes: [], job: 'backup', act: protect, shows: readBackups },
  'backup-run': {
    on: ['plain', 'versioned'],
    changes: [],
    job: 'backup',
    prepare: async (cloud, at) => {
      await backUp(cloud, at);
      await s3(cloud, `PUT /${at.bucket}/new`, { body: cloud.contents.fresh });
      await cloud.operator('backup-run', {});
    },
    // Its job also prunes the first backup.
    act: (cloud) => cloud.operator('backup-run', {}),
    shows: async (cloud) => [await readBackups(cloud), await hasFirstBackup(cloud)],
  },
  'backup-restore-bucket': {
    variants: {
      named: {
        on: 'object',
        changes: ['bucket new', 'object'],
        job: 'import',
        prepare: backUp,
        act: (cloud, { bucket, kind }) =>
          cloud.operator('backup-restore-bucket', { name: bucket, to: `${kind}-new` }),
        shows: compareRestored,
      },
      all: {
        on: ['plain'],
        changes: ['object new/new', 'bucket new'],
        job: 'import',
        prepare: async (cloud, at) => {
          await s3(cloud, 'PUT /plain-new');
          await s3(cloud, 'PUT /plain-new/new', { body: cloud.contents.fresh });
          await backUp(cloud, at);
          await s3(cloud, 'DELETE /plain-new/new');
          await s3(cloud, 'DELETE /plain-new');
          return (await cloud.operator('backup-list', {}))[0]?.id;
        },
        act: (cloud, at, id) =>
          restoreBuckets(backupsOf(cloud).parts, { version: 1, access: accessOf(at), id }),
      },
    },
  },
  'backup-unprotect': {
    on: ['plain'],
    changes: [],
    prepare: backUp,
    act: (cloud) => cloud.operator('backup-unprotect', {}),
    shows: readBackups,
  },
  'backup-passphrase': { exempt: 'It rewrites the two key files, and touches no stored data.' },
  'backup-restore-volume': { exempt: 'It finds a record, and restores as `volume-restore` does.' },
  'backup-verify': { exempt: 'The job of `backup-protect` runs the same check.' },
  'backup-list': readsOnly,
  'backup-content-list': readsOnly,
  'backup-object-list': readsOnly,
  'backup-status': readsOnly,
};
