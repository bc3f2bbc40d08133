/**
 * Token signing keys: one key signs, and all keys verify. A key is stored before its first use, and
 * a process reloads the keys when it sees an unknown key, so rotation ends no session.
 *
 * Joined regions share one key, but each prefers a region key. Its private part is encrypted a
 * second time, so that the other regions store it and cannot use it.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import type { Kysely, Transaction } from 'kysely';
import { type Clock, Failure, isFailure, isInFuture, type Random } from '#common';
import { updateRows } from '#core/state';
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

/** Members of a stored public JWK, beside the key itself. */
export interface KeyLabels {
  /** The ID of the only region that has ever had the private key. */
  readonly region?: string;
  /**
   * Only on a shared key: the IDs of the regions that had been removed when the key was created.
   */
  readonly removed?: readonly string[];
}

interface SigningKey {
  readonly kid: string;
  readonly privateKey: KeyObject;
  readonly createdAtUs: number;
  readonly region: string | undefined;
}

/**
 * The retirement time of a region key in use. Release 0.3 would sign with a key that has no
 * retirement time.
 */
const inUseUs = Number.MAX_SAFE_INTEGER;
/** Twice as many removals as the directory of regions keeps. */
const removedMax = 64;

// Limits the queries that forged key IDs can cause. Rotation also raises the epoch, so a new key
// still reaches every process within `followMs`.
const reloadsPerSecondMax = 10;

export class Keyring {
  private readonly options: KeyringOptions;
  private verifying = new Map<string, KeyObject>();
  private shared: SigningKey | undefined;
  private own: SigningKey | undefined;
  private reloads = 0;
  private lastStarted = 0;
  private lastLoaded = 0;
  private reloadsSinceMs = Number.NEGATIVE_INFINITY;

  constructor(options: KeyringOptions) {
    this.options = options;
  }

  /** Whether the shared key is missing or due for rotation. */
  isOld(): boolean {
    return this.isDue(this.shared);
  }

  /** The region key of the region with this ID; undefined if it has none. */
  regionKey(region: string): { readonly isOld: boolean } | undefined {
    return this.own?.region === region ? { isOld: this.isDue(this.own) } : undefined;
  }

  /** Call inside a change. The key signs after `reload`; old keys verify until tokens expire. */
  async rotate(transaction: Transaction<IdentityTables>, removedIds?: string[]): Promise<string> {
    const { clock, tokenLifetimeS } = this.options;
    const keys = await transaction.selectFrom('identity_token_key').select('public_key').execute();
    const lists = [...keys.map((key) => labelsOf(key).removed), removedIds];
    const known = lists.filter((ids) => ids !== undefined);
    const removed = [...new Set(known.flat().reverse())].reverse().slice(-removedMax);
    const row = this.generate(known.length === 0 ? {} : { removed });
    await transaction
      .deleteFrom('identity_token_key')
      .where('retired_at_us', '<', clock.earliestUs() - tokenLifetimeS * 1e6)
      .execute();
    await transaction
      .updateTable('identity_token_key')
      .set({ retired_at_us: row.created_at_us })
      .where('retired_at_us', 'is', null)
      .execute();
    await transaction.insertInto('identity_token_key').values(row).execute();
    return row.kid;
  }

  /** Like `rotate`, for the key of the local region, which has this ID. */
  async rotateRegionKey(transaction: Transaction<IdentityTables>, region: string): Promise<void> {
    const row = this.generate({ region });
    const keys = await transaction.selectFrom('identity_token_key').selectAll().execute();
    for (const key of keys)
      if (key.retired_at_us === inUseUs && labelsOf(key).region === region)
        await updateRows(
          transaction,
          'identity_token_key',
          { kid: key.kid },
          { retired_at_us: row.created_at_us },
        );
    await transaction.insertInto('identity_token_key').values(row).execute();
  }

  /** Call inside a change. Deletes all keys, so that no existing token is valid. */
  async replace(transaction: Transaction<IdentityTables>): Promise<void> {
    const kid = await this.rotate(transaction);
    await transaction.deleteFrom('identity_token_key').where('kid', '<>', kid).execute();
  }

  has(kid: string): boolean {
    return this.verifying.has(kid);
  }

  async sign(claims: TokenClaims): Promise<string> {
    const signing = this.own ?? this.shared;
    if (signing === undefined)
      throw new Failure(
        'closed',
        'no-signing-key',
        'The token signing keys are not loaded yet. Retry after startup',
      );
    return encodeToken(claims, signing.kid, signing.privateKey);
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
    const load = ++this.lastStarted;
    const rows = await this.options.db
      .selectFrom('identity_token_key')
      .selectAll()
      .orderBy('created_at_us', 'desc')
      .execute();
    // A slow query must not bring back keys that were deleted meanwhile.
    if (load < this.lastLoaded) return;
    this.lastLoaded = load;
    this.verifying = new Map(rows.map((row) => [row.kid, publicKeyOf(jwkOf(row.public_key))]));
    const shared = rows.find((row) => row.retired_at_us === null);
    if (shared?.kid !== this.shared?.kid) this.shared = shared && this.open(shared);
    const own = rows.find((row) => row.retired_at_us === inUseUs && this.isOwn(row));
    if (own?.kid !== this.own?.kid) this.own = own && this.open(own);
  }

  private isDue(key: SigningKey | undefined): boolean {
    const { clock, keyLifetimeS } = this.options;
    if (key === undefined || isInFuture(clock, key.createdAtUs)) return true;
    return clock.earliestUs() - key.createdAtUs > keyLifetimeS * 1e6;
  }

  private generate(labels: KeyLabels): TokenKeyRow {
    const { clock, random, sealer } = this.options;
    const pair = random.keyPair?.() ?? generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const kid = random.bytes(9).toString('base64url');
    const secret = JSON.stringify(pair.privateKey.export({ format: 'jwk' }));
    const sealed = sealer.seal(purposeOf(kid), secret);
    const isShared = labels.region === undefined;
    return {
      kid,
      public_key: JSON.stringify({ ...pair.publicKey.export({ format: 'jwk' }), ...labels }),
      sealed_private_key: isShared ? sealed : sealer.seal(purposeOf(kid), sealed),
      created_at_us: clock.latestUs(),
      retired_at_us: isShared ? null : inUseUs,
    };
  }

  private open(row: TokenKeyRow): SigningKey {
    const { kid, created_at_us: createdAtUs } = row;
    const privateKey = createPrivateKey({ key: jwkOf(this.decrypt(row)), format: 'jwk' });
    return { kid, privateKey, createdAtUs, region: labelsOf(row).region };
  }

  private decrypt({ kid, sealed_private_key, retired_at_us }: TokenKeyRow): string {
    const open = (sealed: string) => this.options.sealer.open(purposeOf(kid), sealed);
    return retired_at_us === null ? open(sealed_private_key) : open(open(sealed_private_key));
  }

  private isOwn(row: TokenKeyRow): boolean {
    try {
      return row.kid === this.own?.kid || this.decrypt(row) !== '';
    } catch (error) {
      // Another region's sealing key has encrypted the private key.
      if (isFailure(error, 'corrupt')) return false;
      throw error;
    }
  }
}

export const labelsOf = (key: Pick<TokenKeyRow, 'public_key'>): KeyLabels => jwkOf(key.public_key);

/** The public JWK of a key that only this region has had. */
export function withRegionLabel(publicKey: string, region: string): string {
  const { removed: _, ...jwk } = jwkOf(publicKey);
  return JSON.stringify({ ...jwk, region });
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
