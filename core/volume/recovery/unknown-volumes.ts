/**
 * Stored volumes that no service has a row for. Such a volume may be a server's or an operator's
 * disk, so it is adopted automatically only if the storage has its mirror's record.
 */

import { Failure } from '#common';
import type { Adoption, Difference } from '#core/operations';
import type { Tx } from '../database.ts';
import { findMirrorDifference } from '../mirrors/mirror-rules.ts';
import { countExisting, volumeAmounts } from '../quotas.ts';
import { blankVolumeColumns, findRow, newRowColumns } from '../rows.ts';
import { findFreeSlot, resumeShare } from '../shares/share-rules.ts';
import { type StoredShare, storedShareIn } from '../shares/stored-share.ts';
import { typeAllowsMultiattach } from '../specs.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeRow } from '../tables.ts';
import {
  type Comparison,
  gibOf,
  quotedNamePrefix,
  requireProject,
  type StoredVolume,
} from './comparison.ts';
import { recoverVolumeKey, typeFor } from './volume-keys.ts';

/** Undefined when the volume service has a row for the volume. */
export async function findUnknownVolume(
  comparison: Comparison,
  stored: StoredVolume,
): Promise<Difference | undefined> {
  const { id, name, sizeBytes, project: projectId } = stored;
  if ((await findRow(comparison.core.db, 'volume', id)) !== undefined) return undefined;
  const attachments = await comparison.store.listAttachments(id);
  const share = storedShareIn(attachments.find((one) => one.id === id) ?? {});
  const [attachment] = attachments;
  const attached = attachment === undefined ? '' : `; attached: ${JSON.stringify(attachment.note)}`;
  const isUsable = stored.state === 'ready' && !stored.sealed;
  return {
    resource: 'volume',
    id,
    projectId,
    kind: 'unknown',
    detail: `${quotedNamePrefix(name === id ? null : name)}(${gibOf(sizeBytes)} GiB) is in the storage but not in the database${share ? `; it holds the share ${share.name}` : attached}`,
    repair: (await findMirrorDifference(comparison.core, id))?.repair,
    adopt: isUsable
      ? (adoption) => adoptVolume(comparison, { ...stored, share }, adoption)
      : undefined,
    delete: () => deleteVolume(comparison, stored),
  };
}

async function adoptVolume(
  comparison: Comparison,
  stored: StoredVolume & { readonly share: StoredShare | undefined },
  { projectId = stored.project, userId }: Adoption,
): Promise<string> {
  const { core } = comparison;
  await requireProject(core, projectId);
  const { id, share } = stored;
  const keyId = stored.encryption?.keyId ?? null;
  const type = await typeFor(core, projectId, keyId);
  const row: VolumeRow = {
    ...blankVolumeColumns,
    id,
    project_id: projectId,
    user_id: userId,
    name: stored.name === id ? null : stored.name,
    description: 'Found after a restore of the control plane',
    size_gib: gibOf(stored.sizeBytes),
    type_id: type.id,
    zone: core.settings.zone,
    multiattach: typeAllowsMultiattach(type) ? 1 : 0,
    encryption_key_id: keyId,
    ...newRowColumns(core.clock.nowUs(), 1),
    created_at_us: stored.createdUs,
  };
  await recoverVolumeKey(comparison, row);
  await core.changeOf(projectId, async (transaction) => {
    await countExisting(core, transaction, projectId, id, volumeAmounts(type.name, row.size_gib));
    const adopted = share ? await asShare(transaction, row, share) : row;
    await transaction.insertInto('volume').values(adopted).execute();
    await resumeShare(transaction, adopted);
    await recordVolumeUsage(core, transaction, 'volume', id);
  });
  if (share) core.shares.wake();
  if (projectId !== stored.project) await core.engine.change(id, { project: projectId });
  return `added to project ${projectId} with type ${JSON.stringify(type.name)}`;
}

async function asShare(transaction: Tx, row: VolumeRow, { name, ...terms }: StoredShare) {
  const slot = await findFreeSlot(transaction, terms.slot);
  const share_json = JSON.stringify({ ...terms, slot });
  return { ...row, name, multiattach: 0, share_name: name, share_json };
}

/** The engine refuses while a client has the volume open. */
async function deleteVolume(
  { core, store, keys }: Comparison,
  stored: StoredVolume,
): Promise<string> {
  const { id, encryption } = stored;
  if ((await findRow(core.db, 'volume', id)) !== undefined)
    throw new Failure(
      'conflict',
      'volume-known',
      `Volume ${id} is in the database now: delete it with the volume API`,
    );
  await store.delete(id, { cascade: true });
  if (encryption === undefined) return 'deleted, with its snapshots';
  for await (const backupId of core.backupCatalog?.ids() ?? [])
    if ((await core.backupCatalog?.find(backupId))?.encryption_key_id === encryption.keyId)
      return `deleted, with its snapshots; its key stays for backup ${backupId}`;
  await keys.destroyLost(encryption.keyId);
  return 'deleted, with its snapshots';
}
