/**
 * The key store of encrypted volumes. A volume's key is a secret of its project in the key manager,
 * or a file in `secrets/` that an operator named. Both kinds have an encrypted copy in the storage.
 * A data key is encrypted with AES-256-GCM, and stored in base64 as nonce (12 bytes), tag (16) and
 * ciphertext.
 */
import type { KeyStore } from '#block-gateway';
import { decryptGcm, encryptGcm, Failure, gcmNonceBytes, type Random, randomHex } from '#common';
import type { Differences } from '#core/operations';
import type { StoredKeys } from '#core/secret/stored-keys';
import { type DataFolder, ensureSecret } from './data-folder.ts';

const keyBytes = 32;
const idPattern = /^[0-9a-zA-Z_-]{1,64}$/;

/** The key manager's keys. An unknown key gives undefined. */
export interface SecretKeys {
  find(keyId: string): Promise<Buffer | undefined>;
}

export interface KeySources {
  readonly secrets: SecretKeys;
  /** The copies of key files. */
  readonly copies: StoredKeys;
  /** A new key file takes seconds to reach the other members, so they use its copy meanwhile. */
  readonly isMember?: () => boolean;
}

export interface FileKeys extends KeyStore {
  /** Creates the key file unless it exists. Used for volumes that an operator creates. */
  ensure(keyId: string): Promise<void>;
  get(keyId: string): Promise<Buffer>;
  hasFile(keyId: string): boolean;
  /** Copies the key files that the storage does not have yet. */
  copyFiles(): Promise<void>;
  /** Keys that the storage has and the folder lacks. */
  compare(): Differences;
}

const filePrefix = 'volume-key-';

export function volumeKeys(
  folder: DataFolder,
  random: Random,
  { secrets, copies, isMember }: KeySources,
): FileKeys {
  const nameOf = (keyId: string) => `${filePrefix}${keyId}`;
  const hasFile = (keyId: string) => folder.files.existsSync(folder.path('secrets', nameOf(keyId)));
  const ensure = async (keyId: string): Promise<void> => {
    if (!idPattern.test(keyId))
      throw new Failure(
        'invalid',
        'bad-key-id',
        'Invalid volume key ID. Use only letters, digits, - and _',
      );
    const copy = await copies.find(keyId);
    const make = () => copy?.key.toString('hex') ?? randomHex(random, keyBytes);
    const key = Buffer.from(ensureSecret(folder, nameOf(keyId), make), 'hex');
    if (copy === undefined) await copies.put(keyId, { key, projectId: '' });
  };
  const keyOf = async (keyId: string): Promise<Buffer> => {
    if (idPattern.test(keyId)) {
      if (hasFile(keyId))
        return Buffer.from(
          ensureSecret(folder, nameOf(keyId), () => ''),
          'hex',
        );
      const copy = isMember?.() === true ? await copies.find(keyId) : undefined;
      const secret = copy?.key ?? (await secrets.find(keyId));
      if (secret !== undefined) return secret;
    }
    throw new Failure(
      'missing',
      'key-missing',
      'The volume key is not in the key store. Check the key ID, or restore a backup that contains it',
      {
        facts: { keyId },
      },
    );
  };
  return {
    ensure,
    get: keyOf,
    hasFile,
    async copyFiles() {
      for (const name of folder.files.readdirSync(folder.path('secrets'))) {
        const keyId = name.slice(filePrefix.length);
        if (name.startsWith(filePrefix) && idPattern.test(keyId)) await ensure(keyId);
      }
    },
    async *compare() {
      for await (const id of copies.ids()) {
        if (hasFile(id)) continue;
        yield {
          resource: 'key',
          id,
          kind: 'unknown',
          detail: `is in the storage but secrets/${nameOf(id)} does not exist`,
          repair: () => ensure(id).then(() => 'restored the key file'),
          delete: () => copies.delete(id).then(() => 'destroyed'),
        };
      }
    },
    async wrap(keyId, dataKey) {
      const nonce = random.bytes(gcmNonceBytes);
      return encryptGcm(await keyOf(keyId), dataKey, { nonce }).toString('base64');
    },
    async unwrap(keyId, wrapped) {
      const dataKey = decryptGcm(await keyOf(keyId), Buffer.from(wrapped, 'base64'));
      if (dataKey !== undefined) return dataKey;
      const facts = { keyId };
      throw new Failure(
        'denied',
        'wrong-key',
        'The key does not decrypt this volume. Restore the key that the volume was encrypted with',
        { facts },
      );
    },
  };
}
