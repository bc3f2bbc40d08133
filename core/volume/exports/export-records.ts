/**
 * Who holds the secret of an export or an attachment. The record that counts is in the engine,
 * beside the secret, where the gateway checks it. The row's copy completes an interrupted creation.
 */
import { parseRecord } from '#common/credential-record';
import { type CredentialRecord, isShownTo } from '#common/credentials';
import { unlessMissing } from '#core/operations';
import { updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { AttachmentRow } from '../tables.ts';
import { engineIdOf } from './export-rows.ts';

type Row = Pick<AttachmentRow, 'id' | 'volume_id' | 'export_name' | 'server_id'>;

/** Undefined for a server's disk, for an export of release 0.6, and without a secret. */
export async function findRecord(
  core: VolumeCore,
  row: Row,
): Promise<CredentialRecord | undefined> {
  return (await findStored(core, row)).record;
}

export async function findStored(core: VolumeCore, row: Row) {
  const stored = await unlessMissing(core.engine.credentials(row.volume_id, engineIdOf(row)));
  return {
    record: stored?.record === undefined ? undefined : parseRecord(stored.record),
    lastUsedAtMs: stored?.usedUs && Math.floor(stored.usedUs / 1000),
  };
}

/** The secret of a server's disk is only for the compute service. */
export async function isSecretFor(core: VolumeCore, row: Row, userId: string | undefined) {
  const record = await findRecord(core, row);
  return record === undefined ? row.server_id === null : isShownTo(record, userId);
}

export async function replaceRecord(core: VolumeCore, row: Row, next: CredentialRecord) {
  const record = JSON.stringify(next);
  await core.engine.attach({ id: engineIdOf(row), volume: row.volume_id, record, replaces: true });
  await updateRows(core.db, 'volume_attachment', { id: row.id }, { record_json: record });
}

/**
 * The secret goes to the caller's present login, if the caller's user holds the secret or the
 * secret has just been replaced. So a user can move an export to a new application credential. A
 * secret that the project holds stays with the project.
 */
export async function claimSecret(
  core: VolumeCore,
  row: Row,
  { record, isNew }: { readonly record: CredentialRecord; readonly isNew: boolean },
): Promise<void> {
  const present = await findRecord(core, row);
  if (present?.parent === undefined) return;
  if (JSON.stringify(present.parent) === JSON.stringify(record.parent)) return;
  if (isNew || isShownTo(present, record.parent?.userId)) await replaceRecord(core, row, record);
}

export const projectRecord = ({ clock }: VolumeCore): CredentialRecord => ({
  createdAtMs: Math.floor(clock.nowUs() / 1000),
});
