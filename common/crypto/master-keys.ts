/** Seals stored secrets under the master key, which can be replaced (membership/keys/DESIGN.md). */
import { hkdfSync } from 'node:crypto';
import type { Random } from '../random.ts';
import { decryptGcm, encryptGcm, gcmNonceBytes } from './aes-gcm.ts';

/** The present master key, and then all former keys. */
export type KeyChain = readonly [Buffer, ...Buffer[]];

export interface MasterKeys {
  /** Unless `fresh`, the chain may be a second old. A key is always the same object. */
  chain(age?: 'fresh'): KeyChain;
}

/** A plain key is one that is never replaced. */
export type MasterSecret = Buffer | MasterKeys;

export const chainOf = (secret: MasterSecret, age?: 'fresh'): KeyChain =>
  'chain' in secret ? secret.chain(age) : [secret];

/**
 * `server/data-plane/keys/sealed-rows.ts` must say where the secrets of each purpose are stored.
 */
export type SealPurpose =
  | 'object keys'
  | 'volume keys'
  | 'region key'
  | 'database log'
  | 'backup records'
  | 'access keys'
  | 'shared IAM'
  | 'notification targets'
  | 'session tokens';

/** AES-256-GCM, with one derived key for each purpose. */
export class Sealer {
  private readonly secret: MasterSecret;
  private readonly purpose: SealPurpose;
  private readonly random: Random;
  private readonly derived = new WeakMap<Buffer, Buffer>();

  constructor(secret: MasterSecret, purpose: SealPurpose, random: Random) {
    this.secret = secret;
    this.purpose = purpose;
    this.random = random;
  }

  seal(plaintext: Buffer | string, aad = ''): Buffer {
    const key = this.derive(chainOf(this.secret, 'fresh')[0]);
    return encryptGcm(key, plaintext, { nonce: this.random.bytes(gcmNonceBytes), aad });
  }

  /** Undefined if no master key opens the message. */
  open(message: Buffer, aad = ''): Buffer | undefined {
    return (
      this.openWith(chainOf(this.secret), message, aad) ??
      this.openWith(chainOf(this.secret, 'fresh'), message, aad)
    );
  }

  /** The message under the present key. Undefined unless a former key opens it. */
  reseal(message: Buffer, aad = ''): Buffer | undefined {
    const plaintext = this.openWith(chainOf(this.secret).slice(1), message, aad);
    return plaintext && this.seal(plaintext, aad);
  }

  private openWith(keys: readonly Buffer[], message: Buffer, aad: string): Buffer | undefined {
    for (const key of keys) {
      const plaintext = decryptGcm(this.derive(key), message, aad);
      if (plaintext !== undefined) return plaintext;
    }
    return undefined;
  }

  private derive(masterKey: Buffer): Buffer {
    return this.derived.getOrInsertComputed(masterKey, () =>
      Buffer.from(hkdfSync('sha256', masterKey, '', `pileus ${this.purpose}`, 32)),
    );
  }
}
