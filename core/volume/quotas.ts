/** Project quotas for volumes, snapshots, backups and groups, and their error messages. */

import { type Facts, isFailure } from '#common';
import { insertRows } from '#core/state';
import type { VolumeCore } from './core.ts';
import type { Tx } from './database.ts';
import { volumeFailure } from './failures.ts';
import { isOperator, operatorUser } from './operator/parts.ts';
import { resourceOf, service } from './quota-declarations.ts';
import type { Requester } from './status/operations.ts';
import { recordVolumeUsage } from './status/usage.ts';
import type { SnapshotRow, VolumeRow } from './tables.ts';

/** Amounts by quota name. */
export type VolumeQuotaAmounts = Readonly<Record<string, number>>;

/** The names of a volume type's quotas, which are unlimited by default. */
export function typeQuotas(typeName: string): readonly string[] {
  return ['volumes', 'gigabytes', 'snapshots'].map((what) => `${what}_${typeName}`);
}

/** A volume counts against both the overall quotas and those of its type. */
export function volumeAmounts(typeName: string, gib: number): VolumeQuotaAmounts {
  return {
    volumes: 1,
    gigabytes: gib,
    [`volumes_${typeName}`]: 1,
    [`gigabytes_${typeName}`]: gib,
  };
}

/**
 * A schedule limits the number of its snapshots, and the snapshots count with what they store, once
 * measured.
 */
export function snapshotAmounts(
  typeName: string,
  { size_gib: gib, scheduled }: Pick<SnapshotRow, 'size_gib' | 'scheduled'>,
): VolumeQuotaAmounts {
  if (scheduled === 1) return gigabyteAmounts(typeName, 0);
  return { snapshots: 1, [`snapshots_${typeName}`]: 1, ...gigabyteAmounts(typeName, gib) };
}

export const gigabyteAmounts = (typeName: string, gib: number): VolumeQuotaAmounts => ({
  gigabytes: gib,
  [`gigabytes_${typeName}`]: gib,
});

/** The holder of a volume's `kept_gib`. */
export const keptHolderOf = (volumeId: string): string => `${volumeId}/kept`;

export function backupAmounts(gib: number): VolumeQuotaAmounts {
  return { backups: 1, backup_gigabytes: gib };
}

/**
 * Sets the amounts reserved for `holder`. Fails with Cinder's message above the quota. What
 * `pileus volume` has created does not reduce what the project can create through the API.
 */
export async function reserveVolumeQuota(
  core: VolumeCore,
  transaction: Tx,
  projectId: string,
  holder: string,
  amounts: VolumeQuotaAmounts,
): Promise<void> {
  const createdByOperator = (table: 'volume' | 'volume_snapshot') =>
    transaction
      .selectFrom(table)
      .select('id')
      .where((row) => row.and({ project_id: projectId, user_id: operatorUser }));
  const exempt = createdByOperator('volume').unionAll(createdByOperator('volume_snapshot'));
  await withCinderMessage(
    core.quotas.reserve(transaction, { scope: projectId, holder, exempt }, declared(core, amounts)),
  );
}

/** Fails if the project uses more gigabytes than its quota, or the type's quota, allows. */
export async function refuseOverQuota(
  core: VolumeCore,
  transaction: Tx,
  { projectId, typeName }: { readonly projectId: string; readonly typeName: string },
): Promise<void> {
  const holder = core.newId();
  for (const name of Object.keys(gigabyteAmounts(typeName, 1))) {
    // Only a reservation that fails tells the usage without the operator's part.
    await reserveVolumeQuota(core, transaction, projectId, holder, { [name]: 1 }).catch((error) => {
      if (!isFailure(error) || error.code !== 'over-quota' || !isFailure(error.cause)) throw error;
      const { used, limit } = error.cause.facts;
      if (Number(used) <= Number(limit)) return;
      const why = `The project uses ${used} GiB, which exceeds its quota '${name}' of ${limit} GiB, so it gets no scheduled snapshots. Delete snapshots or volumes, or ask an administrator to raise the quota.`;
      throw volumeFailure('over-quota', { why }, error);
    });
    await core.quotas.release(transaction, holder);
  }
}

/**
 * Like `reserveVolumeQuota`, for a resource that exists already. The resource may exceed the quota.
 */
export const countExisting: typeof reserveVolumeQuota = (
  core,
  transaction,
  projectId,
  holder,
  amounts,
) => core.quotas.record(transaction, { scope: projectId, holder }, declared(core, amounts));

export const quotaClaimOf = (by: Requester): typeof reserveVolumeQuota =>
  isOperator(by) ? countExisting : reserveVolumeQuota;

function declared(core: VolumeCore, amounts: VolumeQuotaAmounts): VolumeQuotaAmounts {
  for (const name of Object.keys(amounts)) core.declareQuota(name);
  return Object.fromEntries(
    Object.entries(amounts).map(([name, amount]) => [resourceOf(name), amount]),
  );
}

/** Counts a retired volume again. */
export const reinstateVolumeQuota = (
  core: VolumeCore,
  transaction: Tx,
  holder: string,
): Promise<void> => withCinderMessage(core.quotas.reinstate(transaction, holder));

async function withCinderMessage(reserving: Promise<void>): Promise<void> {
  try {
    await reserving;
  } catch (error) {
    if (isFailure(error) && error.code === 'over-quota')
      throw volumeFailure('over-quota', { why: sentenceOf(error.facts) }, error);
    throw error;
  }
}

export async function refuseTooLarge(
  core: VolumeCore,
  projectId: string,
  gib: number,
  transaction?: Tx,
): Promise<void> {
  const limits = await core.quotas.limits(projectId, service, transaction);
  const limit = limits[resourceOf('per_volume_gigabytes')] ?? -1;
  if (limit >= 0 && gib > limit)
    throw volumeFailure('over-quota', {
      why: `VolumeSizeExceedsLimit: Requested volume size ${gib}G is larger than maximum allowed limit ${limit}G.`,
    });
}

function sentenceOf(facts: Facts): string {
  const name = String(facts.resource).slice(service.length + 1);
  const limit = Number(facts.limit);
  if (name.startsWith('gigabytes'))
    return `VolumeSizeExceedsAvailableQuota: Requested volume or snapshot exceeds allowed ${name} quota. Requested ${facts.requested}G, quota is ${limit}G and ${facts.used}G has been consumed.`;
  if (name === 'backup_gigabytes')
    return `VolumeBackupSizeExceedsAvailableQuota: Requested backup exceeds allowed Backup gigabytes quota. Requested ${facts.requested}G, quota is ${limit}G and ${facts.used}G has been consumed.`;
  const what = name.startsWith('snapshots')
    ? 'snapshots'
    : name.startsWith('volumes')
      ? 'volumes'
      : name;
  const kind: Record<string, string> = {
    volumes: 'VolumeLimitExceeded',
    snapshots: 'SnapshotLimitExceeded',
    backups: 'BackupLimitExceeded',
    groups: 'GroupLimitExceeded',
  };
  return `${kind[what] ?? 'OverQuota'}: Maximum number of ${what} allowed (${limit}) exceeded for quota '${name}'.`;
}

/** Inserts a new volume's row, with its quota and usage record. */
export async function insertVolume(
  core: VolumeCore,
  transaction: Tx,
  row: VolumeRow,
  typeName: string,
): Promise<void> {
  const amounts = volumeAmounts(typeName, row.size_gib);
  await reserveVolumeQuota(core, transaction, row.project_id, row.id, amounts);
  await insertRows(transaction, 'volume', row);
  await recordVolumeUsage(core, transaction, 'volume', row.id);
}
