/** The key of a backup's data, wrapped by the volume's key, by a passphrase, or by both. */

import { scrypt } from 'node:crypto';
import { decryptGcm, encryptGcm, Failure, gcmNonceBytes, type Random } from '#common';
import { passphraseReadings } from '#common/input/secrets';
import type { KeyStore } from '../../../engine/ciphers.ts';
import { Fields } from '../../../engine/fields.ts';
import { unlessFailing } from '../failures.ts';
import { backupKeyBytes } from './data-object.ts';

/** All fields are absent if the data is not encrypted. */
export interface WrappedKey {
  readonly keyId?: string | undefined;
  readonly byKey?: string | undefined;
  readonly byPassphrase?: string | undefined;
}

export interface BackupKey {
  readonly wrapped: WrappedKey;
  readonly key: Buffer | undefined;
}

export interface Secrets {
  readonly keys: KeyStore;
  /** The volume's key. */
  readonly keyId?: string | undefined;
  readonly passphrase: string | undefined;
}

const saltBytes = 16;
const cost = { N: 2 ** 15, r: 8, p: 3, maxmem: 2 ** 26 };

export async function newBackupKey(secrets: Secrets, random: Random): Promise<BackupKey> {
  const { keys, keyId, passphrase } = secrets;
  if (keyId === undefined && passphrase === undefined) return { wrapped: {}, key: undefined };
  const key = random.bytes(backupKeyBytes);
  const byKey = keyId === undefined ? undefined : await keys.wrap(keyId, key);
  if (passphrase === undefined) return { key, wrapped: { keyId, byKey } };
  const [salt, nonce] = [random.bytes(saltBytes), random.bytes(gcmNonceBytes)];
  const message = encryptGcm(await derive(passphrase, salt), key, { nonce });
  const byPassphrase = Buffer.concat([salt, message]).toString('base64');
  return { key, wrapped: { keyId, byKey, byPassphrase } };
}

/** Whether only a passphrase protects the data. */
export const needsPassphrase = ({ byPassphrase, keyId }: WrappedKey): boolean =>
  byPassphrase !== undefined && keyId === undefined;

/**
 * Fails if only a passphrase protects the earlier backup, and nothing would protect the next
 * backup.
 */
export function checkStaysEncrypted(earlier: WrappedKey, { keyId, passphrase }: Secrets): void {
  if (needsPassphrase(earlier) && keyId === undefined && passphrase === undefined)
    throw passphraseOmitted();
}

export const passphraseOmitted = (): Failure =>
  locked(
    'The earlier backup has a passphrase. Give --passphrase-file, or --full for an unencrypted backup',
  );

/** An earlier backup's key, if exactly these secrets open it. */
export async function findReusableKey(
  wrapped: WrappedKey,
  secrets: Secrets,
): Promise<BackupKey | undefined> {
  const isAlike = (wrapped.byPassphrase === undefined) === (secrets.passphrase === undefined);
  if (!isAlike || wrapped.keyId !== secrets.keyId) return undefined;
  const opening = unwrapKey(wrapped, secrets).then((key) => ({ wrapped, key }));
  return await unlessFailing(opening, 'backup-key');
}

export async function unwrapKey(
  { keyId, byKey = '', byPassphrase }: WrappedKey,
  { keys, passphrase }: Secrets,
): Promise<Buffer | undefined> {
  if (byPassphrase !== undefined && passphrase !== undefined) {
    const stored = Buffer.from(byPassphrase, 'base64');
    for (const reading of passphraseReadings(passphrase)) {
      const outer = await derive(reading, stored.subarray(0, saltBytes));
      const key = decryptGcm(outer, stored.subarray(saltBytes));
      if (key?.length === backupKeyBytes) return key;
    }
    throw locked('The passphrase does not open the backup. Give the one that it was made with');
  }
  if (keyId === undefined && byPassphrase === undefined) return undefined;
  const key =
    keyId === undefined
      ? undefined
      : await unlessFailing(keys.unwrap(keyId, byKey), 'key-missing', 'wrong-key');
  if (key?.length === backupKeyBytes) return key;
  throw locked(
    byPassphrase === undefined
      ? `The backup needs the volume key ${keyId}, which this cloud does not have. Restore the control plane that made the backup`
      : 'The backup is encrypted. Give its passphrase with --passphrase-file',
  );
}

export function decodeWrappedKey(document: Fields): WrappedKey {
  const fields = new Fields(document.object('key') ?? {});
  return {
    keyId: fields.maybeText('keyId'),
    byKey: fields.maybeText('byKey'),
    byPassphrase: fields.maybeText('byPassphrase'),
  };
}

const locked = (message: string) => new Failure('denied', 'backup-key', message);

const derive = (passphrase: string, salt: Buffer): Promise<Buffer> =>
  new Promise((resolve, reject) =>
    scrypt(passphrase.normalize(), salt, 32, cost, (error, key) =>
      error === null ? resolve(key) : reject(error),
    ),
  );
