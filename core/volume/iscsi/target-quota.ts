/** A project's share of the cloud's iSCSI targets, whose number is limited. */
import { updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import type { AttachmentRow } from '../tables.ts';

/** The new target's row is counted. */
export async function refuseTooManyTargets(
  { settings }: VolumeCore,
  transaction: Tx,
  projectId: string,
): Promise<void> {
  const limit = settings.iscsiExportsPerProject;
  const targets = await transaction
    .selectFrom('volume')
    .innerJoin('volume_attachment', 'volume_attachment.volume_id', 'volume.id')
    .select('volume_attachment.id')
    .where('volume.project_id', '=', projectId)
    .where((where) =>
      where.or([
        where('volume_attachment.export_protocol', '=', 'iscsi'),
        // Release 88e80482 recorded a target only here.
        where('volume_attachment.connector_json', 'like', '%"protocol":"iscsi"%'),
      ]),
    )
    .limit(limit + 1)
    .execute();
  if (targets.length > limit)
    throw volumeFailure('over-quota', {
      why: `The project already has ${limit} iSCSI targets, which is the limit. Delete an export or attachment, or use NBD.`,
    });
}

/**
 * Counts a connector's target before it is created. A target lasts as long as its attachment, so
 * the row keeps the mark when a later connector asks for NBD.
 */
export async function withTargetQuota(
  core: VolumeCore,
  row: AttachmentRow,
  create: () => Promise<unknown>,
): Promise<void> {
  const { protocol } = JSON.parse(row.connector_json) as { protocol?: unknown };
  const hasTarget = row.export_protocol === 'iscsi' || protocol === 'iscsi';
  await core.change(async (transaction) => {
    await updateRows(
      transaction,
      'volume_attachment',
      { id: row.id },
      { export_protocol: 'iscsi' },
    );
    if (!hasTarget) await refuseTooManyTargets(core, transaction, row.project_id);
  });
  try {
    await create();
  } catch (error) {
    if (!hasTarget)
      await updateRows(core.db, 'volume_attachment', { id: row.id }, { export_protocol: null });
    throw error;
  }
}
