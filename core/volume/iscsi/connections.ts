/** Which connectors get an iSCSI target, and Cinder's description of a target. */
import { isFailure } from '#common';
import type { VolumeCore } from '../core.ts';
import { engineIdOf, isExport } from '../exports/export-rows.ts';
import { volumeFailure } from '../failures.ts';
import type { AttachmentRow } from '../tables.ts';
import { withTargetQuota } from './target-quota.ts';

/** RFC 7143, section 4.2.7. */
const iscsiName = /^(iqn\.\d{4}-\d\d\.\S+|(eui|naa)\.[0-9a-f]{16,32})$/i;

/**
 * Exports the attachment if the connector asks for iSCSI. Without an explicit `protocol`, a machine
 * that cannot serve iSCSI answers with NBD, and so does a project that has all its targets.
 */
export async function chooseProtocol(
  core: VolumeCore,
  row: AttachmentRow,
  { protocol, initiator }: Readonly<Record<string, unknown>>,
): Promise<'iscsi' | 'nbd'> {
  const named = String(protocol).toLowerCase();
  const isImplied =
    named !== 'nbd' && core.settings.iscsiByInitiator && iscsiName.test(String(initiator));
  const { exportIscsi } = core;
  if (exportIscsi === undefined || (named !== 'iscsi' && !isImplied)) return 'nbd';
  try {
    await withTargetQuota(core, row, () => exportIscsi(row.volume_id, row.id));
    return 'iscsi';
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (named === 'iscsi' && error.code === 'over-quota') throw error;
    const why = `Volume ${row.volume_id} cannot be exported over iSCSI: ${error.message}`;
    if (named === 'iscsi') throw volumeFailure('refused-conflict', { why }, error);
    core.log.warn(`${why}; answering with NBD`);
    return 'nbd';
  }
}

/** After a failover this also creates the target on the new controller. */
export async function iscsiData(core: VolumeCore, row: AttachmentRow): Promise<object | undefined> {
  const { protocol } = JSON.parse(row.connector_json) as { protocol?: unknown };
  if (
    (isExport(row) ? row.export_protocol : protocol) !== 'iscsi' ||
    core.exportIscsi === undefined
  )
    return undefined;
  const target = await core.exportIscsi(row.volume_id, engineIdOf(row));
  const { port, iqn, lun, username, password } = target;
  return {
    target_discovered: false,
    target_portal: `${core.nbd.host}:${port}`,
    target_iqn: iqn,
    target_lun: lun,
    auth_method: 'CHAP',
    auth_username: username,
    auth_password: password,
  };
}
