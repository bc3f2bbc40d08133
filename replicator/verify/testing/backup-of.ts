/** Protects a verified store with real backups in memory, from which its verifier repairs. */
import { backupCalls } from '../../backup/backup-calls.ts';
import { backupCopies } from '../../backup/backup-copies.ts';
import { BackupJob } from '../../backup/backup-job.ts';
import { backupRecords } from '../../backup/backup-records.ts';
import type { CloudParts } from '../../backup/cloud-parts.ts';
import { memoryFiles, partsOfProject, testAccess } from '../../backup/testing/memory-files.ts';
import type { VerifiedStore } from './verified-store.ts';

export async function backupOf({ objects, world, sources }: VerifiedStore) {
  const files = memoryFiles(new Map());
  const parts: CloudParts = {
    ...partsOfProject('p'),
    objects,
    records: backupRecords(objects.records, Buffer.alloc(32), world.random),
    openStore: () => files,
    imports: () => Promise.reject(new Error('A backup needs no import')),
  };
  const { signal } = new AbortController();
  const job = new BackupJob(parts);
  const calls = backupCalls(parts, job, signal);
  await calls['backup-protect']({ repository: testAccess, exclude: [] }, () => undefined);
  sources.versions.push((...version) => backupCopies(parts, testAccess).versions(...version));
  return {
    files,
    run: async () => {
      await calls['backup-run']({}, () => undefined);
      while ((await job.step(signal)) === 'busy');
    },
  };
}
