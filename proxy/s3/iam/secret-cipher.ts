/** Seals the text of session tokens and secret keys. */
import type { Random } from '#common';
import { type MasterSecret, Sealer, type SealPurpose } from '#common/crypto/master-keys';

export class SecretCipher {
  private readonly sealer: Sealer;

  constructor(secret: MasterSecret, purpose: SealPurpose, random: Random) {
    this.sealer = new Sealer(secret, purpose, random);
  }

  encrypt(text: string): string {
    return this.sealer.seal(text).toString('base64');
  }

  /** Undefined if the text was not encrypted with this key. */
  decrypt(encrypted: string): string | undefined {
    return this.sealer.open(Buffer.from(encrypted, 'base64'))?.toString();
  }
}
