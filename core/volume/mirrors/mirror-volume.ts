/** Describes a volume to another region, and creates its rows there. Types match by name. */

import { findRow, insertRows, updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { parseList, parseMap } from '../fields.ts';
import { countExisting, volumeAmounts } from '../quotas.ts';
import { requireType } from '../rows.ts';
import { regionSpec } from '../specs.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { VolumeRow } from '../tables.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import type { VolumeDescription } from './mirror-link.ts';

interface Offer {
  /** Undefined for this region's own record, from which a restored database gets the volume. */
  readonly from: string | undefined;
  readonly offered: VolumeDescription & { readonly sizeBytes: number };
}

const recordedBytesMax = 32 * 1024;

const idle = {
  made: 1,
  operation_id: null,
  operation_kind: null,
  failure: null,
  said_status: null,
};

export async function describeVolume(db: Db | Tx, id: string): Promise<VolumeDescription> {
  // A region stores every column that it receives, and these describe only the local copy.
  const { needs_adoption: _, kept_gib: __, ...own } = await requireVolumeRow({ db }, id);
  const { share_name: _name, share_json: _terms, ...row } = own;
  const type = await requireType(db, row.type_id);
  const qos =
    type.qos_id === null ? undefined : await findRow(db, 'volume_qos', { id: type.qos_id });
  const group =
    row.group_id === null
      ? undefined
      : await findRow(db, 'volume_group', { id: row.group_id, replication: 'enabled' });
  const groupType = group && (await findRow(db, 'volume_group_type', { id: group.group_type_id }));
  return { row, type, qos, group: group && groupType && { row: group, type: groupType } };
}

/** The description for the mirror's record, without what changes often. Null if it is deleted. */
export async function recordedVolume(transaction: Tx, id: string): Promise<string | null> {
  if ((await findRow(transaction, 'volume', { id }, ['id'])) === undefined) return null;
  const { row, group, ...rest } = await describeVolume(transaction, id);
  const render = (omitted: Partial<VolumeRow>) =>
    JSON.stringify({
      ...rest,
      row: { ...row, ...idle, ...omitted, replication_status: null, mirror_of: null },
      group: group && { ...group, row: { ...group.row, ...idle } },
    });
  const whole = render({});
  if (Buffer.byteLength(whole) <= recordedBytesMax) return whole;
  const short = render({ metadata_json: '{}', image_metadata_json: '{}' });
  return Buffer.byteLength(short) <= recordedBytesMax ? short : null;
}

/** Creates or updates the volume's row. It counts against the quota, but may exceed it. */
export async function saveOffered(
  core: VolumeCore,
  transaction: Tx,
  { from, offered }: Offer,
): Promise<VolumeRow> {
  const { id, project_id: projectId, user_id: userId } = offered.row;
  const before = await findRow(transaction, 'volume', { id });
  const typeId = await ensureType(core, transaction, { from, offered });
  const keyId = offered.row.encryption_key_id;
  const newKeyId = keyId === null || from === undefined ? keyId : core.newId();
  const row: VolumeRow = {
    ...offered.row,
    // In a restored database, a held operation keeps its volume.
    ...(from === undefined ? before : idle),
    needs_adoption: before?.needs_adoption ?? 0,
    type_id: typeId,
    zone: core.settings.zone,
    size_gib: Math.max(Math.ceil(offered.sizeBytes / 2 ** 30), before?.size_gib ?? 0),
    group_id: await ensureGroup(core, transaction, { offered, typeId, before }),
    snapshot_id: before?.snapshot_id ?? null,
    source_volid: before?.source_volid ?? null,
    // Keys never leave their region: the mirror has a key of its own.
    encryption_key_id: before === undefined ? newKeyId : before.encryption_key_id,
  };
  if (before === undefined) await insertRows(transaction, 'volume', row);
  else await updateRows(transaction, 'volume', { id }, row);
  if (before !== undefined && before.project_id !== projectId) {
    await core.quotas.release(transaction, id);
    if (row.encryption_key_id !== null)
      await core.keys.move(transaction, row.encryption_key_id, { projectId, userId });
  }
  await countExisting(
    core,
    transaction,
    projectId,
    id,
    volumeAmounts(offered.type.name, row.size_gib),
  );
  await recordVolumeUsage(core, transaction, 'volume', id);
  return row;
}

async function ensureType(
  core: VolumeCore,
  transaction: Tx,
  { from, offered: { type, qos, row } }: Offer,
): Promise<string> {
  const existing = await findRow(transaction, 'volume_type', { name: type.name }, ['id']);
  if (existing !== undefined) return existing.id;
  let qosId: string | null = null;
  if (qos !== undefined) {
    const known = await findRow(transaction, 'volume_qos', { name: qos.name }, ['id']);
    qosId = known?.id ?? core.newId();
    if (known === undefined) await insertRows(transaction, 'volume_qos', { ...qos, id: qosId });
  }
  const specs = parseMap(type.specs_json);
  const reversed =
    specs[regionSpec] === undefined || from === undefined
      ? specs
      : { ...specs, [regionSpec]: from };
  const id = core.newId();
  await insertRows(transaction, 'volume_type', {
    ...type,
    id,
    qos_id: qosId,
    specs_json: JSON.stringify(reversed),
  });
  if (type.is_public === 0)
    await insertRows(transaction, 'volume_type_access', {
      type_id: id,
      project_id: row.project_id,
    });
  return id;
}

/** Only replicated groups exist in both regions. A volume stays in an unreplicated local group. */
async function ensureGroup(
  core: VolumeCore,
  transaction: Tx,
  {
    offered: { group },
    typeId,
    before,
  }: { offered: VolumeDescription; typeId: string; before: VolumeRow | undefined },
): Promise<string | null> {
  const id = group?.row.id ?? before?.group_id ?? null;
  const existing = id === null ? undefined : await findRow(transaction, 'volume_group', { id });
  if (group === undefined)
    return existing === undefined || existing.replication != null ? null : existing.id;
  const { name, description, project_id } = group.row;
  const type_ids_json = JSON.stringify([
    ...new Set([...parseList(existing?.type_ids_json ?? '[]'), typeId]),
  ]);
  if (existing !== undefined) {
    await updateRows(
      transaction,
      'volume_group',
      { id: existing.id },
      { name, description, type_ids_json, replication: 'enabled' },
    );
    return id;
  }
  const known = await findRow(transaction, 'volume_group_type', { name: group.type.name }, ['id']);
  const group_type_id = known?.id ?? core.newId();
  if (known === undefined)
    await insertRows(transaction, 'volume_group_type', { ...group.type, id: group_type_id });
  const local = { zone: core.settings.zone, group_snapshot_id: null, source_group_id: null };
  await insertRows(transaction, 'volume_group', {
    ...group.row,
    ...idle,
    ...local,
    group_type_id,
    type_ids_json,
  });
  await countExisting(core, transaction, project_id, group.row.id, { groups: 1 });
  return id;
}
