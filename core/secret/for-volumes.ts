/** The keys of encrypted volumes: project secrets that are deleted with their last consumer. */

import { Failure, isFailure } from '#common';
import type { KeyHolder, KeyOwner, VolumeKeySpec, VolumeKeys } from '#core/api';
import { deleteRows, tablesOf, updateRows } from '#core/state';
import type { SecretCore, Tx } from './core.ts';
import {
  copyKey,
  findLostKey,
  keyBits,
  markCopyStale,
  openKey,
  tryUpdateCopy,
} from './key-copies.ts';
import { holderService, keyMode } from './needed-keys.ts';
import { registerConsumer } from './resources/consumers.ts';
import { consumersOf, findSecret } from './rows.ts';
import { deleteSecret, insertSecret } from './store.ts';
import type { ConsumerRow, SecretTables } from './tables.ts';

export interface KeysForVolumes extends VolumeKeys {
  /** Recreates a missing secret from the storage's copy. False if neither has the key. */
  recover(spec: VolumeKeySpec): Promise<boolean>;
  hasCopy(id: string): Promise<boolean>;
  /** Whether only the storage has the key. */
  isLost(id: string): Promise<boolean>;
  /** Destroys the copy of a key that the database does not have. */
  destroyLost(id: string): Promise<void>;
  /** Falls back to the storage's copy if a restored database lacks the key. */
  find(id: string): Promise<Buffer | undefined>;
}

export function keysForVolumes(core: SecretCore): KeysForVolumes {
  return {
    ensure: (spec) => ensureKey(core, spec),
    find: async (id) => {
      const row = await findSecret(core, core.db, id);
      return row === undefined ? (await findLostKey(core, id))?.key : await openKey(core, row);
    },
    recover: async (spec) => {
      if ((await findSecret(core, core.db, spec.id)) !== undefined) return true;
      const lost = await findLostKey(core, spec.id);
      if (lost !== undefined) await insertKey(core, spec, lost.key);
      return lost !== undefined;
    },
    hasCopy: async (id) => (await core.keyCopies.find(id)) !== undefined,
    isLost: async (id) => (await findLostKey(core, id)) !== undefined,
    destroyLost: async (id) => {
      if ((await findLostKey(core, id)) !== undefined) await core.keyCopies.delete(id);
    },
    hold: async (id, holder) => {
      const row = await findSecret(core, core.db, id);
      if (row === undefined) return;
      await registerConsumer(core, { id, projectId: row.project_id }, fieldsOf(holder));
      // A backup's record can name a secret that a user has stored.
      if (row.expires_at_us !== null)
        await updateRows(core.db, 'secret', { id }, { expires_at_us: null });
      await copyKey(core, row);
    },
    release: async (id, holder) => {
      await releaseKey(core, id, holder);
      await tryUpdateCopy(core, id);
    },
    owned: async (id, projectId) => (await findSecret(core, core.db, id))?.project_id === projectId,
    heldByOthers: async (id, holder) =>
      (await consumersOf(core.db, id)).some(
        (one) => one.kind !== 'operator-backups' && !isOf(one, holder),
      ),
    move: (transaction, id, to) => moveKey(core, tablesOf<SecretTables>(transaction), id, to),
  };
}

const isOf = (row: ConsumerRow, { kind, id }: KeyHolder) =>
  row.name === holderService && row.kind === kind && row.target === id;

const fieldsOf = ({ kind, id }: KeyHolder) => ({ name: holderService, kind, target: id });

async function ensureKey(core: SecretCore, spec: VolumeKeySpec): Promise<void> {
  const present = await findSecret(core, core.db, spec.id);
  if (present?.project_id === spec.projectId) return;
  // An operation that runs again after a restore must get the key that its first run used.
  const lost = await findLostKey(core, spec.id);
  if (present !== undefined || (lost !== undefined && lost.projectId !== spec.projectId))
    throw new Failure(
      'denied',
      'key-of-others',
      "The encryption key belongs to another project. Use a key of the volume's project",
      {
        facts: { id: spec.id },
      },
    );
  await insertKey(core, spec, lost?.key ?? core.random.bytes(keyBits / 8));
}

async function insertKey(core: SecretCore, spec: VolumeKeySpec, bytes: Buffer): Promise<void> {
  try {
    await insertSecret(core, {
      id: spec.id,
      projectId: spec.projectId,
      creatorId: spec.userId,
      name: spec.name,
      secretType: 'symmetric',
      algorithm: 'aes',
      bitLength: keyBits,
      mode: keyMode,
      expiresUs: null,
      payload: { bytes, contentType: 'application/octet-stream' },
    });
  } catch (error) {
    // A concurrent attempt of the same step may have created the key.
    if (!isFailure(error, 'conflict') || (await findSecret(core, core.db, spec.id)) === undefined)
      throw error;
  }
}

/** A clone can inherit the key without becoming a consumer, so the storage is asked too. */
async function releaseKey(core: SecretCore, id: string, holder: KeyHolder): Promise<void> {
  if (await dropConsumer(core, id, { holder })) return;
  await dropConsumer(core, id, { holder, isUsed: (await core.keyUsers(id)).length > 0 });
}

/** False if the holder is the last consumer, which needs `isUsed`. */
function dropConsumer(
  core: SecretCore,
  id: string,
  { holder, isUsed }: { readonly holder: KeyHolder; readonly isUsed?: boolean },
): Promise<boolean> {
  return core.change(async (tx) => {
    const row = await findSecret(core, tx, id);
    if (row === undefined) return true;
    const consumers = await consumersOf(tx, id);
    const own = consumers.find((one) => isOf(one, holder));
    if (own === undefined) return true;
    if (consumers.length === 1 && isUsed !== true) {
      if (isUsed === undefined) return false;
      await deleteSecret(core, tx, row);
      return true;
    }
    await deleteRows(tx, 'secret_consumer', { id: own.id });
    await core.quotas.release(tx, own.id);
    return true;
  });
}

async function moveKey(core: SecretCore, tx: Tx, id: string, to: KeyOwner): Promise<void> {
  const { projectId, userId } = to;
  const row = await findSecret(core, tx, id);
  if (row === undefined || row.project_id === projectId) return;
  await core.quotas.release(tx, id);
  await core.quotas.reserve(tx, { scope: projectId, holder: id }, { 'secret.secrets': 1 });
  await markCopyStale(core, tx, id);
  await deleteRows(tx, 'secret_acl', { owner_id: id });
  await updateRows(tx, 'secret', { id }, { project_id: projectId, creator_id: userId });
  for (const consumer of await consumersOf(tx, id)) {
    const holder = consumer.id;
    await core.quotas.release(tx, holder);
    await core.quotas.reserve(tx, { scope: projectId, holder }, { 'secret.consumers': 1 });
  }
  await updateRows(tx, 'secret_consumer', { owner_id: id }, { project_id: projectId });
}
