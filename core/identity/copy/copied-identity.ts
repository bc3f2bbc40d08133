/** The identity copy in memory, and the authorization rules over it. */

import type { KeyObject } from 'node:crypto';
import type { Clock } from '#common';
import type { Parent } from '#common/credentials';
import type { AtRestCipher } from '../at-rest-cipher.ts';
import { type Fact, type FactEntry, type FactKind, type Facts, findFact } from '../facts/facts.ts';
import { type Context, type Resolver, resolveContext } from '../rules/context.ts';
import { queryOfParent } from '../rules/parents.ts';
import {
  findS3Access,
  type KeyPair,
  keyPairOf,
  keyTypes,
  type S3Access,
} from '../rules/s3-keys.ts';
import { keyIdOf, publicKeyOf, verifyToken } from '../tokens/claims.ts';
import { Revocations } from '../tokens/revocations.ts';
import { SignedTokens } from '../tokens/signed-tokens.ts';

export interface CopiedIdentityParts {
  readonly sealer: AtRestCipher;
  readonly clock: Clock;
  readonly verifiedMax: number;
}

/** Only the signature check waits, and it runs first, so `apply` never splits a lookup. */
export class CopiedIdentity implements Facts {
  readonly tokens: SignedTokens;
  private readonly sealer: AtRestCipher;
  private readonly clock: Clock;
  private readonly contexts: Resolver;
  private readonly rows = new Map<FactKind, Map<string, readonly object[]>>();
  /** The IDs by name. Built when needed, and dropped when a row of that kind changes. */
  private readonly named = new Map<FactKind, Map<string, readonly { readonly id: string }[]>>();
  private readonly revocations = new Revocations();
  private readonly publicKeys = new WeakMap<object, KeyObject>();

  constructor({ sealer, clock, verifiedMax }: CopiedIdentityParts) {
    this.sealer = sealer;
    this.clock = clock;
    this.contexts = { resolve: (query) => resolveContext(this, query, clock.latestUs()) };
    this.tokens = new SignedTokens({
      clock,
      verifiedMax,
      contexts: this.contexts,
      revocations: this.revocations,
      verify: (token) => verifyToken(token, (kid) => this.publicKey(kid)),
      hasKey: (kid) => this.hasKey(kid),
    });
  }

  apply(entries: readonly FactEntry[]): void {
    for (const [kind, key, rows] of entries) {
      // Revocations are deleted only after their tokens expire, so revocations stay in memory until
      // a reload.
      if (kind === 'revocation') {
        for (const row of rows) this.revocations.remember(row as Fact<'revocation'>);
        continue;
      }
      this.named.delete(kind);
      const byKey = this.rows.getOrInsertComputed(kind, () => new Map());
      if (rows.length === 0) byKey.delete(key);
      else byKey.set(key, rows);
    }
  }

  async find<Kind extends FactKind>(kind: Kind, keys: readonly string[]): Promise<Fact<Kind>[]> {
    const byKey = this.rows.get(kind);
    return [...new Set(keys)].flatMap((key) => byKey?.get(key) ?? []) as Fact<Kind>[];
  }

  s3Access(accessKey: string): Promise<S3Access | undefined> {
    const { sealer, clock } = this;
    return findS3Access({ facts: this, sealer, clock }, this.contexts, accessKey);
  }

  /** The keys of these projects that work now. */
  async s3KeysOf(projectIds: readonly string[]): Promise<(S3Access & KeyPair)[]> {
    const rows = [...(this.rows.get('credential')?.values() ?? [])].flat() as Fact<'credential'>[];
    const keys = [];
    for (const row of rows) {
      if (!keyTypes.includes(row.type) || !projectIds.includes(row.project_id ?? '')) continue;
      const { accessKey = '' } = keyPairOf({ sealer: this.sealer }, row) ?? {};
      const access = await this.s3Access(accessKey);
      if (access !== undefined) keys.push({ ...access, accessKey });
    }
    return keys;
  }

  findHolder(parent: Parent): Promise<Context | undefined> {
    return this.contexts.resolve(queryOfParent(parent));
  }

  /** Finds the user by the present name, or by the name before a join of regions. */
  async findUserIn(projectId: string, name: string): Promise<Context | undefined> {
    for (const { id } of await this.findNamed('user', name)) {
      const context = await this.findHolder({ userId: id, projectId });
      if (context !== undefined && [context.user.name, context.formerUserName].includes(name))
        return context;
    }
    return undefined;
  }

  /** Searches all domains by the present name, or by the name before a join of regions. */
  async findNamed(kind: 'user' | 'project' | 'role', name: string) {
    const all = () => [...(this.rows.get(kind)?.values() ?? [])].flat() as Fact<typeof kind>[];
    const named = this.named.getOrInsertComputed(kind, () => Map.groupBy(all(), (row) => row.name));
    const former = (await this.find('former_name', [name])).filter((row) => row.kind === kind);
    const ids = [...(named.get(name) ?? []), ...former].map(({ id }) => id);
    const rows = await this.find(kind, ids);
    return rows.map(({ id, domain_id }) => ({ id, domainId: domain_id ?? '' }));
  }

  projectIds(): string[] {
    return [...(this.rows.get('project')?.keys() ?? [])];
  }

  hasUnknownKey(token: string): boolean {
    const kid = keyIdOf(token);
    return kid !== undefined && !this.hasKey(kid);
  }

  private hasKey(kid: string): boolean {
    return this.rows.get('token_key')?.has(kid) === true;
  }

  private async publicKey(kid: string): Promise<KeyObject | undefined> {
    const row = await findFact(this, 'token_key', kid);
    if (row === undefined) return undefined;
    return this.publicKeys.getOrInsertComputed(row, () => publicKeyOf(JSON.parse(row.public_key)));
  }
}
