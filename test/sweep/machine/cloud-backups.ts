/** The backups of the whole cloud, as far as one kind's buckets go. */
import { backupCalls } from '#replicator/backup/backup-calls';
import { BackupJob } from '#replicator/backup/backup-job';
import { backupRecords } from '#replicator/backup/backup-records';
import type { CloudParts } from '#replicator/backup/cloud-parts';
import { partsOfProject } from '../../../replicator/backup/testing/memory-files.ts';
import { Violation } from '../fixture/fixture.ts';
import type { MachineCloud } from './machine-cloud.ts';

const { signal } = new AbortController();
const stepsMax = 100;
const opened = new WeakMap<MachineCloud, ReturnType<typeof open>>();

function open(cloud: MachineCloud) {
  const { objects, stores, parts: machine } = cloud.machine;
  const { accounts } = objects;
  let prefix = '';
  const listContainers: typeof accounts.listContainers = (account, request) =>
    accounts.listContainers(account, { ...request, prefix });
  const parts: CloudParts = {
    ...partsOfProject(cloud.account.replace('AUTH_', '')),
    objects: { ...objects, accounts: { ...accounts, listContainers } },
    records: backupRecords(objects.records, machine.secret, machine.random),
    imports: () => cloud.imports(),
    // The target is named after the kind, so that a restarted machine knows it.
    openStore: (target) => {
      prefix = `${target.prefix}-`;
      return stores.cloudBackups;
    },
  };
  const job = new BackupJob(parts);
  return { parts, job, calls: backupCalls(parts, job, signal) };
}

export function backupsOf(cloud: MachineCloud) {
  const backups = opened.get(cloud) ?? open(cloud);
  opened.set(cloud, backups);
  return backups;
}

/** Returns when the job rests without a problem. */
export async function runBackups(cloud: MachineCloud): Promise<void> {
  const { job } = backupsOf(cloud);
  for (let steps = 0; steps < stepsMax; steps++) {
    if ((await job.step(signal)) === 'busy') continue;
    if ((await cloud.operator('backup-status', {})).problems.length === 0) return;
    await cloud.machine.drain();
  }
  throw new Violation('the backup keeps failing');
}
