/**
 * Encrypts secrets at rest with AES-256-GCM, as `v1.` + base64url(nonce ‖ tag ‖ ciphertext). The
 * key is stored outside the database, so that a copy of the database reveals no secret.
 */
import { dirname } from 'node:path';
import {
  type Disk,
  decryptGcm,
  encryptGcm,
  Failure,
  gcmNonceBytes,
  type Random,
  readWhole,
  replaceWhole,
} from '#common';

const keyBytes = 32;
const prefix = 'v1.';

/** Creates the key at the first start. A file of the wrong length is rejected, never replaced. */
export async function ensureEncryptionKey(
  disk: Disk,
  path: string,
  random: Random,
): Promise<Buffer> {
  if (await disk.exists(path)) {
    // The process that wrote the file may have been killed before syncing the directory.
    await disk.syncDirectory(dirname(path));
    return readEncryptionKey(disk, path);
  }
  const key = random.bytes(keyBytes);
  await disk.makeDirectory(dirname(path));
  await replaceWhole(disk, path, key);
  return key;
}

export async function readEncryptionKey(disk: Disk, path: string): Promise<Buffer> {
  const key = await readWhole(disk, path, 1024);
  if (key.length === keyBytes) return key;
  throw new Failure(
    'corrupt',
    'sealing-key-damaged',
    'The encryption key file sealing.key is damaged. Restore it from a backup',
    {
      facts: { path, bytes: key.length, expected: keyBytes },
    },
  );
}

export class AtRestCipher {
  private readonly key: Uint8Array;
  private readonly random: Random;

  constructor(key: Uint8Array, random: Random) {
    if (key.length !== keyBytes)
      throw new Failure(
        'invalid',
        'sealing-key-invalid',
        'The encryption key for stored secrets must be 32 bytes long. Restore sealing.key from a backup',
      );
    this.key = key;
    this.random = random;
  }

  /** `purpose` identifies the row, so a value that is moved to another row does not decrypt. */
  seal(purpose: string, secret: string): string {
    const nonce = this.random.bytes(gcmNonceBytes);
    return prefix + encryptGcm(this.key, secret, { nonce, aad: purpose }).toString('base64url');
  }

  open(purpose: string, encrypted: string): string {
    const whole = Buffer.from(encrypted.slice(prefix.length), 'base64url');
    const secret = encrypted.startsWith(prefix) ? decryptGcm(this.key, whole, purpose) : undefined;
    if (secret === undefined) throw damaged(purpose);
    return secret.toString();
  }
}

function damaged(purpose: string): Failure {
  return new Failure(
    'corrupt',
    'sealed-secret-damaged',
    'A stored secret cannot be decrypted: it is damaged, or sealing.key does not match the database. Restore both from the same backup',
    { facts: { purpose } },
  );
}
