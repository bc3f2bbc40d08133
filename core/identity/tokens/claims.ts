/**
 * The token format: a compact JWS (RFC 7515, ES256) with Keystone's claim names; see
 * docs/formats/token.md. Mutable data, such as names and roles, is deliberately left out.
 */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { objectIn } from '../json-object.ts';

export type TokenScope =
  | { readonly kind: 'unscoped' }
  | { readonly kind: 'project'; readonly projectId: string }
  | { readonly kind: 'domain'; readonly domainId: string }
  | { readonly kind: 'system' };

/** What a login was based on, so that a revocation ends it whenever and wherever it was issued. */
export interface CredentialVersion {
  /** The cutoff of the user who logged in, as the token's issuer knew it; 0 if there was none. */
  readonly cutoffUs?: number;
  /** The SHA-256 of the S3 access key whose signature was the proof. */
  readonly accessKeyHash?: string;
}

export const credentialVersionOf = (of: CredentialVersion): CredentialVersion => ({
  ...(of.cutoffUs !== undefined && { cutoffUs: of.cutoffUs }),
  ...(of.accessKeyHash !== undefined && { accessKeyHash: of.accessKeyHash }),
});

export interface TokenClaims extends CredentialVersion {
  readonly userId: string;
  readonly scope: TokenScope;
  /** The authentication methods in order, such as `password` and `token`. */
  readonly methods: readonly string[];
  /** The token's own audit ID, then that of the first token in its chain. */
  readonly auditIds: readonly [string, string];
  readonly issuedAtUs: number;
  readonly expiresAtUs: number;
  readonly applicationCredentialId?: string;
  readonly trustId?: string;
  readonly federated?: FederatedClaims;
}

/** The identity provider, and the groups that a mapping granted for this token only. */
export interface FederatedClaims {
  readonly idpId: string;
  readonly protocolId: string;
  readonly groupIds: readonly string[];
}

export const tokenCharactersMax = 8192;

export async function encodeToken(
  claims: TokenClaims,
  kid: string,
  privateKey: KeyObject,
): Promise<string> {
  // Loaded at first use: a node that serves only S3 never needs it.
  const { CompactSign } = await import('jose/jws/compact/sign');
  return new CompactSign(Buffer.from(JSON.stringify(payloadOf(claims))))
    .setProtectedHeader({ typ: 'JWT', alg: 'ES256', kid })
    .sign(privateKey);
}

/** A 64-byte signature in canonical base64url; `jose` would accept other encodings too. */
const tokenForm = /^([\w-]+)\.[\w-]+\.[\w-]{85}[AQgw]$/;

/** The signing key that a token names, unverified; undefined if the text is not in our format. */
export function keyIdOf(token: string): string | undefined {
  if (token.length > tokenCharactersMax) return undefined;
  const header = tokenForm.exec(token)?.[1];
  const { kid, crit } = (header && objectIn(Buffer.from(header, 'base64url').toString())) || {};
  return typeof kid === 'string' && crit === undefined ? kid : undefined;
}

/** The claims of a token with a valid signature, expired or not. */
export async function verifyToken(
  token: string,
  findKey: (kid: string) => Promise<KeyObject | undefined>,
): Promise<TokenClaims | undefined> {
  const kid = keyIdOf(token);
  const key = kid === undefined ? undefined : await findKey(kid);
  if (key === undefined) return undefined;
  const { compactVerify } = await import('jose/jws/compact/verify');
  try {
    const { payload } = await compactVerify(token, key, { algorithms: ['ES256'] });
    return readClaims(objectIn(Buffer.from(payload).toString()));
  } catch (error) {
    if (error instanceof (await import('jose/errors')).JOSEError) return undefined;
    throw error;
  }
}

/** Undefined for claims of a later release that this release cannot enforce. */
function readClaims(payload: Record<string, unknown> | undefined): TokenClaims | undefined {
  // The second issuer marks tokens with claims that older releases must not ignore.
  if (payload === undefined || (payload.iss !== 'pileus' && payload.iss !== 'pileus2'))
    return undefined;
  const { sub, iat, exp } = payload;
  const methods = payload.openstack_methods;
  const [auditId, chainId] = textsOf(payload.openstack_audit_ids);
  if (typeof sub !== 'string' || typeof iat !== 'number' || typeof exp !== 'number')
    return undefined;
  if (auditId === undefined) return undefined;
  const scope = scopeOf(payload);
  if (scope === undefined) return undefined;
  const credential = payload.openstack_app_cred_id;
  const trustId = payload.openstack_trust_id;
  const idpId = payload.openstack_idp_id;
  const protocolId = payload.openstack_protocol_id;
  const { pileus_cutoff: cutoffUs, pileus_access_key: accessKeyHash } = payload;
  return {
    userId: sub,
    scope,
    methods: textsOf(methods),
    auditIds: [auditId, chainId ?? auditId],
    issuedAtUs: Math.round(iat * 1e6),
    expiresAtUs: Math.round(exp * 1e6),
    ...(typeof cutoffUs === 'number' ? { cutoffUs } : {}),
    ...(typeof accessKeyHash === 'string' ? { accessKeyHash } : {}),
    ...(typeof credential === 'string' ? { applicationCredentialId: credential } : {}),
    ...(typeof trustId === 'string' ? { trustId } : {}),
    ...(typeof idpId === 'string' && typeof protocolId === 'string'
      ? { federated: { idpId, protocolId, groupIds: textsOf(payload.openstack_group_ids) } }
      : {}),
  };
}

function payloadOf(claims: TokenClaims): Record<string, unknown> {
  const { scope, trustId, federated } = claims;
  return {
    iss: trustId === undefined && federated === undefined ? 'pileus' : 'pileus2',
    sub: claims.userId,
    iat: claims.issuedAtUs / 1e6,
    exp: claims.expiresAtUs / 1e6,
    openstack_methods: claims.methods,
    openstack_audit_ids: [...new Set(claims.auditIds)],
    ...(scope.kind === 'project' ? { openstack_project_id: scope.projectId } : {}),
    ...(scope.kind === 'domain' ? { openstack_domain_id: scope.domainId } : {}),
    ...(scope.kind === 'system' ? { openstack_system: 'all' } : {}),
    ...(claims.applicationCredentialId === undefined
      ? {}
      : { openstack_app_cred_id: claims.applicationCredentialId }),
    ...(claims.cutoffUs === undefined ? {} : { pileus_cutoff: claims.cutoffUs }),
    ...(claims.accessKeyHash === undefined ? {} : { pileus_access_key: claims.accessKeyHash }),
    ...(trustId === undefined ? {} : { openstack_trust_id: trustId }),
    ...(federated === undefined
      ? {}
      : {
          openstack_idp_id: federated.idpId,
          openstack_protocol_id: federated.protocolId,
          openstack_group_ids: federated.groupIds,
        }),
  };
}

function scopeOf(payload: Record<string, unknown>): TokenScope | undefined {
  const projectId = payload.openstack_project_id;
  const domainId = payload.openstack_domain_id;
  const system = payload.openstack_system;
  const scopes = [projectId, domainId, system].filter((part) => part !== undefined);
  if (scopes.length === 0) return { kind: 'unscoped' };
  if (scopes.length > 1) return undefined;
  if (typeof projectId === 'string') return { kind: 'project', projectId };
  if (typeof domainId === 'string') return { kind: 'domain', domainId };
  return system === 'all' ? { kind: 'system' } : undefined;
}

const textsOf = (value: unknown): string[] =>
  Array.isArray(value) ? value.filter((entry) => typeof entry === 'string') : [];

export const publicKeyOf = (jwk: Record<string, unknown>): KeyObject =>
  createPublicKey({ key: jwk, format: 'jwk' });
