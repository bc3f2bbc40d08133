/** Signing keys, cached by access key, day and region because deriving one costs four HMACs. */
import { createHmac, hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { upToEntries } from '#common/memory/cache-limit';
import type { CredentialScope, SignatureClaim } from './credential.ts';

interface Remembered {
  readonly secret: string;
  readonly key: SigningKey;
}

const blockBytes = 64;
const digestBytes = 32;
const cachedTextMax = 1024;

/** HMAC-SHA256 (RFC 2104 §2) by two one-shot hashes, at half the cost of an `Hmac` object. */
export class SigningKey {
  private readonly innerPad = Buffer.alloc(blockBytes, 0x36);
  private readonly outer = Buffer.alloc(blockBytes + digestBytes, 0x5c);
  /** The inner pad plus space for the text. It is reused, since most texts have one length. */
  private inner: Buffer = this.innerPad;

  constructor(raw: Buffer) {
    for (let at = 0; at < digestBytes; at++) {
      const byte = raw.readUInt8(at);
      this.innerPad.writeUInt8(byte ^ 0x36, at);
      this.outer.writeUInt8(byte ^ 0x5c, at);
    }
  }

  sign(text: string): string {
    const inner = this.bufferFor(text.length);
    inner.write(text, blockBytes, 'latin1');
    this.outer.write(hash('sha256', inner, 'binary'), blockBytes, 'latin1');
    return hash('sha256', this.outer, 'hex');
  }

  private bufferFor(length: number): Buffer {
    if (this.inner.length === blockBytes + length) return this.inner;
    const inner = Buffer.alloc(blockBytes + length);
    this.innerPad.copy(inner);
    if (length <= cachedTextMax) this.inner = inner;
    return inner;
  }
}

function hmac(key: Buffer, text: string): Buffer {
  return createHmac('sha256', key).update(text, 'latin1').digest();
}

export function deriveSigningKey(
  secret: string,
  scope: Omit<CredentialScope, 'accessKey'>,
): SigningKey {
  const dateKey = hmac(Buffer.from(`AWS4${secret}`, 'utf8'), scope.date);
  const serviceKey = hmac(hmac(dateKey, scope.region), scope.service);
  return new SigningKey(hmac(serviceKey, 'aws4_request'));
}

/** A verified `Authorization` header without its signature, and the key that verified it. */
export interface VerifiedClaim extends Remembered {
  readonly claim: Omit<SignatureClaim, 'signature'>;
}

const beginningMax = 1024;

export class SigningKeys {
  private readonly known: LRUCache<string, Remembered>;
  private readonly proven: LRUCache<string, VerifiedClaim>;

  constructor(keysMax: number) {
    this.known = new LRUCache(upToEntries(keysMax));
    this.proven = new LRUCache(upToEntries(keysMax));
  }

  /** A client's headers differ only in the signature within a day, so parsing is cached. */
  findProven(beginning: string): VerifiedClaim | undefined {
    return this.proven.get(beginning);
  }

  /** Only verified headers are cached, so that an attacker cannot fill the cache. */
  rememberProven(beginning: string, proven: VerifiedClaim): void {
    if (beginning.length <= beginningMax) this.proven.set(beginning, proven);
  }

  /** The secret is compared too, so that a changed secret never hits the cache. */
  get(scope: CredentialScope, secret: string): SigningKey {
    const name = `${scope.accessKey}/${scope.date}/${scope.region}/${scope.service}`;
    const known = this.known.get(name);
    if (known !== undefined && known.secret === secret) return known.key;
    const key = deriveSigningKey(secret, scope);
    this.known.set(name, { secret, key });
    return key;
  }
}
