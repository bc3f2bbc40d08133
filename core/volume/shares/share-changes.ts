/** Creates, changes and deletes shares, for the API and for `pileus share`. */
import { isFailure, pollUntil } from '#common';
import { parseNetwork } from '#common/input/networks';
import { isShareName } from '#common/share-plan';
import { insertRows } from '#core/state';
import { callerOf } from '../caller.ts';
import { refuseDeletion, requestDelete } from '../changes/delete.ts';
import { beginExtend } from '../changes/extend.ts';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { notFound, volumeFailure } from '../failures.ts';
import { isReplicated } from '../mirrors/mirror-rules.ts';
import { isOperator } from '../operator/parts.ts';
import { untilEnded } from '../operator/run.ts';
import { quotaClaimOf, refuseTooLarge, volumeAmounts } from '../quotas.ts';
import { refuseDisabled } from '../resources/services.ts';
import { encryptionOf } from '../resources/types/type-encryption.ts';
import { blankVolumeColumns, findRow, newRowColumns } from '../rows.ts';
import { parseSchedule } from '../schedules/schedule.ts';
import { setSchedule } from '../schedules/schedule-rows.ts';
import { beginRowOperation, type Requester } from '../status/operations.ts';
import { recordVolumeUsage } from '../status/usage.ts';
import type { TypeRow, VolumeRow } from '../tables.ts';
import { refuseTakenName } from '../unique-names.ts';
import { ignoreMissingResource } from '../workflows/missing.ts';
import {
  changeTerms,
  findFreeSlot,
  findShareNamed,
  isDiscarded,
  isShare,
  type ShareRow,
  type ShareTerms,
  termsOf,
} from './share-rules.ts';

export interface ShareChange {
  /** In GiB. */
  readonly size?: number | undefined;
  readonly smb?: boolean | undefined;
  readonly networks?: readonly string[] | undefined;
  readonly snapshots?: string | undefined;
}

export interface NewShare extends ShareChange {
  readonly name: string;
  readonly projectId: string;
  readonly size: number;
  readonly type: TypeRow;
  readonly encrypted?: boolean | undefined;
}

const releaseMs = 20_000;

export async function getShareRow(db: Db | Tx, idOrName: string): Promise<ShareRow> {
  const row = (await findRow(db, 'volume', idOrName)) ?? (await findShareNamed(db, idOrName));
  if (isShare(row) && !isDiscarded(row)) return row;
  throw notFound('Share', idOrName.slice(0, 64));
}

/** Returns its ID when its volume exists. A machine starts to serve it a moment later. */
export async function createShare(core: VolumeCore, by: Requester, spec: NewShare) {
  const { name, projectId, size, type, smb = true } = spec;
  const { networks = [], setSnapshots } = parsed(core, by, spec);
  if (!isShareName(name))
    throw invalid(
      `${JSON.stringify(name.slice(0, 80))} cannot name a share. Use up to 63 lower-case letters, digits and inner hyphens, and not global, homes, printers or snapshots.`,
    );
  if (isReplicated(type))
    throw invalid(`A share cannot have the replicated volume type ${type.name}. Choose another.`);
  await refuseDisabled(core);
  if (!isOperator(by)) await refuseTooLarge(core, projectId, size);
  await core.shares.publish();
  const refusal = core.shares.reports.find((one) => one.refusal)?.refusal;
  if (refusal !== undefined) throw volumeFailure('refused-conflict', { why: `${refusal}.` });
  const row: VolumeRow = {
    ...blankVolumeColumns,
    ...newRowColumns(core.clock.nowUs(), 0),
    id: core.newId(),
    project_id: projectId,
    user_id: callerOf(by).userId,
    name,
    description: null,
    size_gib: size,
    type_id: type.id,
    zone: core.settings.zone,
    multiattach: 0,
    encryption_key_id: spec.encrypted || encryptionOf(type) ? core.newId() : null,
    share_name: name,
  };
  const { id } = row;
  const operationId = await core.changeOf(projectId, async (transaction) => {
    const slot = await admit(transaction, name);
    await refuseTakenName(transaction, 'volume', row, true);
    await quotaClaimOf(by)(core, transaction, projectId, id, volumeAmounts(type.name, size));
    const terms: ShareTerms = { revision: 1, slot, smb, networks };
    await insertRows(transaction, 'volume', { ...row, share_json: JSON.stringify(terms) });
    await recordVolumeUsage(core, transaction, 'volume', id);
    const input = { volumeId: id, source: { kind: 'empty' } };
    const start = { id, kind: 'volume.create', input, projectId };
    return await beginRowOperation(core, transaction, by, { ...start, table: 'volume' });
  });
  await untilEnded(core, id, operationId).finally(() => core.shares.wake());
  await setSnapshots(id);
  return id;
}

/** Returns the new share's slot. */
async function admit(transaction: Tx, name: string): Promise<number> {
  if ((await findShareNamed(transaction, name)) !== undefined)
    throw volumeFailure('refused-conflict', {
      why: `A share named ${name} already exists, in this or another project. Choose another name.`,
    });
  return await findFreeSlot(transaction);
}

export async function changeShare(core: VolumeCore, by: Requester, id: string, to: ShareChange) {
  const { networks, setSnapshots } = parsed(core, by, to);
  const { project_id: projectId } = await getShareRow(core.db, id);
  // A restored row first takes the storage's terms, which would otherwise replace this change.
  await core.shares.reconcile(id);
  const operationId = await core.changeOf(projectId, async (transaction) => {
    const volume = await getShareRow(transaction, id);
    const { size = volume.size_gib, smb = termsOf(volume).smb } = to;
    if (size < volume.size_gib)
      throw invalid(
        `The share ${volume.share_name} has ${volume.size_gib} GiB, and cannot shrink. Copy its files to a smaller share.`,
      );
    await changeTerms(transaction, volume, { smb, ...(networks && { networks }) });
    if (size === volume.size_gib) return undefined;
    return await beginExtend(core, transaction, by, { volume, toBytes: size * 2 ** 30 });
  });
  core.shares.wake();
  if (operationId !== undefined) {
    await untilEnded(core, id, operationId);
    // A server that has this revision has the new size too.
    await core.change(async (one) => changeTerms(one, await getShareRow(one, id), {}));
  }
  await setSnapshots(id);
}

/** With its snapshots. It can be restored as any volume can. A late refusal serves it again. */
export async function deleteShare(core: VolumeCore, by: Requester, id: string): Promise<void> {
  const { shares, clock, engine } = core;
  const stop = (isStopped: boolean) =>
    core.change(async (transaction) => {
      const row = await getShareRow(transaction, id);
      // A deletion that is refused must not disconnect the clients.
      if (isStopped) await refuseDeletion(core, transaction, row, { cascade: true, force: false });
      const stoppedUs = isStopped ? clock.nowUs() : undefined;
      await changeTerms(transaction, row, { stoppedUs, isStored: undefined });
    });
  await stop(true);
  try {
    await pollUntil({ clock, everyMs: 100, limitMs: releaseMs }, async () => {
      await shares.publish();
      return !shares.reports.some((report) => report.shares.some((one) => one.id === id));
    });
    await ignoreMissingResource(() => engine.detach(id, id, { force: true }));
    const { made } = await getShareRow(core.db, id);
    const how = { cascade: true, force: false, isRestorable: made === 1 };
    const { operationId, isDeferred } = await requestDelete(
      core,
      by,
      (db) => getShareRow(db, id),
      how,
    );
    if (!isDeferred) await untilEnded(core, id, operationId);
  } catch (error) {
    await stop(false);
    shares.wake();
    throw error;
  }
}

/** Checks what was typed before anything changes. */
function parsed(core: VolumeCore, by: Requester, { networks, snapshots }: ShareChange) {
  try {
    const schedule = snapshots === undefined ? undefined : parseSchedule(snapshots);
    const setSnapshots = async (id: string) => {
      if (snapshots !== undefined)
        await setSchedule(core, id, { schedule, userId: callerOf(by).userId });
    };
    return { networks: networks && [...new Set(networks.map(parseNetwork))], setSnapshots };
  } catch (error) {
    throw isFailure(error, 'invalid') ? invalid(`${error.sentence}.`) : error;
  }
}

const invalid = (why: string) => volumeFailure('refused', { why });
