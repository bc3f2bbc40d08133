/** Checks that a backup's objects exist. The store's owner may delete any of them. */
import { Failure, isFailure } from '#common';
import {
  type BackupManifest,
  decodeBackupManifest,
  manifestName,
  objectName,
} from './backup-format.ts';
import type { BackupChain, BackupStore } from './backup-types.ts';

const checksAtOnce = 16;

/** Reads the chain's manifests only. Fails with `missing`, `corrupt` or `backup-key`. */
export async function checkChain(chain: BackupChain): Promise<void> {
  const { record, store, signal } = chain;
  for (const prefix of [record.prefix, ...record.chain]) {
    const { objects } = await readManifest(chain, prefix);
    for (let first = 1; first <= objects; first += checksAtOnce) {
      if (signal?.aborted === true)
        throw new Failure('closed', 'backup-cancelled', 'The check of the backup was cancelled');
      const length = Math.min(checksAtOnce, objects - first + 1);
      const names = Array.from({ length }, (_, index) => objectName(prefix, first + index));
      await Promise.all(names.map((name) => checkPresent(store, name)));
    }
  }
}

/** Why the backup cannot be a parent, if so. Throws if the backup store is unreachable. */
export async function findChainFault(chain: BackupChain): Promise<Failure | undefined> {
  try {
    const fault = await findDoubtfulBackup(chain);
    if (fault === undefined) await checkChain(chain);
    return fault;
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.kind === 'missing' || error.kind === 'corrupt' || error.code === 'backup-key')
      return error;
    throw error;
  }
}

async function findDoubtfulBackup(chain: BackupChain): Promise<Failure | undefined> {
  const { record } = chain;
  for (const prefix of [record.prefix, ...record.chain]) {
    if ((await readManifest(chain, prefix)).mayBeParent) continue;
    const message =
      'The earlier backup, or one that it builds on, is by release 0.5.0 or earlier and may hold wrong data. Prefer the new backup';
    return new Failure('corrupt', 'backup-manifest', message, { facts: { prefix } });
  }
  return undefined;
}

export async function readManifest(chain: BackupChain, prefix: string): Promise<BackupManifest> {
  const manifest = decodeManifestAt(await readObject(chain.store, manifestName(prefix)), prefix);
  const { keyId } = chain;
  if (keyId !== undefined && keyId !== (manifest.encryption?.keyId ?? null)) {
    const message = 'The backup is encrypted with another key. Use another backup';
    throw new Failure('denied', 'backup-key', message, { facts: { prefix } });
  }
  return manifest;
}

export async function readObject(store: BackupStore, name: string): Promise<Buffer> {
  try {
    return await store.get(name);
  } catch (error) {
    throw isFailure(error, 'missing') ? missingObject(name, error) : error;
  }
}

function decodeManifestAt(source: Buffer, prefix: string): BackupManifest {
  try {
    return decodeBackupManifest(source);
  } catch (error) {
    if (!isFailure(error, 'corrupt')) throw error;
    const message = "The backup's manifest is damaged. Use another backup";
    throw new Failure('corrupt', 'backup-manifest', message, { facts: { prefix }, cause: error });
  }
}

async function checkPresent(store: BackupStore, name: string): Promise<void> {
  if (!(await store.has(name))) throw missingObject(name);
}

function missingObject(object: string, cause?: unknown): Failure {
  const message = 'An object of the backup was deleted from its container; use another backup';
  return new Failure('missing', 'backup-missing', message, { facts: { object }, cause });
}
