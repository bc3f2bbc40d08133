/** Writing secrets: the row, its quota and its encrypted payload in one transaction. */
import type { SecretCore, Tx } from './core.ts';
import { markCopyStale } from './key-copies.ts';
import type { Payload } from './payloads.ts';
import { reserveSecretQuota } from './quotas.ts';
import type { SecretRow } from './tables.ts';

export interface NewSecretRow {
  readonly id: string;
  readonly projectId: string;
  readonly creatorId: string;
  readonly name: string | null;
  readonly secretType: string;
  readonly algorithm: string | null;
  readonly bitLength: number | null;
  readonly mode: string | null;
  readonly expiresUs: number | null;
  readonly payload: Payload | undefined;
}

export async function insertSecret(core: SecretCore, spec: NewSecretRow): Promise<SecretRow> {
  const row = await encryptedRow(core, spec);
  await core.changeOf(spec.projectId, (tx) => insertRow(core, tx, row));
  return row;
}

/** Encryption calls the key store, so it must happen before the transaction begins. */
export async function encryptedRow(core: SecretCore, spec: NewSecretRow): Promise<SecretRow> {
  const { id, payload } = spec;
  const now = core.nowUs();
  const encrypted =
    payload === undefined
      ? { payload: null, sealed_key: null }
      : await core.cipher.seal(id, payload.bytes);
  return {
    id,
    project_id: spec.projectId,
    creator_id: spec.creatorId,
    name: spec.name,
    secret_type: spec.secretType,
    algorithm: spec.algorithm,
    bit_length: spec.bitLength,
    mode: spec.mode,
    content_type: payload?.contentType ?? null,
    ...encrypted,
    expires_at_us: spec.expiresUs,
    created_at_us: now,
    updated_at_us: now,
  };
}

export async function insertRow(core: SecretCore, tx: Tx, row: SecretRow): Promise<void> {
  await reserveSecretQuota(core, tx, row.project_id, 'secrets', row.id);
  await tx.insertInto('secret').values(row).execute();
}

/** Returns false if the secret has a payload already, because payloads are immutable. */
export async function storePayload(
  core: SecretCore,
  secretId: string,
  payload: Payload,
): Promise<boolean> {
  const encrypted = await core.cipher.seal(secretId, payload.bytes);
  const { numUpdatedRows } = await core.db
    .updateTable('secret')
    .set({ ...encrypted, content_type: payload.contentType, updated_at_us: core.nowUs() })
    .where('id', '=', secretId)
    .where('payload', 'is', null)
    .executeTakeFirst();
  return numUpdatedRows === 1n;
}

/** Also deletes its ACL, metadata and consumers. Call `tryUpdateCopy` after the commit. */
export async function deleteSecret(core: SecretCore, tx: Tx, row: SecretRow): Promise<void> {
  await deleteAclAndConsumers(core, tx, row.id);
  await tx.deleteFrom('secret').where('id', '=', row.id).execute();
  await core.quotas.release(tx, row.id);
  await markCopyStale(core, tx, row.id);
}

export async function deleteAclAndConsumers(
  core: SecretCore,
  tx: Tx,
  ownerId: string,
): Promise<void> {
  await tx.deleteFrom('secret_acl').where('owner_id', '=', ownerId).execute();
  const consumers = await tx
    .deleteFrom('secret_consumer')
    .where('owner_id', '=', ownerId)
    .returning('id')
    .execute();
  for (const { id } of consumers) await core.quotas.release(tx, id);
}
