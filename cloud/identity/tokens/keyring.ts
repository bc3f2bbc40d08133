/**
 * Token signing keys: one signs, and all verify. A key is stored before its first use, and a
 * process reloads the keys when it sees an unknown one, so rotation ends no session.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import type { Kysely, Transaction } from 'kysely';
import { type Clock, Failure, isInFuture, type Random } from '#common';
import type { AtRestCipher } from '../at-rest-cipher.ts';
import type { IdentityTables, TokenKeyRow } from '../tables.ts';
import { encodeToken, publicKeyOf, type TokenClaims, verifyToken } from './claims.ts';

export interface KeyringOptions {
  readonly db: Kysely<IdentityTables>;
  readonly sealer: AtRestCipher;
  readonly clock: Clock;
  readonly random: Random;
  readonly keyLifetimeS: number;
  readonly tokenLifetimeS: number;
}

interface SigningKey {
  readonly kid: string;
  readonly privateKey: KeyObject;
  readonly createdAtUs: number;
}

// Limits the queries that forged key IDs can cause. Rotation also raises the epoch, so a new key
// still reaches every process within `followMs`.
const reloadsPerSecondMax = 10;

export class Keyring {
  private readonly options: KeyringOptions;
  private verifying = new Map<string, KeyObject>();
  private signing: SigningKey | undefined;
  private reloads = 0;
  private lastStarted = 0;
  private lastLoaded = 0;
  private reloadsSinceMs = Number.NEGATIVE_INFINITY;

  constructor(options: KeyringOptions) {
    this.options = options;
  }

  isOld(): boolean {
    const { clock, keyLifetimeS } = this.options;
    if (this.signing === undefined || isInFuture(clock, this.signing.createdAtUs)) return true;
    return clock.earliestUs() - this.signing.createdAtUs > keyLifetimeS * 1e6;
  }

  /** Call inside a change. The key signs after `reload`; old keys verify until tokens expire. */
  async rotate(transaction: Transaction<IdentityTables>): Promise<void> {
    const { clock, random, sealer } = this.options;
    const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const kid = random.bytes(9).toString('base64url');
    const nowUs = clock.latestUs();
    const row: TokenKeyRow = {
      kid,
      public_key: JSON.stringify(pair.publicKey.export({ format: 'jwk' })),
      sealed_private_key: sealer.seal(
        purposeOf(kid),
        JSON.stringify(pair.privateKey.export({ format: 'jwk' })),
      ),
      created_at_us: nowUs,
      retired_at_us: null,
    };
    const expired = clock.earliestUs() - this.options.tokenLifetimeS * 1e6;
    await transaction
      .deleteFrom('identity_token_key')
      .where('retired_at_us', '<', expired)
      .execute();
    await transaction
      .updateTable('identity_token_key')
      .set({ retired_at_us: nowUs })
      .where('retired_at_us', 'is', null)
      .execute();
    await transaction.insertInto('identity_token_key').values(row).execute();
  }

  /** Call inside a change. Deletes all keys, so that no existing token is valid. */
  async replace(transaction: Transaction<IdentityTables>): Promise<void> {
    await transaction.deleteFrom('identity_token_key').execute();
    await this.rotate(transaction);
  }

  has(kid: string): boolean {
    return this.verifying.has(kid);
  }

  async sign(claims: TokenClaims): Promise<string> {
    if (this.signing === undefined)
      throw new Failure(
        'closed',
        'no-signing-key',
        'The token signing keys are not loaded yet. Retry after startup',
      );
    return encodeToken(claims, this.signing.kid, this.signing.privateKey);
  }

  /** Checks the signature, but not the expiry. */
  async verify(token: string): Promise<TokenClaims | undefined> {
    return verifyToken(token, async (kid) => {
      if (!this.verifying.has(kid) && this.mayReload()) await this.reload();
      return this.verifying.get(kid);
    });
  }

  private mayReload(): boolean {
    const nowMs = this.options.clock.monotonicMs();
    if (nowMs - this.reloadsSinceMs >= 1000) {
      this.reloadsSinceMs = nowMs;
      this.reloads = 0;
    }
    this.reloads++;
    return this.reloads <= reloadsPerSecondMax;
  }

  async reload(): Promise<void> {
    const turn = ++this.lastStarted;
    const rows = await this.options.db
      .selectFrom('identity_token_key')
      .selectAll()
      .orderBy('created_at_us', 'desc')
      .execute();
    // A slow query must not bring back keys that were deleted meanwhile.
    if (turn < this.lastLoaded) return;
    this.lastLoaded = turn;
    this.verifying = new Map(rows.map((row) => [row.kid, publicKeyOf(jwkOf(row.public_key))]));
    const current = rows.find((row) => row.retired_at_us === null);
    if (current === undefined || current.kid === this.signing?.kid) return;
    const opened = this.options.sealer.open(purposeOf(current.kid), current.sealed_private_key);
    this.signing = {
      kid: current.kid,
      privateKey: createPrivateKey({ key: jwkOf(opened), format: 'jwk' }),
      createdAtUs: current.created_at_us,
    };
  }
}

export const purposeOf = (kid: string) => `token-key ${kid}`;

function jwkOf(text: string): Record<string, unknown> {
  const value: unknown = JSON.parse(text);
  if (typeof value === 'object' && value !== null) return { ...value };
  throw new Failure(
    'corrupt',
    'token-key-damaged',
    'A stored token signing key is damaged. Restore the database from a backup',
  );
}
