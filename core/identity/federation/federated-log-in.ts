/**
 * Federated login with an identity provider's access token.
 *
 * 1. The provider and the protocol must be registered, and the provider enabled.
 * 2. The token must be valid, for this cloud, of one of the provider's issuers, and name a user.
 * 3. The mapping turns the token's claims into a user and groups. The first login creates a shadow
 *    user.
 *
 * Every failure gives the same 401; the log has the reason.
 */

import { isFailure } from '#common';
import { findRow } from '#core/state';
import {
  type Authenticator,
  type IssuedToken,
  missingFactors,
} from '../authenticate/authenticator.ts';
import { findDomainBy, findUserBy } from '../authenticate/references.ts';
import type { Db, IdentityCore } from '../core.ts';
import { identityFailure } from '../failures.ts';
import type { MappingRow, ProtocolRow, ProviderRow } from '../tables.ts';
import { assertionOf, type MappingResult, mapAssertion } from './mapping.ts';
import { type Claims, loginRefused, type OpenIdProviders } from './openid.ts';
import { withProviderAliases } from './provider-aliases.ts';
import { ensureShadowUser, provisionProjects, renewMemberships } from './shadow-users.ts';

/** The clients that are registered for this cloud at its providers. */
export type SignOnClients = () => readonly { readonly issuer: string; readonly clientId: string }[];

interface FederationParts {
  readonly providers: OpenIdProviders;
  readonly authenticator: Authenticator;
  readonly clients: SignOnClients;
}

interface Trusted {
  readonly provider: ProviderRow;
  readonly protocol: ProtocolRow;
  readonly mapping: MappingRow;
}

// Bounded, because the token carries the groups.
const groupsMax = 100;

export class FederatedLogIns {
  private readonly core: IdentityCore;
  private readonly providers: OpenIdProviders;
  private readonly authenticator: Authenticator;
  private readonly clients: SignOnClients;

  constructor(core: IdentityCore, { providers, authenticator, clients }: FederationParts) {
    this.clients = clients;
    this.core = core;
    this.providers = providers;
    this.authenticator = authenticator;
  }

  async logIn(providerId: string, protocolId: string, bearer: string): Promise<IssuedToken> {
    try {
      return await this.admit(await this.trusted(providerId, protocolId), bearer);
    } catch (error) {
      if (!isFailure(error) || error.code !== 'federation-refused') throw error;
      this.core.log.warn(
        { provider: providerId.slice(0, 64) },
        `federated login refused: ${error.message}`,
      );
      throw identityFailure('unauthorized');
    }
  }

  private async admit(trusted: Trusted | undefined, bearer: string): Promise<IssuedToken> {
    if (trusted === undefined)
      throw loginRefused(
        'The identity provider is disabled, or it, the protocol or the mapping does not exist. See docs/operator/single-sign-on.md',
      );
    const issuers: unknown = JSON.parse(trusted.provider.remote_ids);
    let claims = await this.providers.claimsOf(
      bearer,
      Array.isArray(issuers) ? issuers.map(String) : [],
      (issuer) => this.audiencesOf(issuer),
    );
    const map = () => mapAssertion(JSON.parse(trusted.mapping.rules), assertionOf(claims));
    // A signed access token need not carry the user's claims.
    if (map() === undefined) claims = await this.providers.withUserinfo(claims, bearer);
    const named = map();
    if (named === undefined)
      throw loginRefused(
        `No rule of mapping ${trusted.mapping.id} matches the claims ${Object.keys(claims).join(', ')}. Change the mapping or the scope`,
      );
    const mapped = await withProviderAliases(this.core.db, trusted.provider, named);
    return mapped.user.type === 'local'
      ? this.asLocalUser(trusted, mapped)
      : this.asShadowUser(trusted, mapped, claims);
  }

  private audiencesOf(issuer: string): readonly string[] {
    const listed = this.core.settings.federationAudience
      .split(/[\s,]+/)
      .filter((one) => one !== '');
    if (listed.length > 0) return listed;
    try {
      return this.clients().flatMap((one) => (one.issuer === issuer ? one.clientId : []));
    } catch (error) {
      if (!isFailure(error, 'invalid')) throw error;
      throw loginRefused(error.message);
    }
  }

  private async trusted(providerId: string, protocolId: string): Promise<Trusted | undefined> {
    const { db } = this.core;
    const provider = await findRow(db, 'identity_provider', { id: providerId, enabled: 1 });
    const protocol = await findRow(db, 'identity_protocol', { idp_id: providerId, id: protocolId });
    if (provider === undefined || protocol === undefined) return undefined;
    const mapping = await findRow(db, 'identity_mapping', { id: protocol.mapping_id });
    return mapping && { provider, protocol, mapping };
  }

  private async asLocalUser(
    { protocol, provider }: Trusted,
    { user }: MappingResult,
  ): Promise<IssuedToken> {
    const domain = user.domain ?? { id: provider.domain_id };
    const row = await findUserBy(this.core.db, { ...user, domain });
    // A provider's login does not satisfy a local user's multi-factor rules.
    if (row === undefined || missingFactors(row, [protocol.id]).length > 0)
      throw loginRefused(
        `The mapped local user ${user.name ?? user.id} does not exist or requires a second factor. Check the user and the mapping`,
      );
    return this.authenticator.issueFor(
      { userId: row.id, methods: [protocol.id] },
      { kind: 'unscoped' },
    );
  }

  private async asShadowUser(
    { protocol, provider }: Trusted,
    mapped: MappingResult,
    claims: Claims,
  ): Promise<IssuedToken> {
    const uniqueId = mapped.user.id ?? mapped.user.name;
    if (uniqueId === undefined || uniqueId === '')
      throw loginRefused(
        `Mapping ${protocol.mapping_id} yields no user name or ID. Add a rule that does`,
      );
    const groupIds = await groupIdsOf(this.core.db, mapped);
    if (groupIds === undefined || groupIds.length > groupsMax)
      throw loginRefused(
        `Mapping ${protocol.mapping_id} yields an unknown group ID or more than ${groupsMax} groups. Correct its rules`,
      );
    const user = await this.core.change(async (transaction) => {
      const row = await ensureShadowUser(this.core, transaction, {
        provider,
        protocolId: protocol.id,
        uniqueId,
        displayName: mapped.user.name ?? uniqueId,
        email: mapped.user.email,
      });
      await renewMemberships(this.core, transaction, row, { provider, groupIds });
      await provisionProjects(this.core, transaction, row, { provider, projects: mapped.projects });
      return row;
    });
    this.core.log.info(
      { userId: user.id, provider: provider.id, subject: claims.sub },
      'federated',
    );
    const federated = { idpId: provider.id, protocolId: protocol.id, groupIds };
    return this.authenticator.issueFor(
      { userId: user.id, methods: [protocol.id], federated },
      { kind: 'unscoped' },
    );
  }
}

async function groupIdsOf(db: Db, mapped: MappingResult): Promise<string[] | undefined> {
  const ids = new Set<string>();
  for (const id of mapped.groupIds) {
    const row = await findRow(db, 'identity_group', { id }, ['id']);
    if (row === undefined) return undefined;
    ids.add(id);
  }
  for (const { name, domain } of mapped.groups) {
    const domainId = await findDomainBy(db, domain);
    const row = await findRow(db, 'identity_group', { domain_id: domainId ?? '', name }, ['id']);
    // As in Keystone, unknown group names are ignored, since providers send many.
    if (row !== undefined) ids.add(row.id);
  }
  return [...ids];
}
