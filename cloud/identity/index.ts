/** Authentication and authorization, for other modules and as Keystone's v3 API. */
export {
  type ApiServer,
  type ApiServerOptions,
  type MountableService,
  startApiServer,
} from '#cloud/api';
export type { Account, AccountSummary, NewAccount } from './accounts.ts';
export { AtRestCipher, ensureEncryptionKey } from './at-rest-cipher.ts';
export type { IssuedToken } from './authenticate/authenticator.ts';
export { authorizationSnapshotOf } from './authorization-snapshot.ts';
export {
  type AdminCredentials,
  type CatalogEntry,
  ensureAdminCredentials,
  writeAdminCredentials,
} from './bootstrap.ts';
export { discover, requestFromProvider } from './federation/provider-requests.ts';
export { authenticatorFor } from './for-services.ts';
export { createIdentity, type Identity, type IdentityOptions } from './identity.ts';
export { identityMigrations } from './migrations/index.ts';
export { regionId } from './regions/former-names.ts';
export type { IdentityPeer, RegionLink, RegionView } from './regions/region-link.ts';
export type { IdentityReplication } from './regions/replication.ts';
export { mayRequest, type ServiceRequest } from './rules/access-rules.ts';
export type { Context, DomainRef, ScopeInfo, UserRef } from './rules/context.ts';
export type { KeyPair, S3Access } from './rules/s3-keys.ts';
export { type IdentitySettings, identitySettings } from './settings.ts';
export type { FormerName } from './tables.ts';
export type { TokenInfo } from './tokens/signed-tokens.ts';
