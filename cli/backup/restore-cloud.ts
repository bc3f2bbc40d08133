/** Restores the control plane of a cloud's backup, and leaves the data to the next start. */

import * as fs from 'node:fs';
import { Failure } from '#common';
import type { DataFolder } from '#membership/folder/data-folder';
import { expiryHoldFile, restoringFile } from '#membership/folder/restore-marker';
import { linesOf } from '#replicator/backup/backup-status';
import { readBody } from '#replicator/backup/repository/bodies';
import { type BackupChoice, getManifest } from '#replicator/backup/repository/manifests';
import type { BackupSummary, RestoreOrder } from '#replicator/backup/schemas';
import { repositoryOf, unlockPlace } from './open-repository.ts';
import { restoreFolder } from './restore-folder.ts';
import { newestBackupId } from './take-over.ts';

interface CloudRestore extends BackupChoice {
  readonly asOf?: number | undefined;
  readonly controlOnly?: boolean | undefined;
  readonly emptyDisks?: boolean | undefined;
  readonly takeOver?: boolean | undefined;
}

export async function restoreCloud(
  folder: DataFolder,
  place: string,
  { controlOnly, emptyDisks, takeOver, asOf, ...choice }: CloudRestore,
): Promise<{ readonly summary: BackupSummary; readonly notes: string[] }> {
  if (!controlOnly && fs.existsSync(folder.path('pileus.json')))
    throw new Failure(
      'conflict',
      'not-a-new-folder',
      `${folder.root} holds a cloud. Restore into a new folder with --data, or add --control-only to keep its objects and volumes`,
    );
  const access = await unlockPlace(place, asOf);
  const repository = repositoryOf(access);
  const { control, summary, plan } = await getManifest(repository, choice);
  const packed = readBody(repository, control);
  // A later takeover asks whether the original still writes, which only the present shows.
  const { asOfMs: _, ...target } = access.target;
  const present = { ...access, target };
  const source = { access: present, newestId: await newestBackupId(present) };
  if (controlOnly)
    return {
      summary,
      notes: await restoreFolder(folder, packed, { emptyDisks, takeOver, source }),
    };
  const order: RestoreOrder = { version: 1, access, id: summary.id };
  const files = { [restoringFile]: JSON.stringify(order), [expiryHoldFile]: 'held\n' };
  const notes = [
    ...(await restoreFolder(folder, packed, { isNewSite: true, takeOver, source, files })),
    ...linesOf('Warning: the backup could not read', summary.failures),
    ...linesOf('Warning: the backup lacks', summary.omissions),
    ...plan.excluded.map(({ label }) => `Warning: ${label} was excluded, and has no data.`),
  ];
  return { summary, notes };
}
