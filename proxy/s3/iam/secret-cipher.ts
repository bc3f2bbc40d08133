/** AES-256-GCM for session tokens and secret keys, with one derived key per purpose. */
import { hkdfSync } from 'node:crypto';
import { decryptGcm, encryptGcm, gcmNonceBytes, type Random } from '#common';

export class SecretCipher {
  private readonly key: Buffer;
  private readonly random: Random;

  constructor(secret: Buffer, purpose: string, random: Random) {
    this.key = Buffer.from(hkdfSync('sha256', secret, '', `pileus ${purpose}`, 32));
    this.random = random;
  }

  encrypt(text: string): string {
    const nonce = this.random.bytes(gcmNonceBytes);
    return encryptGcm(this.key, text, { nonce }).toString('base64');
  }

  /** Undefined if the text was not encrypted with this key. */
  decrypt(encrypted: string): string | undefined {
    return decryptGcm(this.key, Buffer.from(encrypted, 'base64'))?.toString();
  }
}
